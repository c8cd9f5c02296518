const { Webhook } = require("svix");

exports.lists = true;
exports.verify = ({ body, headers, secret }) => new Webhook(secret).verify(body, headers);
