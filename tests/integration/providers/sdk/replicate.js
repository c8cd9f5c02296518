const { validateWebhook } = require("replicate");

exports.lists = true;
exports.verify = ({ secret, body, headers }) => validateWebhook({ headers, body }, secret);
