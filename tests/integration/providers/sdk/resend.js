const { Resend } = require("resend");

exports.lists = true;
exports.verify = ({ secret, body, headers }) => new Resend("unused").webhooks.verify({
  payload: body,
  headers: { id: headers["svix-id"], timestamp: headers["svix-timestamp"], signature: headers["svix-signature"] },
  webhookSecret: secret,
});
