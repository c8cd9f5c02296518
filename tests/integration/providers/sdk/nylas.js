const WebhookNotification = require("nylas/lib/models/webhook-notification").default;

exports.verify = ({ secret, body, headers }) =>
  WebhookNotification.verifyWebhookSignature(headers["x-nylas-signature"], Buffer.from(body), secret);
