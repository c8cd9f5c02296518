require("@shopify/shopify-api/adapters/node");
const { LogSeverity, shopifyApi } = require("@shopify/shopify-api");

exports.verify = async ({ body, headers, secret }) => {
  const { webhooks } = shopifyApi({
    apiKey: "unused", apiSecretKey: secret, hostName: "app.example", apiVersion: "2025-07", logger: { level: LogSeverity.Error },
  });
  const result = await webhooks.validate({ rawBody: body, rawRequest: { headers } });
  if (!result.valid) throw new Error(JSON.stringify(result));
  return true;
};
