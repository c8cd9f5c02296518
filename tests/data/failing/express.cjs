// An Express route that fails as the event's member "fault" says. The error page is Express's own.
const express = require('express');

class OutOfStock extends Error {
    name = 'OutOfStock';
}

express().post('/stripe', express.json(), (request) => {
    const { fault, order } = request.body;
    throw fault === 'stock' ? new OutOfStock(`nothing left for ${order}`) : new RangeError(`nothing left for ${order}`);
}).listen(process.env.PORT, '127.0.0.1');
