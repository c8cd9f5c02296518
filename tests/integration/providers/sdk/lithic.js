const { Lithic } = require("lithic");

exports.lists = true;
exports.verify = ({ secret, body, headers }) => new Lithic({ apiKey: "unused" }).webhooks.unwrap(body, headers, secret);
