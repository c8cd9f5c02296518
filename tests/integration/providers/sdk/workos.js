const { WorkOS } = require("@workos-inc/node");

exports.types = ["user.updated"];
exports.verify = ({ body, headers, secret }) =>
  new WorkOS("unused").webhooks.constructEvent({ payload: JSON.parse(body), sigHeader: headers["workos-signature"], secret });
