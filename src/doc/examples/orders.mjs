// Records each forwarded Stripe checkout exactly once; see ../forwarding.md.
// Set STRIPE_WEBHOOK_SECRET and PGDATABASE, then: npm install pg && node orders.mjs 3000
import { createHmac, timingSafeEqual } from "node:crypto";
import { createServer } from "node:http";
import { buffer } from "node:stream/consumers";
import pg from "pg";

const TOLERANCE_SECONDS = 300;
const secret = process.env.STRIPE_WEBHOOK_SECRET;
if (!secret) throw new Error("set STRIPE_WEBHOOK_SECRET");

// Without error listeners, a lost connection would end the process.
const pool = new pg.Pool()
  .on("error", console.error)
  .on("connect", (client) => client.on("error", console.error));

// Stripe's SDK can replace this function.
function verified(body, header = "") {
  const time = /^t=(\d{1,12}),/.exec(header)?.[1];
  if (!time || Math.abs(Date.now() / 1000 - Number(time)) > TOLERANCE_SECONDS) return false;
  const expected = Buffer.from("v1=" + createHmac("sha256", secret).update(`${time}.`).update(body).digest("hex"));
  return header
    .split(",")
    .map((given) => Buffer.from(given))
    .some((given) => given.length === expected.length && timingSafeEqual(given, expected));
}

async function apply(eventId, event) {
  const client = await pool.connect(); // pool.query may use another connection for each statement
  try {
    await client.query("BEGIN");
    const { rows } = await client.query("SELECT hookonce_once('billing', $1) AS first", [eventId]);
    if (rows[0].first && event.type === "checkout.session.completed") {
      const session = event.data.object;
      await client.query("INSERT INTO orders (session_id, amount) VALUES ($1, $2)", [session.id, session.amount_total]);
    }
    await client.query("COMMIT");
    client.release();
  } catch (error) {
    client.release(true); // closes the connection, which rolls back
    throw error;
  }
}

createServer(async (request, response) => {
  try {
    const body = await buffer(request);
    if (!verified(body, request.headers["stripe-signature"])) return response.writeHead(400).end("invalid signature");
    await apply(request.headers["hookonce-event-id"], JSON.parse(body));
    response.writeHead(204).end();
  } catch (error) {
    console.error(error);
    response.writeHead(500).end();
  }
}).listen(process.argv[2] ?? 3000, "127.0.0.1");
