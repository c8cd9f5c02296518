const HmacValidator = require("@adyen/api-library/lib/src/utils/hmacValidator").default;

exports.verify = ({ body, secret }) => new HmacValidator().validateHMAC(JSON.parse(body).notificationItems[0].NotificationRequestItem, secret);
