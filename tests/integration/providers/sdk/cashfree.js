const { Cashfree } = require("cashfree-pg");

// Without an instance, because the constructor starts error reporting.
exports.verify = ({ secret, body, headers }) => Cashfree.prototype.PGVerifyWebhookSignature.call(
  { XClientSecret: secret }, headers["x-webhook-signature"], body, headers["x-webhook-timestamp"]).type;
