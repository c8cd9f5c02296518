const { WebhookSignatureValidator } = require("mercadopago");

exports.verify = ({ secret, query, headers }) => {
  const dataId = new URLSearchParams(query).get("data.id");
  WebhookSignatureValidator.validate({ xSignature: headers["x-signature"], xRequestId: headers["x-request-id"], dataId, secret });
  return true;
};
