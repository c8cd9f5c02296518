const { Signature } = require("@hubspot/api-client");

// Without signatureVersion, the SDK checks v1.
exports.verify = ({ body, headers, secret }) =>
  Signature.isValid({ requestBody: body, clientSecret: secret, signature: headers["x-hubspot-signature"] });
