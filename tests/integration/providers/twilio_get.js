// Twilio's own signer and validator, for callbacks by GET and for their forwards.
const twilio = require("twilio");

exports.sign = ({ secret, url }) => twilio.getExpectedTwilioSignature(secret, url, {});

exports.verify = ({ secret, signature, url, body }) =>
  twilio.validateRequest(secret, signature, url, Object.fromEntries(new URLSearchParams(body)));
