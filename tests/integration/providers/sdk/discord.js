const { verifyKey } = require("discord-interactions");

const rawKey = (der) => Buffer.from(der, "base64").subarray(-32).toString("hex");

exports.verify = ({ secret, body, headers }) =>
  verifyKey(body, headers["x-signature-ed25519"], headers["x-signature-timestamp"], rawKey(secret));
