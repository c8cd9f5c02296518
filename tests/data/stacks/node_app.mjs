// An Express or node:http application with apply-once.mjs beside it. tests/lib/apps/stack_apps.py describes the modes of its route.
import { createHmac } from "node:crypto";
import { appendFileSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { Readable } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { applyOnce, mysql, postgres, sqlite } from "./apply-once.mjs";
import { play, playOnPool } from "./node_steps.mjs";

const url = new URL(process.env.APP_DATABASE);

// Each driver is used as an application would: query() on the pool, and connect() for a transaction of its own.
const drivers = {
  async "postgresql:"() {
    const pool = new (await import("pg")).Pool({ connectionString: url.href }).on("error", console.error);
    return { db: pool, adapter: postgres(pool), query: (sql) => pool.query(sql), connect: () => pool.connect(), kill: "SELECT pg_terminate_backend(pg_backend_pid())" };
  },
  async "mysql:"() {
    const pool = (await import("mysql2/promise")).createPool(url.href);
    return { db: pool, adapter: mysql(pool), query: (sql) => pool.execute(sql), connect: () => pool.getConnection(), kill: "KILL CONNECTION_ID()" };
  },
  async "sqlite:"() {
    const module = await import(process.env.SQLITE_MODULE ?? "libsql");
    const db = new (module.DatabaseSync ?? module.default)(url.pathname);
    db.exec("PRAGMA busy_timeout = 300000");
    const query = async (sql) => db.prepare(sql).run();
    return { db, adapter: sqlite(db), query, connect: () => ({ query: async (sql) => db.exec(sql), release() {} }), kill: "INSERT OR ROLLBACK INTO customers VALUES (1)" };
  },
};
const { db, adapter, query, connect, kill } = await drivers[url.protocol]();
const once = applyOnce(adapter);
const insert = (id) => `INSERT INTO orders (session_id) VALUES (${id === null ? "NULL" : `'${id}'`})`;
const ignore = () => {};

async function transaction(sql, end) {
  const client = await connect();
  try {
    await (client.beginTransaction?.() ?? client.query("BEGIN"));
    await client.query(sql).catch(ignore);
    await (client[end]?.() ?? client.query(end));
  } finally {
    client.release();
  }
}

const library = {
  order: (client, id) => (client ? client.query(insert(id)) : query(insert(id))),
  raw: (client, sql) => client.query(sql),
  read: () => query("SELECT 1"),
  borrow: async (client) => (client ? [client] : Promise.resolve(connect()).then((own) => [own, () => own.release()])),
};

/** The second call is that of the package, which is another copy than apply-once.mjs. */
async function scenario(request, { steps, second, plain, ignore_second }) {
  await playOnPool(library, steps);
  if (!second) return;
  if (plain) return playOnPool(library, second);
  const onSqlite = { synchronous: true, order: (tx, id) => tx.exec(insert(id)) };
  const call = (await import("./package/index.mjs")).once(request, db, (tx) => play(url.protocol === "sqlite:" ? onSqlite : library, tx, second));
  await (ignore_second ? call.catch(ignore) : call);
}

function isFromStripe({ headers }, body) {
  const secret = process.env.STRIPE_WEBHOOK_SECRET;
  const [, time] = /t=(\d+)/.exec(headers["stripe-signature"]) ?? [];
  return !secret || headers["stripe-signature"]?.includes(createHmac("sha256", secret).update(`${time}.${body}`).digest("hex"));
}

/** Returns the status. */
async function work(request, body) {
  if (!isFromStripe(request, body)) return 400;
  let mode = readFileSync("mode", "utf8");
  const { id, ...members } = JSON.parse(body).data.object;
  if (members.steps) return scenario(request, members).then(() => 201);
  if (mode === "duplicate") await transaction("INSERT INTO customers VALUES (1)", "rollback");
  if (mode === "reconnect" || mode === "or rollback") await query(kill).catch(ignore);
  if (mode.startsWith("early")) await sleep(20);
  if (mode === "nested") {
    await transaction(insert("undone"), "rollback");
    await transaction(insert(id), "commit");
  } else if (mode.startsWith("pool, then ")) {
    const client = await connect();
    await client.query("BEGIN");
    await query(insert(id));
    await client.query(mode.split(" ").at(-1)).catch(ignore);
  } else if (mode === "savepoint") {
    const client = await connect();
    const rollback = `ROLLBACK ${url.protocol === "mysql:" ? "WORK" : "TRANSACTION"} TO a`;
    for (const sql of ["BEGIN", "SAVEPOINT a", insert("undone"), rollback, insert(id), "COMMIT"]) await client.query(sql);
  } else if (mode === "swallow") await query(insert(null)).catch(ignore);
  else await query(insert(id));
  if (mode === "stall") {
    appendFileSync("stalled", "");
    while ((mode = readFileSync("stalled", "utf8")) === "") await sleep(10);
  }
  if (mode.startsWith("truncate")) await query("TRUNCATE TABLE scratch");
  if (mode === "abandon") await (await connect()).query("BEGIN");
  if (["raise", "truncate", "rescued", "early raise"].includes(mode)) throw new Error(mode);
  return Number(mode) || 201;
}

/** Work that the route does not await. It fails in its last statement, or outlasts the transaction. */
async function detached(mode) {
  for (let i = 0; i < 20; i++) {
    await query(insert("cs"));
    if (mode === "detached slow") await sleep(1);
  }
  if (mode === "detached failing") await query(insert(null));
}

async function expressRoute(request, response, next) {
  const mode = readFileSync("mode", "utf8");
  if (mode.startsWith("detached")) {
    response.status(201).end();
    detached(mode).catch(console.error);
    return;
  }
  if (mode.startsWith("pipeline")) {
    response.status(201);
    await pipeline(mode === "pipeline stream" ? Readable.from(["from the route"]) : ["from the route"], response);
    await work(request, request.body);
    if (mode === "pipeline raise") throw new Error(mode);
    return;
  }
  if (mode.startsWith("early")) {
    response.status(201).send("from the route");
    return work(request, request.body);
  }
  work(request, request.body).then((status) => response.status(status).send("from the route"), next);
}

function plainRoute(request, response) {
  const chunks = [];
  writeFileSync("reading", "");
  request.on("data", (chunk) => chunks.push(chunk));
  request.on("end", async () => response.writeHead(await work(request, Buffer.concat(chunks)).catch(() => 500)).end("from the route"));
}

// A request that has nothing to do with webhooks.
const otherRoute = (request, response) => query(insert("other")).then(() => response.end(), () => response.writeHead(503).end());

let handler;
if (process.env.EXPRESS) {
  const { default: express } = await import("express");
  handler = express().post("/stripe", express.raw({ type: () => true }), once(expressRoute));
  handler.use((error, request, response, next) => (error.message === "rescued" ? response.sendStatus(200) : next(error)));
} else {
  handler = once(plainRoute);
}
createServer((request, response) => {
  if (request.url === "/other") return otherRoute(request, response);
  appendFileSync("keys", `${request.headers["hookonce-key"]}\n`);
  handler(request, response);
}).listen(process.env.PORT, "127.0.0.1");
