const { Signature } = require("@hubspot/api-client");

// The events are an array.
exports.verify = ({ body, headers, secret, url }) => JSON.parse(body)[0] && Signature.isValid({
  signatureVersion: "v3", method: "POST", url, requestBody: body, clientSecret: secret,
  signature: headers["x-hubspot-signature-v3"], timestamp: Number(headers["x-hubspot-request-timestamp"]),
});
