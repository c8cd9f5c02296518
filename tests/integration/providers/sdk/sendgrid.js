const { EventWebhook, EventWebhookHeader } = require("@sendgrid/eventwebhook");
const sdk = new EventWebhook();

exports.verify = ({ secret, body, headers }) => sdk.verifySignature(sdk.convertPublicKeyToECDSA(secret), body,
  headers[EventWebhookHeader.SIGNATURE().toLowerCase()], headers[EventWebhookHeader.TIMESTAMP().toLowerCase()]);
