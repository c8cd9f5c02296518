// An application that calls once(), with a LIBRARY of node_databases.mjs, in a FRAMEWORK of those below.
// tests/integration/sdk/test_conformance.py describes the modes of its work.
import cluster from "node:cluster";
import { createHmac } from "node:crypto";
import { appendFileSync, readFileSync } from "node:fs";
import { createServer } from "node:http";
import { Readable } from "node:stream";
import { buffer } from "node:stream/consumers";
import { RejectedKeyError, once } from "hookonce";
import { bareDriver, libraries } from "./node_databases.mjs";
import { play, playOnPool, run, stall } from "./node_steps.mjs";

const { APP_DATABASE, FRAMEWORK, LIBRARY, PORT, STRIPE_WEBHOOK_SECRET } = process.env;
const library = await libraries[LIBRARY]();
const { db, order, raw, synchronous, options } = library;

function* work(tx, id) {
  let mode = readFileSync("mode", "utf8");
  if (mode === "duplicate") yield* catchDuplicate(tx);
  if (mode === "swallow") yield* ignoring(() => order(tx, null));
  else yield order(tx, id);
  if (mode === "stall") mode = yield* stall(library);
  if (mode.startsWith("truncate")) yield raw(tx, "TRUNCATE TABLE scratch");
  if (mode === "raise" || mode === "truncate") throw new Error(mode);
}

function* ignoring(statement) {
  try {
    yield statement();
  } catch (error) {
    console.error("caught:", error.message);
  }
}

function* catchDuplicate(tx) {
  const insert = (tx) => raw(tx, "INSERT INTO customers VALUES (1)");
  if (!APP_DATABASE.startsWith("postgresql:")) return yield* ignoring(() => insert(tx));
  if (LIBRARY.startsWith("postgresJs")) return yield* ignoring(() => tx.savepoint(insert));
  if (LIBRARY.startsWith("drizzle")) return yield* ignoring(() => tx.transaction(insert));
  yield raw(tx, "SAVEPOINT customer");
  yield* ignoring(() => insert(tx));
  yield raw(tx, "ROLLBACK TO SAVEPOINT customer");
}

let bare;

/** A library that lends no connection gets that of a bare driver, for the steps that need one. */
async function withoutHookonce(steps) {
  const needsConnection = steps.some(([verb]) => verb === "sql") || (!library.nested && JSON.stringify(steps).includes('"nested"'));
  await playOnPool(needsConnection && !library.borrow ? await (bare ??= libraries[bareDriver]()) : library, steps);
}

async function scenario(request, { steps, second, plain, ignore_second }) {
  const call = (steps) => (plain ? withoutHookonce(steps) : once(request, db, (tx) => play(library, tx, steps), options));
  const first = await call(steps);
  if (!second) return first;
  return call(second).catch((error) => (ignore_second ? first : Promise.reject(error)));
}

/** Returns the status and the headers. */
async function route(request, body) {
  const { "hookonce-key": key, "stripe-signature": signature } = request instanceof Request ? Object.fromEntries(request.headers) : request.headers;
  appendFileSync("keys", `${key}\n`);
  const [, time] = /t=(\d+)/.exec(signature) ?? [];
  if (STRIPE_WEBHOOK_SECRET && !signature?.includes(createHmac("sha256", STRIPE_WEBHOOK_SECRET).update(`${time}.${body}`).digest("hex"))) return [400, {}];
  const { object } = JSON.parse(body).data;
  if (object.steps) return [201, (await scenario(request, object)) ?? {}];
  return [201, await once(request, db, (tx) => run(library, work(tx, object.id)), options)];
}

async function fetchRoute(request) {
  try {
    const [status, headers] = await route(request, await request.text());
    return new Response(null, { status, headers });
  } catch (error) {
    if (error instanceof RejectedKeyError) return error.getResponse();
    throw error;
  }
}

const listen = (handler) =>
  createServer((request, response) =>
    handler(request, response).catch((error) => {
      console.error(error);
      response.writeHead(error instanceof RejectedKeyError ? error.status : 500).end();
    }),
  ).listen(PORT, "127.0.0.1");

const frameworks = {
  async express() {
    const { default: express } = await import("express");
    const app = express().post("/stripe", express.raw({ type: () => true }), async (request, response) => {
      const [status, headers] = await route(request, request.body);
      response.status(status).set(headers).end();
    });
    app.listen(PORT, "127.0.0.1");
  },
  async fastify() {
    const app = (await import("fastify")).default({ logger: { level: "error" } });
    app.addContentTypeParser("application/json", { parseAs: "buffer" }, (request, body, done) => done(null, body));
    app.post("/stripe", async (request, reply) => {
      const [status, headers] = await route(request, request.body);
      return reply.code(status).headers(headers).send();
    });
    await app.listen({ port: PORT, host: "127.0.0.1" });
  },
  fetch: () =>
    listen(async (incoming, outgoing) => {
      const response = await fetchRoute(new Request("http://127.0.0.1/stripe", { method: "POST", headers: incoming.headers, body: Readable.toWeb(incoming), duplex: "half" }));
      outgoing.writeHead(response.status, Object.fromEntries(response.headers)).end(await response.text());
    }),
  http: () => listen(async (request, response) => response.writeHead(...(await route(request, await buffer(request)))).end()),
};

// Synchronous work that stalls stops its process, so a second process accepts the duplicate.
if (synchronous && cluster.isPrimary) {
  cluster.schedulingPolicy = cluster.SCHED_NONE;
  for (let i = 0; i < 2; i++) cluster.fork().on("exit", () => process.exit(1));
} else {
  await frameworks[FRAMEWORK]();
}
