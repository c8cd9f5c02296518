const { TelnyxWebhook } = require("telnyx/lib/webhooks");

exports.verify = async ({ body, headers, secret }) => {
  const rawKey = Buffer.from(secret, "base64").subarray(-32); // the sender's key is in DER
  await new TelnyxWebhook(rawKey.toString("base64")).verify(body, headers);
  return true;
};
