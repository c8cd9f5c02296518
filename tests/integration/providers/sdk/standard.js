const { Webhook } = require("standardwebhooks");

exports.lists = true;
exports.verify = ({ body, headers, secret }) => new Webhook(secret).verify(body, headers);
exports.sign = ({ body, headers, secret }) => {
  const time = new Date(headers["webhook-timestamp"] * 1000);
  return { headers: { "webhook-signature": new Webhook(secret).sign(headers["webhook-id"], time, body) } };
};
