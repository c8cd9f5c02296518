const { middleware } = require("@line/bot-sdk");

exports.verify = ({ secret, headers, body }) => new Promise((resolve, reject) => {
  const request = { headers, body };
  middleware({ channelSecret: secret })(request, {}, (error) => error ? reject(error) : resolve(request.body.events[0]));
});
