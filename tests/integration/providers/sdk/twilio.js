const twilio = require("twilio");

exports.verify = ({ body, headers, query, secret, url }) => query
  ? twilio.validateRequestWithBody(secret, headers["x-twilio-signature"], `${url}?${query}`, body)
  : twilio.validateRequest(secret, headers["x-twilio-signature"], url, Object.fromEntries(new URLSearchParams(body)));

exports.sign = ({ secret, url }) => {
  const fields = new URLSearchParams("To=%2B15550100&Body=Zo%C3%AB+%26+co&SmsStatus=received&FromCity=");
  return {
    query: "",
    body: fields.toString(),
    headers: {
      "content-type": "application/x-www-form-urlencoded",
      "x-twilio-signature": twilio.getExpectedTwilioSignature(secret, url, Object.fromEntries(fields)),
    },
  };
};
