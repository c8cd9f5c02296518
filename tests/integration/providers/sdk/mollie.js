const { SignatureValidator } = require("mollie-api-typescript");

exports.verify = ({ secret, body, headers }) =>
  SignatureValidator.validate(body, secret, headers[SignatureValidator.SIGNATURE_HEADER.toLowerCase()]);
