const { webhooks } = require("stripe");

exports.lists = true;
exports.verify = ({ body, headers, secret }) => webhooks.constructEvent(body, headers["stripe-signature"], secret);
exports.sign = ({ body, secret }) => ({
  headers: { "stripe-signature": webhooks.generateTestHeaderString({ payload: body, secret }) },
});
