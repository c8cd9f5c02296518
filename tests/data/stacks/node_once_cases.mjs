// Misuse of once(), and what differs between libraries, on APP_DATABASE. The arguments name libraries of node_databases.mjs.
// tests/integration/sdk/test_node.py creates the tables.
import assert from "node:assert/strict";
import { createHash, createHmac, randomBytes } from "node:crypto";
import { createServer } from "node:http";
import { describe, test } from "node:test";
import { setImmediate } from "node:timers/promises";
import { applyOnce, mysql, once, postgres, sqlite } from "hookonce";
import { libraries } from "./node_databases.mjs";

const kind = new URL(process.env.APP_DATABASE).protocol.slice(0, -1);
const plain = await libraries[{ postgresql: "pg", mysql: "mysql2", sqlite: "nodeSqlite" }[kind]]();
const unique = () => randomBytes(32).toString("hex");
const forward = (key = unique(), headers = {}, body = "") => new Request("http://127.0.0.1/", { method: "POST", headers: { "Hookonce-Key": key, ...headers }, body });
const failure = new Error("the work has failed");
const ignore = () => {};

async function count(sql) {
  const result = kind === "sqlite" ? plain.db.prepare(sql).all() : await plain.db.query(sql);
  return (result.rows ?? (kind === "mysql" ? result[0] : result)).length;
}
const stored = async (key) => [await count(`SELECT 1 FROM orders WHERE session_id = '${key}'`), await count(`SELECT 1 FROM webhook_marks WHERE id = '${key}'`)];

/** How each library nests a transaction. */
const NESTED = { postgresJs: "savepoint", prisma: "$transaction", drizzle: "transaction", knex: "transaction", typeorm: "transaction" };

