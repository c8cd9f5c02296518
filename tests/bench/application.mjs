// The application of application.py: verifies a Stripe event and commits one row for it, exactly once.
// Set DATABASE_URL and STRIPE_WEBHOOK_SECRET, then: node application.mjs ROUTE PORT
// The route hookonce also reads HOOKONCE_PACKAGE, the path of the package's index.mjs, and HOOKONCE_SECRET.
import { createHash, createHmac, timingSafeEqual } from "node:crypto";
import { createServer } from "node:http";
import pg from "pg";

const TOLERANCE_SECONDS = 300;
const INSERT_EFFECT = "INSERT INTO effects (event_id, amount) VALUES ($1, $2)";
const { DATABASE_URL: connectionString, STRIPE_WEBHOOK_SECRET: secret } = process.env;
const [route, port] = process.argv.slice(2);

const effectOf = (event) => [event.id, event.data.object.amount_paid];

function verified(body, header = "") {
  const time = /^t=(\d{1,12}),/.exec(header)?.[1];
  if (!time || Math.abs(Date.now() / 1000 - Number(time)) > TOLERANCE_SECONDS) return false;
  const expected = Buffer.from("v1=" + createHmac("sha256", secret).update(`${time}.`).update(body).digest("hex"));
  return header
    .split(",")
    .map((given) => Buffer.from(given))
    .some((given) => given.length === expected.length && timingSafeEqual(given, expected));
}

// Writes the effect and the package's mark in one transaction, and confirms them in the response.
async function withPackage() {
  const { once } = await import(process.env.HOOKONCE_PACKAGE);
  const pool = new pg.Pool({ connectionString });
  return async (event, request, response) => {
    const headers = await once(request, pool, (tx) => tx.query(INSERT_EFFECT, effectOf(event)));
    for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
  };
}

// Writes the effect before responding, if the statement `guard` returns true in the same transaction.
function inTransaction(guard) {
  const pool = new pg.Pool({ connectionString });
  return async (event) => {
    const client = await pool.connect();
    try {
      await client.query("BEGIN");
      const { rows } = await client.query(guard, [event.id]);
      if (rows[0]?.first) await client.query(INSERT_EFFECT, effectOf(event));
      await client.query("COMMIT");
      client.release();
    } catch (error) {
      client.release(true);
      throw error;
    }
  };
}

// Responds once a job is stored. Workers complete up to batchSize jobs in the transaction of their effects.
// With one job, pg-boss pauses between two fetches unless its cached statistics show a backlog, so these are refreshed every second.
async function withPgBoss(batchSize) {
  const { PgBoss } = await import("pg-boss");
  const statistics = batchSize === 1 ? { superviseIntervalSeconds: 1, monitorIntervalSeconds: 1, queueCacheIntervalSeconds: 1 } : {};
  const burst = batchSize === 1 ? { burstWhenReadyExceeds: 1 } : { burstWhenBatchFull: true };
  const boss = new PgBoss({ connectionString, max: 12, ...statistics }).on("error", console.error);
  const workers = { batchSize, localConcurrency: 4, pollingIntervalSeconds: 0.5, transactional: true, ...burst };
  await boss.start();
  await boss.createQueue("events");
  await boss.work("events", workers, async (jobs, transaction) => {
    for (const job of jobs) await transaction.executeSql(INSERT_EFFECT, effectOf(job.data));
  });
  // A job's id must be a UUID. Deriving it from the event's id makes pg-boss drop a redelivery.
  const jobId = (event) => createHash("md5").update(event.id).digest("hex").replace(/^(.{8})(.{4})(.{4})(.{4})/, "$1-$2-$3-$4-");
  return (event) => boss.send("events", event, { id: jobId(event) });
}

// Responds once a workflow with the event's id is stored. Its only step is a transaction.
async function withDbos() {
  const { DBOS } = await import("@dbos-inc/dbos-sdk");
  const { KnexDataSource } = await import("@dbos-inc/knex-datasource");
  const knex = { client: "pg", connection: connectionString };
  await KnexDataSource.initializeDBOSSchema(knex);
  const source = new KnexDataSource("application", knex);
  const write = source.registerTransaction(
    async (effect) => void (await source.client.raw(INSERT_EFFECT.replace(/\$\d/g, "?"), effect)),
    { name: "write" },
  );
  const workflow = DBOS.registerWorkflow((event) => write(effectOf(event)), { name: "apply" });
  DBOS.setConfig({ name: "bench", systemDatabaseUrl: connectionString, runAdminServer: false, enableOTLP: false, logLevel: "error" });
  await DBOS.launch();
  return (event) => DBOS.startWorkflow(workflow, { workflowID: event.id })(event);
}

const accept = await {
  hookonce: withPackage,
  hookonce_once: () => inTransaction("SELECT hookonce_once('app', $1) AS first"),
  "no-queue": () => inTransaction("INSERT INTO seen VALUES ($1) ON CONFLICT DO NOTHING RETURNING true AS first"),
  "pg-boss": () => withPgBoss(20),
  "pg-boss-single": () => withPgBoss(1),
  dbos: withDbos,
}[route]();

async function statusFor(request, response) {
  if (!verified(request.body, request.headers["stripe-signature"])) return 400;
  try {
    await accept(JSON.parse(request.body), request, response);
    return 200;
  } catch (error) {
    console.error(error);
    return 500;
  }
}

createServer((request, response) => {
  const chunks = [];
  request.on("data", (chunk) => chunks.push(chunk));
  request.on("end", async () => {
    request.body = Buffer.concat(chunks);
    response.statusCode = await statusFor(request, response);
    response.end();
  });
}).listen(port, "127.0.0.1");
