const twilio = require("twilio");

exports.verify = ({ body, headers, query, secret, url }) => JSON.parse(body)[0] &&
  twilio.validateRequestWithBody(secret, headers["x-twilio-signature"], `${url}?${query}`, body);
