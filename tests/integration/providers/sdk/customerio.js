const { verifyRequestSignature } = require("customerio-node");

exports.verify = ({ secret, body, headers }) =>
  verifyRequestSignature({ signingSecret: secret, body, timestamp: headers["x-cio-timestamp"], signature: headers["x-cio-signature"] });
