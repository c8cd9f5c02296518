const Razorpay = require("razorpay");

exports.verify = ({ secret, body, headers }) => Razorpay.validateWebhookSignature(body, headers["x-razorpay-signature"], secret);
