const https = require("https");
const { promisify } = require("util");
const Validator = require("sns-validator");

// The test's server has the signing certificate.
exports.verify = ({ body, server }) => {
  const validator = new Validator(/^127\.0\.0\.1:\d+$/);
  https.globalAgent.options.ca = server.certificate;
  return promisify(validator.validate).call(validator, body);
};