function commonCases({ db, order, raw, options }, name) {
  const apply = (request, work) => once(request, db, work, options);

  test("a Response from the work rolls back", async () => {
    const key = unique();
    const respond = () => new Response(null, { status: 404 });
    await assert.rejects(apply(forward(key), (tx) => order(tx, key).then?.(respond) ?? respond()), /respond after it/);
    assert.deepEqual(await stored(key), [0, 0]);
  });

  test("a request is applied in one call, which may be repeated if it fails", async () => {
    const request = forward();
    await assert.rejects(apply(request, () => assert.fail(failure)), failure);
    await apply(request, ignore);
    await assert.rejects(apply(request, ignore), /do all its work in one call/);
  });

  test("the transaction cannot be used after its end", { skip: name === "typeorm" && kind === "sqlite" }, async () => {
    const key = unique();
    let kept;
    await assert.rejects(apply(forward(key), (tx) => assert.fail(((kept = tx), failure))), failure);
    await assert.rejects(async () => order(kept, key));
    assert.deepEqual(await stored(key), [0, 0]);
  });

  test("a missing table gives the database's error", async () => {
    await plain.raw(plain.db, "ALTER TABLE webhook_marks RENAME TO absent");
    const error = await apply(forward(), assert.fail).catch((error) => error);
    await plain.raw(plain.db, "ALTER TABLE absent RENAME TO webhook_marks");
    assert.match(`${error.message} ${error.cause?.message}`, /no such table|does not exist|doesn't exist/);
  });

  test("work that commits and then fails leaves no mark", { skip: name === "libsqlClient" || name === "drizzleLibsql" || (name === "prisma" && kind === "sqlite") }, async () => {
    const key = unique();
    const fail = () => assert.fail(failure);
    await assert.rejects(apply(forward(key), (tx) => raw(tx, "COMMIT").then?.(fail) ?? fail()));
    assert.deepEqual(await stored(key), [0, 0]);
    await apply(forward(key), (tx) => order(tx, key));
    assert.deepEqual(await stored(key), [1, 1]);
  });
}

function asynchronousCases({ db, order, options }, name) {
  const apply = (request, work) => once(request, db, work, options);
  const seesErrors = kind === "postgresql" || !["kysely", "sequelize"].includes(name);

  test("an open transaction is refused", () =>
    apply(forward(), (tx) => assert.rejects(once(forward(), tx, assert.fail, options), /already open|needs a pool/)));

  test("no statement runs after a caught error", { skip: !seesErrors }, async () => {
    const key = unique();
    let ran = false;
    async function work(tx) {
      await order(tx, null).then(assert.fail, ignore);
      await order(tx, key).then(() => (ran = true), ignore);
    }
    await assert.rejects(apply(forward(key), work));
    assert.deepEqual([ran, await stored(key)], [false, [0, 0]]);
  });

  test("a nested transaction that fails leaves none open", { skip: !NESTED[name] }, async () => {
    const key = unique();
    async function work(tx) {
      await order(tx, key);
      await tx[NESTED[name]](async (inner) => order(inner, null));
    }
    await assert.rejects(apply(forward(key), work));
    await apply(forward(), ignore);
    assert.deepEqual(await stored(key), [0, 0]);
  });

  test("a nested transaction may roll back", { skip: !NESTED[name] }, async () => {
    const key = unique();
    async function work(tx) {
      await assert.rejects(tx[NESTED[name]](async (inner) => (await order(inner, key), assert.fail(failure))), failure);
      await order(tx, key);
    }
    await apply(forward(key), work);
    assert.deepEqual(await stored(key), [1, 1]);
  });

  test("another request's write is not lost in a rollback", { skip: options?.dedicated }, async () => {
    const [key, other] = [unique(), unique()];
    let written;
    async function work(tx) {
      await order(tx, key);
      written = order(undefined, other).then(() => 1, () => 0);
      for (let i = 0; i < 20; i++) await setImmediate();
      throw failure;
    }
    await assert.rejects(apply(forward(key), work), failure);
    assert.deepEqual([await written, 0], await stored(other));
    assert.deepEqual(await stored(key), [0, 0]);
  });
}

function synchronousCases({ db, order, raw }) {
  test("asynchronous work is refused", async () => {
    const key = unique();
    await assert.rejects(once(forward(key), db, async () => assert.fail()), /must be synchronous/);
    await assert.rejects(once(forward(key), db, (tx) => (order(tx, key), Promise.resolve().then(() => order(tx, key)))), /must be synchronous/);
    assert.deepEqual(await stored(key), [0, 0]);
  });

  test("another request's write is not lost in a rollback", async () => {
    const other = unique();
    const work = () => (queueMicrotask(() => order(undefined, other)), assert.fail(failure));
    await assert.rejects(once(forward(), db, work), failure);
    assert.deepEqual(await stored(other), [1, 0]);
  });

  test("an open transaction is refused, and stays open", async () => {
    raw(db, "BEGIN");
    await assert.rejects(once(forward(), db, assert.fail), /already open/);
    raw(db, "ROLLBACK");
  });

  test("nothing is written after a duplicate key that has ended the transaction", async () => {
    const key = unique();
    function work(tx) {
      assert.throws(() => raw(tx, "INSERT OR ROLLBACK INTO customers VALUES (1)"));
      order(tx, key);
    }
    await assert.rejects(once(forward(key), db, work));
    assert.deepEqual(await stored(key), [0, 0]);
  });
}

/** These clients have one connection, which they do not keep to one request. */
const SHARED = {
  postgresql: { drizzle: async () => (await import("drizzle-orm/node-postgres")).drizzle(new (await import("pg")).Client()) },
  mysql: { drizzle: async () => (await import("drizzle-orm/mysql2")).drizzle(await plain.db.getConnection()) },
  sqlite: {
    typeorm: async () => (await libraries.typeorm()).db,
    prisma: async () => (await libraries.prisma({ provider: "sqlite", adapterName: "@prisma/adapter-better-sqlite3" })).db,
  },
};

for (const name of process.argv.slice(2)) {
  describe(name, async () => {
    const library = await libraries[name]();
    const synchronously = (run) => (tx, text) => run(tx, text) ?? {};
    commonCases({ ...library, raw: synchronously(library.raw) }, name);
    (library.synchronous ? synchronousCases : asynchronousCases)(library, name);
    test("a shared connection is refused", { skip: !SHARED[kind][name] }, async () =>
      assert.rejects(once(forward(), await SHARED[kind][name](), assert.fail), /single connection/));
  });
}

describe("requests", () => {
  const { db, order } = plain;

  test("wrong arguments", async () => {
    await assert.rejects(once({ req: forward() }, db, ignore), /needs the request first/);
    await assert.rejects(once(forward(), db), /third argument/);
    for (const wrong of [undefined, {}, "postgresql://", Promise.resolve(db)]) await assert.rejects(once(forward(), wrong, ignore), /needs a pool/);
  });

  test("the secret option, and the body's digest", async () => {
    const [key, time, digest] = [unique(), Math.floor(Date.now() / 1000), createHash("sha256").update("é").digest("hex")];
    const mac = createHmac("sha256", "k").update(`hookonce:${key}:${time}:${digest}:`).digest("hex");
    const headers = { "Hookonce-Key": key, "Hookonce-Signature": `t=${time},sha256=${digest},v1=${mac}` };
    const ways = (body) => [[forward(key, headers, body)], [{ headers, body: Buffer.from(body) }], [{ headers, rawBody: Buffer.from(body) }], [{ headers }, body]];
    for (const [request, body] of ways("e")) await assert.rejects(once(request, db, ignore, { secret: "k", body }), { status: 403, message: /the body/ });
    for (const [request, body] of ways("é")) assert.match((await once(request, db, ignore, { secret: "k", body }))["Hookonce-Library"], /; signed/);
    await assert.rejects(once({ headers }, db, ignore, { secret: "other" }), { status: 403, message: /HOOKONCE_SECRET/ });
  });

  test("statements that are not awaited belong to the transaction", { skip: kind === "sqlite" }, async () => {
    const key = unique();
    await assert.rejects(once(forward(key), db, (tx) => void order(tx, key).then(() => order(tx, null)).catch(ignore)));
    assert.deepEqual(await stored(key), [0, 0]);
  });

  test("a mark that cannot roll back is not trusted", { skip: kind !== "mysql" }, async () => {
    const key = unique();
    await once(forward(key), db, ignore);
    await db.query("ALTER TABLE webhook_marks ENGINE = MyISAM");
    await assert.rejects(once(forward(key), db, assert.fail), /convert it to InnoDB/).finally(() => db.query("ALTER TABLE webhook_marks ENGINE = InnoDB"));
  });

  test("an extended Prisma client keeps its extension", async () => {
    const [key, extension] = [unique(), { client: { offset: () => 42 } }];
    await once(forward(key), (await libraries.prisma()).db.$extends(extension), (tx) => tx.order.create({ data: { sessionId: key, id: 1e6 + tx.offset() } }));
    assert.deepEqual(await stored(key), [1, 1]);
  });

  /** Sends a forward to a server with this route, and returns the error of the route's promise. */
  async function routeError(key, route) {
    const { promise, resolve } = Promise.withResolvers();
    const server = createServer((request, response) => Promise.resolve(route(request, response)).then(resolve, resolve).finally(() => response.end()));
    await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
    await fetch(`http://127.0.0.1:${server.address().port}/`, { method: "POST", headers: { "Hookonce-Key": key } });
    server.close();
    return promise;
  }

  /** Returns the response of a wrapped route to a forward. */
  async function post(route, key, headers = {}) {
    const server = createServer(route);
    await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
    return fetch(`http://127.0.0.1:${server.address().port}/`, { method: "POST", headers: { "Hookonce-Key": key, ...headers } }).finally(() => server.close());
  }

  test("applyOnce() uses READ COMMITTED unless statements are logged", { skip: kind !== "mysql" }, async () => {
    const { createPool } = await import("mysql2/promise");
    for (const rowsAsArray of [false, true]) {
      const pool = createPool({ uri: process.env.APP_DATABASE, connectionLimit: 1, rowsAsArray });
      const wrap = applyOnce(mysql(pool));
      for (const [log, format, seen] of [[1, "STATEMENT", "0"], [0, "STATEMENT", "1"], [1, "MIXED", "1"]]) {
        const [key, other] = [unique(), unique()];
        const read = async () => (await pool.query("SELECT 1 FROM orders WHERE session_id = ?", [other]))[0].length;
        async function route(request, response) {
          await order(pool, key);
          await read();
          await order(db, other);
          response.end(String(await read()));
        }
        await pool.query(`SET sql_log_bin = ${log}, binlog_format = ${format}`);
        const response = await post(wrap(route), key);
        assert.deepEqual([response.headers.get("Hookonce-Applied"), await response.text(), await stored(key)], [key, seen, [1, 1]]);
      }
      await pool.end();
    }
  });

  test("applyOnce() takes a session function of the application's own", { skip: kind !== "sqlite" }, async (context) => {
    context.mock.method(console, "error", ignore);
    let [open, loseCommit] = [0, false];
    async function begin() {
      db.exec("BEGIN IMMEDIATE");
      open++;
      return {
        insertMark: async (key) => db.prepare("INSERT OR IGNORE INTO webhook_marks (id) VALUES (?)").run(key).changes > 0,
        hasMark: async (key) => (await stored(key))[1] > 0,
        end: async (commit) => db.exec(commit && !loseCommit ? "COMMIT" : "ROLLBACK"),
        release: () => open--,
      };
    }
    const key = unique();
    async function outcome(finish, headers, options) {
      const response = await post(applyOnce(begin, options)((request, response) => (order(db, key), finish(response))), key, headers);
      return [response.status, response.headers.get("Hookonce-Applied") ?? response.headers.get("Hookonce-Trial"), ...(await stored(key)), open];
    }
    const status = (code) => (response) => response.writeHead(code).end();
    assert.deepEqual(await outcome(status(201), {}, { secret: "k" }), [403, null, 0, 0, 0]);
    assert.deepEqual(await outcome(status(409)), [409, null, 0, 0, 0]);
    assert.deepEqual(await outcome(() => assert.fail(failure)), [500, null, 0, 0, 0]);
    assert.deepEqual(await outcome(status(201), { "Hookonce-Trial": "rollback" }), [201, "rolled-back", 0, 0, 0]);
    loseCommit = true;
    assert.deepEqual(await outcome(status(201)), [500, null, 0, 0, 0]);
    loseCommit = false;
    for (const code of [201, 200]) assert.deepEqual(await outcome(status(201)), [code, key, 1, 1, 0]);
    assert.match((await post(applyOnce(begin)(assert.fail), key)).headers.get("Hookonce-Library"), /; middleware; errors-unseen$/);
    const knex = await libraries.knex();
    assert.throws(() => applyOnce(knex.db), /needs the result of/);
  });

  test("a response before the commit rolls back", async () => {
    const key = unique();
    assert.match(String(await routeError(key, (request, response) => once(request, db, (tx) => (response.end(), order(tx, key))))), /respond after it/);
    assert.match(String(await routeError(key, (request, response) => [once(request, db, (tx) => order(tx, key)), response.end()][0])), /await once/);
    assert.deepEqual(await stored(key), [0, 0]);
  });

  test("applyOnce() refuses what it cannot protect", async () => {
    const patch = { postgresql: postgres, mysql, sqlite }[kind];
    assert.throws(() => patch({}), /call once\(\)/);
    assert.throws(() => applyOnce(db), /needs the result of/);
    const wrap = applyOnce(patch(db));
    const key = unique();
    for (const request of [forward(), { headers: { "hookonce-key": key }, raw: {} }, { req: forward() }]) {
      assert.throws(() => wrap(assert.fail)(request, {}), /Fetch-style or Fastify/);
    }
    assert.equal(wrap(() => "no key")(new Request("http://127.0.0.1/")), "no key");
    const inner = (request, response) => once(request, db, (tx) => order(tx, key)).then(() => response.end());
    await routeError(key, wrap(inner));
    assert.deepEqual(await stored(key), [0, 0]);
  });
});
