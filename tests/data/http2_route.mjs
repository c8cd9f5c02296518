// A route that speaks only HTTP/2, behind a firewall: node http2_route.mjs PORT KEY CERTIFICATE
// Prints a line of JSON for each request, and for each connection that has closed or been used after it was forgotten.
// A word in the event's id, or else in the start of the path, says what happens to its first request:
//   hang   gets no response      hold   gets its response with the next request for "release"      drop   ends all connections
// SIGUSR2 makes the firewall forget the open connections, and drop their packets.
import fs from "node:fs";
import http2 from "node:http2";
import net from "node:net";

const [port, key, certificate] = process.argv.slice(2);
const print = (line) => fs.writeSync(1, JSON.stringify(line) + "\n");
const [seen, held, open] = [new Set(), [], new Set()];
let connections = 0;

const server = http2.createSecureServer({ key: fs.readFileSync(key), cert: fs.readFileSync(certificate) });
server.on("session", (session) => {
  const connection = ++connections;
  session.on("close", () => print({ closed: connection }));
  session.on("stream", (stream, headers) => {
    const id = headers["hookonce-event-id"] ?? headers[":path"].split("/")[1];
    const first = !seen.has(id);
    const confirmation = { "hookonce-applied": headers["hookonce-key"], "hookonce-library": `shop/1.0; function; ${first ? "deferred-jobs" : "duplicate"}` };
    const respond = () => stream.destroyed || stream.respond(headers["hookonce-key"] ? confirmation : { ":status": 404 }, { endStream: true });
    seen.add(id);
    stream.on("error", () => {}).resume().on("end", () => {
      print({ id, connection, names: Object.keys(headers) });
      if (id.includes("release")) held.splice(0).forEach((release) => release());
      if (first && id.includes("drop")) open.forEach((socket) => socket.destroy());
      else if (first && id.includes("hold")) held.push(respond);
      else if (!first || !id.includes("hang")) respond();
    });
  });
});

const firewall = net.createServer((outside) => {
  const inside = net.connect(server.address().port, "127.0.0.1");
  open.add(outside);
  outside.on("data", (data) => (open.has(outside) ? inside.write(data) : print({ dropped: data.length })));
  inside.on("data", (data) => open.has(outside) && outside.write(data));
  for (const [from, to] of [[outside, inside], [inside, outside]]) from.on("error", () => {}).on("close", () => open.has(outside) && to.end());
});
process.on("SIGUSR2", () => (open.clear(), print({ forgotten: true })));
server.listen(0, "127.0.0.1", () => firewall.listen(port, "127.0.0.1", () => print({ listening: true })));
