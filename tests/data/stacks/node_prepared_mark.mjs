// The prepared statement for pg's marks. tests/integration/sdk/test_node.py creates the tables, and checks the server's log.
// APP_DATABASE leads to the server itself, and POOLER is the directory of PgBouncer's socket.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import pg from "pg";

const { once } = await import(`${process.env.PACKAGE}/index.mjs`);
const WARM_UP = 15; // PostgreSQL first uses a generic plan for the sixth execution
const PREPARED = "SELECT generic_plans FROM pg_prepared_statements";
const unique = () => randomBytes(32).toString("hex");
const rows = async (db, sql) => (await db.query({ text: sql, rowMode: "array" })).rows.flat();
const pooler = { connectionString: undefined, host: process.env.POOLER, port: 6999, user: "postgres", database: "app" };

function open(t, options) {
  const pool = new pg.Pool({ connectionString: process.env.APP_DATABASE, max: 1, idleTimeoutMillis: 0, ...options });
  t.after(() => pool.end());
  return pool;
}

/** Sends an event twice. The work must run once, with the application's lock timeout. Returns the key. */
async function applyTwice(pool, call = once) {
  const key = unique();
  const timeouts = [];
  for (let attempt = 0; attempt < 2; attempt++) {
    const headers = await call({ headers: { "hookonce-key": key } }, pool, async (tx) => void timeouts.push(...(await rows(tx, "SHOW lock_timeout"))));
    assert.equal(headers["Hookonce-Applied"], key);
  }
  assert.deepEqual(timeouts, await rows(pool, "SHOW lock_timeout"));
  return key;
}

async function warmUp(pool, call) {
  for (let event = 0; event < WARM_UP; event++) await applyTwice(pool, call);
}

async function assertMarkIn(table, pool) {
  const key = await applyTwice(pool);
  assert.deepEqual(await rows(pool, `SELECT id FROM ${table} WHERE id = '${key}'`), [key]);
}

test("direct: a busy connection plans the statement once", async (t) => {
  const pool = open(t);
  await applyTwice(pool);
  assert.deepEqual(await rows(pool, PREPARED), []);
  await warmUp(pool);
  assert.ok((await rows(pool, PREPARED))[0] >= WARM_UP);
});

test("direct: the mark follows search_path, and a new table in it", async (t) => {
  const pool = open(t);
  const create = (schema) => pool.query(`CREATE TABLE ${schema}.webhook_marks (LIKE public.webhook_marks INCLUDING ALL)`);
  await pool.query("CREATE SCHEMA early; CREATE SCHEMA late");
  await create("early");
  await warmUp(pool);
  await pool.query("SET search_path = late, early");
  await assertMarkIn("early.webhook_marks", pool);
  await create("late");
  await assertMarkIn("late.webhook_marks", pool);
  await pool.query("RESET search_path");
  await assertMarkIn("public.webhook_marks", pool);
});

test("direct: two copies of the package share a connection", async (t) => {
  const pool = open(t);
  await warmUp(pool);
  await warmUp(pool, (await import(`${process.env.PACKAGE_COPY}/index.mjs`)).once);
  assert.equal((await rows(pool, PREPARED)).length, 2);
});

test("direct: connections come and go", async (t) => {
  const pool = open(t, { max: 4, maxUses: 12 });
  await Promise.all([warmUp(pool), warmUp(pool)]);
});

test("guards: the work cannot commit, and a retry waits only five seconds", async (t) => {
  const [pool, other] = [open(t), open(t)];
  const request = () => ({ headers: { "hookonce-key": key } });
  const key = unique();
  await warmUp(pool);
  await assert.rejects(once(request(), pool, (tx) => tx.query("SELECT 1; COMMIT")), /must not commit/);
  await once(request(), other, () => assert.rejects(once(request(), pool, assert.fail), { code: "55P03" }));
});

test("pooler: nothing is prepared", async (t) => {
  const pools = [open(t, { ...pooler, max: 4 }), open(t, { ...pooler, max: 4, maxUses: 12 })];
  for (const reset of ["DEALLOCATE ALL", "DISCARD ALL"]) {
    await Promise.all([...pools, ...pools].map((pool) => warmUp(pool)));
    const clients = await Promise.all([1, 2, 3].map(() => pools[0].connect()));
    for (const client of clients) await client.query("BEGIN"); // each now has another of the three sessions
    const prepared = await Promise.all(clients.map((client) => rows(client, PREPARED)));
    for (const client of clients) await client.query("COMMIT").then(() => client.query(reset)).finally(() => client.release());
    assert.deepEqual(prepared, [[], [], []]);
  }
});

for (const reset of ["DEALLOCATE ALL", "DISCARD ALL"]) {
  test(`${reset}: the event is applied all the same`, async (t) => {
    for (const pool of [open(t), open(t), open(t)]) {
      await warmUp(pool);
      await pool.query(reset);
      await assertMarkIn("webhook_marks", pool);
    }
  });
}
