const { verifyWebhook } = require("@clerk/backend/webhooks");

exports.lists = true;
exports.verify = ({ secret, body, headers }) =>
  verifyWebhook(new Request("http://localhost/", { method: "POST", headers, body }), { signingSecret: secret });
