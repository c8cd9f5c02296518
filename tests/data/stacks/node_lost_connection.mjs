// Cuts the connection of postgres.js while a statement of once() is under way. The process and its pool must survive that.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { connect, createServer } from "node:net";
import { test } from "node:test";
import { drizzle } from "drizzle-orm/postgres-js";
import { once } from "hookonce";

/** Returns the URL of a proxy that ends the first connection on which the client sends the text. */
async function cuttingProxy(text, ending) {
  const url = new URL(process.env.APP_DATABASE);
  const { port, hostname } = url;
  let hasCut = false;
  const proxy = createServer((client) => {
    const server = connect(port, hostname);
    server.pipe(client);
    client.on("data", (data) => {
      if (hasCut || !data.includes(text)) return void server.write(data);
      hasCut = true;
      server.destroy();
      client[ending]();
    });
  });
  await new Promise((resolve) => proxy.listen(0, "127.0.0.1", resolve));
  url.port = proxy.address().port;
  return url.href;
}

const run = (tx, text) => (tx.unsafe ? tx.unsafe(text) : tx.execute(text));
const nested = (tx, work) => (tx.savepoint ? tx.savepoint(work) : tx.transaction(work));
const select = (tx) => run(tx, "SELECT 'here'");
const cursor = (tx, callback) => (tx.session?.client ?? tx)`SELECT 'here'`.cursor(callback);
const caught = (tx) => select(tx).catch(() => {});

// Where the connection is lost: the text at which the proxy cuts, and the rest of the work.
const PLACES = {
  "the mark": ["webhook_marks", select],
  "the work": ["'here'", select],
  "work that catches the error": ["'here'", caught],
  "work that continues": ["'here'", (tx) => caught(tx).then(() => select(tx))],
  "a savepoint": ["savepoint", (tx) => nested(tx, select)],
  "a savepoint whose error is caught": ["savepoint", (tx) => nested(tx, select).catch(() => {})],
  "the rollback to a savepoint": ["rollback to", (tx) => nested(tx, (inner) => run(inner, "SELECT 1 / 0")).catch(() => {})],
  "a cursor whose error is caught": ["'here'", (tx) => cursor(tx, () => {}).catch(() => select(tx))],
  "a nested transaction": ["'here'", (tx) => nested(tx, select)],
  "the statement before the commit": ["CLOSE", select],
};
const CLIENTS = {
  "postgres.js 3": ["postgres3", (sql) => sql],
  "Drizzle on postgres.js 3": ["postgres3", (client) => drizzle({ client })],
  "postgres.js 4": ["postgres", (sql) => sql],
};

for (const [client, [module, wrap]] of Object.entries(CLIENTS)) {
  test(`${client}: another service's lost connection may be caught`, async (context) => {
    const sql = (await import(module)).default(process.env.APP_DATABASE);
    context.after(() => sql.end());
    const key = randomBytes(32).toString("hex");
    const call = () => Promise.reject(new TypeError("fetch failed", { cause: { code: "ECONNRESET" } }));
    const work = (tx) => assert.rejects(nested(tx, (inner) => cursor(inner, call)), /fetch failed/);
    assert.equal((await once({ headers: { "hookonce-key": key } }, wrap(sql), work))["Hookonce-Applied"], key);
  });

  for (const [place, [text, rest]] of Object.entries(PLACES)) {
    for (const ending of ["end", "resetAndDestroy"]) {
      test(`${client}: ${ending} during ${place}`, async (context) => {
        const sql = (await import(module)).default(await cuttingProxy(text, ending), { max: 1 });
        context.after(() => sql.end());
        const key = randomBytes(32).toString("hex");
        const work = (tx) => run(tx, `INSERT INTO orders (session_id) VALUES ('${key}')`).then(() => rest(tx));
        const attempt = () => once({ headers: { "hookonce-key": key } }, wrap(sql), work);
        await assert.rejects(attempt());
        assert.equal((await attempt())["Hookonce-Applied"], key);
        assert.equal((await sql`SELECT 1 FROM orders WHERE session_id = ${key}`).length, 1);
      });
    }
  }
}
