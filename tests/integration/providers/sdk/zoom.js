const { AwsLambdaReceiver } = require("@zoom/rivet/meetings");

exports.verify = async ({ body, headers, secret }) => {
  const handler = new AwsLambdaReceiver({ webhooksSecretToken: secret }).start();
  return (await handler({ body, headers }, {})).statusCode === 200;
};
