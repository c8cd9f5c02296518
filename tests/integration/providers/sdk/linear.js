const sdk = import("@linear/sdk/webhooks");

exports.verify = async ({ secret, body, headers }) => {
  const { LinearWebhookClient } = await sdk;
  const handler = new LinearWebhookClient(secret).createHandler();
  const response = await handler(new Request("http://localhost/", { method: "POST", headers, body }));
  if (!response.ok) throw new Error(await response.text());
  return true;
};
