const { Orb } = require("orb-billing");

exports.lists = true;
exports.verify = ({ secret, body, headers }) => new Orb({ apiKey: "unused" }).webhooks.unwrap(body, headers, secret);
