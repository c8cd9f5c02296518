const { basicAuthValidator } = require("chargebee");

exports.verify = ({ secret, headers }) => basicAuthValidator((user, password) => `${user}:${password}` === secret)(headers).then(() => true);
