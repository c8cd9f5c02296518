const { WebflowClient } = require("webflow-api");

exports.verify = (request) => new WebflowClient({ accessToken: "unused" }).webhooks.verifySignature(request);
