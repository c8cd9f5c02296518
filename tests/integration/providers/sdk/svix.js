const { Webhook } = require("svix");

exports.lists = true;
exports.verify = ({ body, headers, secret }) => {
  new Webhook(secret).verify(body, headers); // throws, or returns nothing
  return true;
};
