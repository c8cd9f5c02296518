const { Mux } = require("@mux/mux-node");

exports.verify = ({ secret, body, headers }) => new Mux({ tokenId: "unused", tokenSecret: "unused" }).webhooks.unwrap(body, headers, secret);
