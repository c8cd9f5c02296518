const { ElevenLabsClient } = require("@elevenlabs/elevenlabs-js");

exports.verify = ({ body, headers, secret }) =>
  new ElevenLabsClient({ apiKey: "unused" }).webhooks.constructEvent(body, headers["elevenlabs-signature"], secret);
