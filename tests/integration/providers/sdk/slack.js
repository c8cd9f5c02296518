const { App, AwsLambdaReceiver, LogLevel } = require("@slack/bolt");

// With authorize, the app does not ask Slack's API about its token.
exports.verify = async ({ body, headers, secret }) => {
  const receiver = new AwsLambdaReceiver({ signingSecret: secret, logLevel: LogLevel.ERROR });
  const authorize = async () => ({ botToken: "unused", botId: "B0", botUserId: "U0" });
  let type;
  new App({ receiver, authorize, logLevel: LogLevel.ERROR }).event(/./, async ({ event }) => { type = event.type; });
  return (await receiver.toHandler()({ body, headers })).statusCode === 200 && type;
};
