const webhooks = require("gocardless-nodejs/webhooks");

exports.verify = ({ secret, body, headers }) => webhooks.parse(body, secret, headers["webhook-signature"])[0].id;
