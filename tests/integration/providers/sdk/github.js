const sdk = import("@octokit/webhooks");

exports.sign = async ({ secret, body }) => ({ headers: { "x-hub-signature-256": await new (await sdk).Webhooks({ secret }).sign(body) } });

// Probot receives events in the same way.
exports.verify = async ({ secret, body, headers }) => {
  const webhooks = new (await sdk).Webhooks({ secret });
  let id;
  webhooks.onAny((event) => { id = event.id; });
  await webhooks.verifyAndReceive({
    id: headers["x-github-delivery"], name: headers["x-github-event"], signature: headers["x-hub-signature-256"], payload: body,
  });
  return id;
};
