const { EventName, Paddle } = require("@paddle/paddle-node-sdk");

exports.types = Object.values(EventName);

// The SDK's tolerance of 5 seconds would make the test depend on the machine's speed, so its clock
// stands still at the time when the sending began.
exports.verify = async ({ secret, body, headers, began }) => {
  const Real = Date;
  globalThis.Date = class extends Real {
    constructor(time = began * 1000) { super(time); }
  };
  try {
    return await new Paddle("unused").webhooks.unmarshal(body, secret, headers["paddle-signature"]);
  } finally {
    globalThis.Date = Real;
  }
};
