const sdk = import("@polar-sh/sdk/2026-10");

exports.lists = true;
exports.types = ["customer.created"];
exports.verify = async ({ secret, body, headers }) => (await sdk).webhooks.validateEvent(body, headers, secret);
