const { Webhook } = require("coinbase-commerce-node");

exports.verify = ({ secret, body, headers }) => Webhook.verifyEventBody(body, headers["x-cc-webhook-signature"], secret).id;
