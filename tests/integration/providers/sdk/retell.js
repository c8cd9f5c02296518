const { sign, verify } = require("retell-sdk/lib/webhook_auth");

exports.verify = ({ secret, body, headers }) => verify(body, secret, headers["x-retell-signature"]);
exports.sign = async ({ secret, body }) => ({ headers: { "x-retell-signature": await sign(body, secret) } });
