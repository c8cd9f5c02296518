// @ts-check
// Applies each webhook that hookonce forwards exactly once, through Supabase or PostgREST. Copy this file into your
// application, and run webhook_marks.sql. It imports nothing, and uses only web APIs.

// The library cannot notice an error that an EXCEPTION clause of the SQL function has caught.
const LIBRARY = "supabase/2.1.0; function; errors-unseen";
const TOLERANCE_SECONDS = 300;

/**
 * @typedef {{ data: unknown, error: { message: string } | null }} Result
 * @typedef {{ rpc(name: any, args: any): PromiseLike<Result> }} Client a client of supabase-js or postgrest-js
 */

/** The request's key is malformed (400) or not signed with the secret (403). No work has run, and no mark is stored. */
export class RejectedKey extends Error {
  /** @param {400 | 403} status @param {string} message */
  constructor(status, message) {
    super(message);
    this.name = "RejectedKey";
    this.status = status;
  }

  get response() {
    return new Response(`${this.message}\n`, { status: this.status, headers: { "Cache-Control": "no-store" } });
  }
}

/**
 * The requests that once() is applying or has applied, by their headers, which every wrapper of a request shares.
 * @type {WeakMap<object, { entered: boolean, refused: boolean, headers?: Record<string, string> }>}
 */
const requests = new WeakMap();
const SECOND_CALL = "hookonce: this request has already entered once(); do all its work in one SQL function";

/**
 * Runs an SQL function in one transaction with the request's mark, unless the mark exists. Call it after you have
 * verified the provider's signature. Throws RejectedKey, or an Error whose cause is the database's error.
 *
 * @param {Request} request
 * @param {Client} client with the secret key, whose role is service_role
 * @param {string | null} work the name of a function in the schema webhook_work, or null for an event that you ignore
 * @param {unknown} [args] the function's jsonb argument
 * @param {{ secret?: string }} [options] secret overrides HOOKONCE_SECRET
 * @returns {Promise<Record<string, string>>} the headers for a 2xx response
 */
export async function once(request, client, work, args = {}, { secret } = {}) {
  checkArguments(request, client, work);
  const calls = requests.get(request.headers) ?? { entered: false, refused: false };
  requests.set(request.headers, calls);
  if (calls.entered && request.headers.get("Hookonce-Key") === null) {
    console.warn(`${SECOND_CALL}, because the second call fails when hookonce forwards the request`);
    return apply(request, client, work, args, secret);
  }
  if (calls.entered) {
    // It would be skipped as a duplicate. The route may catch the error, so the first call's confirmation reports it too.
    if (calls.headers && !calls.refused) calls.headers["Hookonce-Library"] += "; second-call";
    calls.refused = true;
    console.error(SECOND_CALL);
    throw new Error(SECOND_CALL);
  }
  calls.entered = true;
  try {
    calls.headers = await apply(request, client, work, args, secret);
  } catch (error) {
    calls.entered = false;
    throw error;
  }
  if (calls.refused) calls.headers["Hookonce-Library"] += "; second-call";
  return calls.headers;
}

/**
 * @param {Request} request @param {Client} client @param {string | null} work @param {unknown} args @param {string | undefined} secret
 * @returns {Promise<Record<string, string>>}
 */
async function apply(request, client, work, args, secret) {
  const key = request.headers.get("Hookonce-Key");
  if (key === null) {
    await call(client, "apply_webhook", { key, trial: false, work, args });
    return {};
  }
  if (!/^[0-9a-f]{64}$/.test(key)) throw new RejectedKey(400, "Hookonce-Key must be 64 lowercase hex digits");
  secret = secret?.trim() || secretVariable();
  if (secret) await verify(request, key, secret);

  const library = { "Hookonce-Library": secret ? `${LIBRARY}; signed` : LIBRARY };
  const trial = request.headers.get("Hookonce-Trial") === "rollback";
  const outcome = await call(client, "apply_webhook", { key, trial, work, args });
  if (outcome === "rolled-back") return { "Hookonce-Trial": "rolled-back", ...library };
  if (outcome === "duplicate") library["Hookonce-Library"] += "; duplicate";
  if ((await call(client, "webhook_applied", { key })) !== true) throw new Error("hookonce: the mark was not committed");
  return { "Hookonce-Applied": key, ...library };
}

/** @param {Request} request @param {Client} client @param {unknown} work */
function checkArguments(request, client, work) {
  if (typeof request?.headers?.get !== "function") throw new TypeError("hookonce: once() needs a Fetch API Request");
  if (typeof client?.rpc !== "function") throw new TypeError("hookonce: once() needs a client that has rpc()");
  if (typeof work !== "string" && work !== null) {
    throw new TypeError("hookonce: the work must be the name of an SQL function, or null: JavaScript cannot join its transaction");
  }
}

/** @returns {string | undefined} */
function secretVariable() {
  const { Deno, process } = /** @type {any} */ (globalThis);
  return (Deno ? Deno.env.get("HOOKONCE_SECRET") : process?.env.HOOKONCE_SECRET)?.trim();
}

/**
 * rpc() reports a failure in its result, where it is easy to overlook.
 * @param {Client} client @param {string} name @param {object} args
 */
async function call(client, name, args) {
  const { data, error } = await client.rpc(name, args);
  if (error) throw new Error(`${name}: ${error.message}`, { cause: error });
  return data;
}

/** @param {Request} request @param {string} key @param {string} secret */
async function verify(request, key, secret) {
  const reject = (/** @type {string} */ reason) => new RejectedKey(403, `Hookonce-Signature ${reason}`);
  const elements = (request.headers.get("Hookonce-Signature") ?? "").split(",");
  const [[time], [digest], macs] = [/^t=(\d+)$/, /^sha256=([0-9a-f]{64})$/, /^v1=([0-9a-f]{64})$/].map((pattern) =>
    elements.flatMap((element) => pattern.exec(element.trim())?.[1] ?? []),
  );
  if (!time || !digest || macs.length === 0) throw reject("is missing or malformed");

  const encoder = new TextEncoder();
  const text = encoder.encode(`hookonce:${key}:${time}:${digest}:${request.headers.get("Hookonce-Trial") ?? ""}`);
  const hmac = await crypto.subtle.importKey("raw", encoder.encode(secret), { name: "HMAC", hash: "SHA-256" }, false, ["verify"]);
  const matches = await Promise.all(macs.map((mac) => crypto.subtle.verify("HMAC", hmac, fromHex(mac), text)));
  if (!matches.includes(true)) throw reject("does not match HOOKONCE_SECRET");
  if (Math.abs(Date.now() / 1000 - Number(time)) > TOLERANCE_SECONDS) throw reject("is more than 5 minutes from the application's clock");

  if (request.bodyUsed) return;
  const actual = new Uint8Array(await crypto.subtle.digest("SHA-256", await request.clone().arrayBuffer()));
  if (actual.join() !== fromHex(digest).join()) throw reject("is for another body");
}

/** @param {string} hex */
function fromHex(hex) {
  return Uint8Array.from(hex.match(/../g) ?? [], (pair) => parseInt(pair, 16));
}
