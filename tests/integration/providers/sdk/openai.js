const { OpenAI } = require("openai");

exports.lists = true;
exports.verify = ({ secret, body, headers }) => new OpenAI({ apiKey: "unused" }).webhooks.unwrap(body, headers, secret);
