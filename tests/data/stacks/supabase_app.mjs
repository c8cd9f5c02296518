// Serves the route of src/doc/apps/supabase.md, and beside it a stand-in for PostgREST.
// The stand-in treats POST /rest/v1/rpc/NAME as PostgREST does: as the user "authenticator" it begins a transaction,
// switches to the caller's role, calls the function with the body's members as named arguments, and commits.
// In place of a JSON Web Token, the bearer token is the role's name.
import fs from "node:fs";
import http from "node:http";
import { buffer, json } from "node:stream/consumers";
import { setTimeout } from "node:timers/promises";
import { createClient } from "@supabase/supabase-js";
import pg from "pg";
import { once } from "./once.mjs";

const origin = `http://127.0.0.1:${process.env.PORT}`;
Object.assign(process.env, { SUPABASE_URL: origin, SUPABASE_SERVICE_ROLE_KEY: "service_role" });
const { POST } = await import("./route.mjs");

const pool = new pg.Pool({ connectionString: process.env.APP_DATABASE.replace("postgres@", "authenticator@") });
pool.on("error", () => {}).on("connect", (client) => client.on("error", () => {}));

async function callFunction(client, name, args) {
  const { rows } = await client.query(
    `SELECT quote_ident(name) AS name, type::regtype FROM pg_proc, unnest(proargnames, proargtypes::oid[]) a(name, type)
     WHERE proname = $1 AND pronamespace = 'public'::regnamespace`, [name]);
  if (rows.length !== Object.keys(args).length) throw new Error(`could not find the function public.${name}`);
  const columns = rows.map((row) => `${row.name} ${row.type}`);
  const named = rows.map((row) => `${row.name} := body.${row.name}`);
  const sql = `SELECT public.${client.escapeIdentifier(name)}(${named}) AS result FROM json_to_record($1) body(${columns})`;
  return (await client.query(sql, [JSON.stringify(args)])).rows[0].result;
}

// An SQL function cannot wait for a file, so the mode "stall" waits between the function and the commit.
async function stall() {
  fs.appendFileSync("stalled", "");
  while (fs.statSync("stalled").size === 0) await setTimeout(10);
  if (fs.readFileSync("stalled", "utf8") === "raise") throw new Error("the work fails");
}

async function rpc(request) {
  const [args, mode] = [await json(request), fs.readFileSync("mode", "utf8")];
  const client = await pool.connect();
  try {
    await client.query("BEGIN ISOLATION LEVEL READ COMMITTED READ WRITE");
    await client.query("SELECT set_config('search_path', 'public', true), set_config('role', $1, true), set_config('test.mode', $2, true)",
      [request.headers.authorization.replace("Bearer ", ""), mode]);
    const result = await callFunction(client, request.url.split("/").pop(), args);
    if (mode === "stall" && result === "applied") await stall();
    await client.query(mode === "db-tx-end=rollback" ? "ROLLBACK" : "COMMIT");
    client.release();
    return Response.json(result);
  } catch (error) {
    await client.query("ROLLBACK").then(() => client.release(), () => client.release(true));
    return Response.json({ code: error.code, message: error.message, details: null, hint: null }, { status: error.code === "42501" ? 403 : 400 });
  }
}

/** The steps of tests/lib/apps/stack_behaviours.py, which the SQL function play runs. */
async function scenario(request, { steps, second, plain, ignore_second }) {
  const supabase = createClient(origin, "service_role");
  const call = (steps) => (plain ? supabase.rpc("play", { steps }).throwOnError().then(() => ({})) : once(request, supabase, "play", steps));
  const first = await call(steps);
  return new Response(null, { headers: second ? await call(second).catch((error) => (ignore_second ? first : Promise.reject(error))) : first });
}

async function route(request) {
  fs.appendFileSync("keys", `${request.headers["hookonce-key"] ?? ""}\n`);
  const body = await buffer(request);
  const forward = new Request(origin + request.url, { method: "POST", headers: request.headers, body });
  return body.includes('"steps"') ? scenario(forward, JSON.parse(body).data.object) : POST(forward);
}

http.createServer(async (request, response) => {
  const handler = request.url.startsWith("/rest/v1/rpc/") ? rpc : route;
  const result = await handler(request).catch((error) => new Response(error.message, { status: 500 }));
  response.statusCode = result.status;
  result.headers.forEach((value, name) => response.setHeader(name, value));
  response.end(await result.text());
}).listen(process.env.PORT, "127.0.0.1");
