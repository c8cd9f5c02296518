// Reads lines of {script, operation, request}, and prints each result as a line of JSON.
const net = require("net");
const readline = require("readline");

// An SDK may connect only to the test's own server, whose port is in the request.
let ownPort;
const connect = net.Socket.prototype.connect;
net.Socket.prototype.connect = function (...args) {
  const { host, port } = args.flat()[0];
  if (host === "127.0.0.1" && Number(port) === ownPort) return connect.apply(this, args);
  console.error("an SDK tried to open a connection");
  process.exit(1);
};
console.log = console.info = console.error;
console.debug = () => {};

const operations = {
  load: (sdk) => ({ verify: "verify" in sdk, sign: "sign" in sdk, types: sdk.types, lists: sdk.lists }),
  sign: (sdk, request) => sdk.sign(request),
  async verify(sdk, request) {
    try {
      return Boolean(await sdk.verify(request));
    } catch (error) {
      return String(error);
    }
  },
};

(async () => {
  for await (const line of readline.createInterface({ input: process.stdin })) {
    const { script, operation, request } = JSON.parse(line);
    ownPort = request?.server?.port;
    process.stdout.write(JSON.stringify(await operations[operation](require(script), request)) + "\n");
  }
})();
