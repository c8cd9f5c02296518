// Applies each webhook that hookonce forwards exactly once. Load webhook_marks.sql, set HOOKONCE_SECRET, and wrap your route:
//
//   const once = applyOnce(postgres(pool)); // or mysql(pool), or sqlite(db)
//   app.post("/stripe", express.raw({ type: "*/*" }), once(route));
//
// The request's Hookonce-Key is inserted as a "mark" in the same transaction as the route's changes. A retry finds
// the mark and skips the route. The Hookonce-Applied response header tells hookonce that the mark is committed.
//
// The route keeps using your pool, which postgres(), mysql() and sqlite() patch so that the queries of a wrapped route go
// to its transaction. Queries that bypass that very object are not protected, and a queue that several requests share
// can send a query to another request's transaction. applyOnce() is therefore deprecated: use once(), from the package.
import { AsyncLocalStorage } from "node:async_hooks";
import { callsOf, claim } from "./calls.mjs";
import { mysqlAdapter, mysqlSession, pgAdapter, refuseOpenTransaction, textOf } from "./drivers.mjs";
import { Guard } from "./guard.mjs";
import { LIBRARY, Mark, RejectedKeyError, acceptKey, applyForward, header, proceed, rawBody } from "./protocol.mjs";
import { slotsOf, takeSlot, withTimeLimit } from "./slots.mjs";
/** @import { Adapter, Session } from "./protocol.mjs" */

/**
 * @typedef {object} CustomSession A transaction that the application has begun, and to which it sends the route's queries itself.
 * @property {(key: string) => Promise<boolean>} insertMark Whether the key is new; waits for a concurrent insert.
 * @property {(key: string) => Promise<boolean>} hasMark
 * @property {(commit: boolean) => Promise<unknown>} end
 * @property {(broken: boolean) => void} release
 */

/** @typedef {(() => Promise<CustomSession>) & { adapter?: Adapter }} Begin With an adapter, the result of postgres(), mysql() or sqlite(). */

/** @type {AsyncLocalStorage<RouteTransaction | undefined>} */
const context = new AsyncLocalStorage();

/** Thrown to roll back a route that has responded with an error status. */
const ERROR_STATUS = new Error("the route has responded with an error status");

/**
 * @deprecated Use once().
 * @param {Begin} begin The result of postgres(), mysql() or sqlite(), or a function that begins a session.
 * @param {{ secret?: string }} [options]
 * @returns {(route: (...args: any[]) => unknown) => (request: any, response: any, ...rest: any[]) => unknown}
 */
export function applyOnce(begin, { secret } = {}) {
  // The databases of Knex and postgres.js are functions too.
  if (typeof begin !== "function" || "transaction" in begin || "begin" in begin) {
    throw new TypeError("hookonce: applyOnce() needs the result of postgres(), mysql() or sqlite()");
  }
  return (route) => (request, response, ...rest) => {
    if (request?.headers && header(request, "hookonce-key") === undefined) {
      callsOf(request).entered = true; // so that once() in the route warns
      return route(request, response, ...rest);
    }
    if (typeof request?.emit !== "function" || typeof response?.writeHead !== "function") {
      throw new TypeError("hookonce: applyOnce() wraps routes of Express and node:http only; in a Fetch-style or Fastify route, call once()");
    }
    let forward;
    try {
      forward = acceptKey(request, "middleware", { secret, body: rawBody(request) });
    } catch (error) {
      if (!(error instanceof RejectedKeyError)) throw error;
      return response.writeHead(error.status, { "Content-Type": "text/plain", ...error.headers }).end(error.message);
    }
    return respond(begin, forward, route, request, response, rest);
  };
}

/**
 * @param {Begin} begin
 * @param {ReturnType<typeof acceptKey>} forward
 * @param {(...args: any[]) => unknown} route
 * @param {any} request
 * @param {any} response
 * @param {any[]} rest
 */
async function respond(begin, forward, route, request, response, rest) {
  const held = holdBack(response);
  const run = (/** @type {RouteTransaction | undefined} */ transaction) => runRoute(transaction, held, route, request, response, ...rest);
  async function apply() {
    if (!begin.adapter) {
      const free = await takeSlot(begin, slotsOf(begin));
      return applyInSession(begin, forward, () => run(undefined)).finally(free);
    }
    const transaction = new RouteTransaction(begin.adapter);
    return transaction.apply(forward, () => run(transaction));
  }
  try {
    const headers = await claim(request, true, apply);
    for (const [name, value] of Object.entries(headers)) response.setHeader(name, value);
    held.send();
  } catch (error) {
    held.discard();
    if (typeof rest[0] === "function") return rest[0](error); // Express's next
    console.error(error);
    response.writeHead(500).end();
  }
}

/**
 * Returns the response headers, which are empty after an error status. No guard sees the statements of such a session.
 * @param {() => Promise<CustomSession>} begin
 * @param {ReturnType<typeof acceptKey>} forward
 * @param {() => Promise<boolean>} route Returns whether it has responded with 2xx.
 * @returns {Promise<Record<string, string>>}
 */
async function applyInSession(begin, { key, trial, flags }, route) {
  const session = await begin();
  let broken = false;
  try {
    const isNew = await session.insertMark(key);
    const library = { "Hookonce-Library": [LIBRARY, ...(isNew ? [] : ["duplicate"]), ...flags, "errors-unseen"].join("; ") };
    const succeeded = !isNew || (await route());
    const isTrial = isNew && trial;
    await session.end(succeeded && !isTrial);
    if (!succeeded) return {};
    if (isTrial) return { "Hookonce-Trial": "rolled-back", ...library };
    if (!(await session.hasMark(key))) throw new Error("hookonce: the mark was not committed");
    return { "Hookonce-Applied": key, ...library };
  } catch (error) {
    await session.end(false).catch(() => (broken = true));
    throw error;
  } finally {
    session.release(broken);
  }
}

/**
 * Waits for the response and for the route's promise, since a route may respond first. Returns whether it was 2xx.
 * @param {RouteTransaction | undefined} transaction
 * @param {{ status: Promise<number> }} held
 * @param {(...args: any[]) => unknown} route
 * @param {any} request
 * @param {any} response
 * @param {any[]} rest
 * @returns {Promise<boolean>}
 */
function runRoute(transaction, held, route, request, response, ...rest) {
  const finished = new Promise((resolve, reject) => {
    const [next] = rest;
    if (typeof next === "function") rest[0] = (/** @type {unknown} */ error) => (error && error !== "route" ? reject(error) : next(error));
    // The route's listeners, as in request.on("end"), belong to the transaction too.
    const emit = request.emit.bind(request);
    request.emit = (/** @type {unknown[]} */ ...args) => context.run(transaction, emit, ...args);
    const returned = context.run(transaction, route, request, response, ...rest);
    Promise.all([held.status, returned]).then(([status]) => resolve(status >= 200 && status < 300), reject);
  });
  return withTimeLimit(finished);
}

/**
 * Records what the route sends, until send() or discard(). The promise `status` resolves when it ends the response.
 * @param {any} response
 */
function holdBack(response) {
  const { writeHead, flushHeaders, write, end } = response;
  const originals = { writeHead, flushHeaders, write, end };
  const headers = response.getHeaders();
  /** @type {{ name: string, args: unknown[] }[]} */
  const calls = [];
  /** @type {number | undefined} */
  let code;
  /** @type {(status: any) => void} */
  let ended;
  /** @type {Promise<number>} */
  const status = new Promise((resolve) => (ended = resolve));
  // A route may wait for these events, as pipeline() does, so its listeners cannot wait for the commit.
  const earlier = { finish: response.rawListeners("finish"), close: response.rawListeners("close") };
  function notifyRoute() {
    for (const [event, others] of Object.entries(earlier)) {
      for (const listener of response.rawListeners(event).filter((/** @type {unknown} */ listener) => !others.includes(listener))) {
        response.off(event, listener);
        listener.call(response);
      }
    }
  }
  for (const name of Object.keys(originals)) {
    response[name] = (/** @type {any[]} */ ...args) => {
      code ??= name === "writeHead" ? args[0] : response.statusCode;
      if (typeof args.at(-1) === "function") process.nextTick(args.pop());
      if (calls.at(-1)?.name !== "end") calls.push({ name, args });
      if (name === "end") (ended(code), process.nextTick(notifyRoute));
      return name === "write" || response;
    };
  }
  Object.defineProperty(response, "headersSent", { get: () => calls.length > 0, configurable: true });
  Object.defineProperty(response, "writableEnded", { get: () => calls.at(-1)?.name === "end", configurable: true });
  /** @param {number} statusCode */
  function restore(statusCode) {
    Object.assign(response, originals, { statusCode });
    delete response.headersSent;
    delete response.writableEnded;
  }
  return {
    status,
    send() {
      restore(code ?? 200);
      for (const { name, args } of calls) response[name](...args);
      if (calls.length === 0) response.setHeader("Cache-Control", "no-store").end(); // a duplicate, for which the route did not run
    },
    discard() {
      restore(500);
      for (const name of response.getHeaderNames()) if (!(name in headers)) response.removeHeader(name);
      response.setHeader("Cache-Control", "no-store");
    },
  };
}

/** The rules for the statements of one wrapped route. */
class RouteTransaction extends Guard {
  committed = false;
  /** @type {any} */
  connection;
  /** @type {Promise<unknown> | undefined} Settles when the request's outcome is known. */
  outcome;

  /** @param {Adapter} adapter */
  constructor(adapter) {
    super();
    this.adapter = adapter;
  }

  /**
   * The transaction of the calling route. Work that a route leaves running after the commit uses the pool again.
   * @param {Adapter} adapter
   */
  static current(adapter) {
    const transaction = context.getStore();
    return transaction?.adapter === adapter && !transaction.committed ? transaction : undefined;
  }

  /**
   * Returns the response headers, which are empty after an error status.
   * @param {Parameters<typeof applyForward>[1]} forward
   * @param {() => Promise<boolean>} route Returns whether it has responded with 2xx.
   */
  apply(forward, route) {
    const work = async (/** @type {unknown} */ connection) => {
      this.connection = connection;
      if (!(await route())) throw ERROR_STATUS;
      await this.settle();
    };
    // Outside any route's context, the pool hands out a connection of its own.
    const headers = context
      .run(undefined, applyForward, this.adapter, forward, this, work)
      .then((result) => ((this.committed = "Hookonce-Applied" in result), result))
      .catch((error) => (error === ERROR_STATUS ? {} : Promise.reject(error)));
    this.outcome = headers.catch(() => {}).then(() => (this.outcome = undefined));
    return headers;
  }

  /**
   * @param {object} client
   * @param {"query" | "execute"} method
   * @param {any[]} args
   * @returns {Promise<unknown>}
   */
  query(client, method, args) {
    return this.send((text) => (text ? this.connection.query(text) : this.connection[method](...args)), textOf(args[0]), { client });
  }
}

/**
 * Returns what postgres(), mysql() and sqlite() return. applyOnce() uses only its adapter, but an application may call it
 * to begin a session of its own.
 * @param {Adapter} adapter
 * @param {() => Promise<Session & Pick<CustomSession, "release">>} connect Its tx is the connection.
 * @returns {Begin}
 */
function callable(adapter, connect) {
  const { dialect } = adapter;
  async function begin() {
    const session = await connect();
    try {
      await session.execute(dialect === "sqlite" ? "BEGIN IMMEDIATE" : "BEGIN");
    } catch (error) {
      session.release(true);
      throw error;
    }
    return {
      connection: session.tx,
      insertMark: async (/** @type {string} */ key) => proceed(new Mark(dialect, key).insert(session)),
      hasMark: async (/** @type {string} */ key) => proceed(new Mark(dialect, key).isStored(session)),
      end: async (/** @type {boolean} */ commit) => session.execute(commit ? "COMMIT" : "ROLLBACK"),
      release: session.release,
    };
  }
  return Object.assign(begin, { adapter, dialect });
}

/**
 * Replaces methods of a pool for wrapped routes only. A replacement gets the transaction, then the arguments.
 * @param {any} pool
 * @param {Adapter} adapter
 * @param {Record<string, (transaction: RouteTransaction, ...args: any[]) => unknown>} replacements
 */
function redirect(pool, adapter, replacements) {
  for (const [name, replacement] of Object.entries(replacements)) {
    const original = pool[name].bind(pool);
    pool[name] = (/** @type {unknown[]} */ ...args) => {
      const transaction = RouteTransaction.current(adapter);
      if (transaction?.outcome && !transaction.open) return transaction.outcome.then(() => pool[name](...args));
      return transaction ? replacement(transaction, ...args) : original(...args);
    };
  }
}

/**
 * What a route gets when it asks the pool for a connection: that of its transaction, which it cannot close.
 * @param {RouteTransaction} transaction
 * @param {Record<string, (...args: any[]) => unknown>} methods
 * @returns {any}
 */
function borrowed(transaction, methods) {
  const ignore = () => {};
  return { __proto__: transaction.connection, release: ignore, end: ignore, destroy: ignore, ...methods };
}

/**
 * @param {any} object
 * @param {string[]} methods
 * @param {string} need
 */
function expectMethods(object, methods, need) {
  if (methods.some((name) => typeof object?.[name] !== "function")) throw new TypeError(`hookonce: ${need}; for other libraries, call once()`);
}

/**
 * The adapter for a Pool of the package pg.
 * @param {any} pool
 */
export function postgres(pool) {
  expectMethods(pool, ["connect", "query"], "postgres() needs a Pool of pg");
  /** @type {(transaction: RouteTransaction, client: object, args: any[]) => unknown} */
  function query(transaction, client, args) {
    const callback = typeof args.at(-1) === "function" && args.pop();
    const result = transaction.query(client, "query", args);
    return callback ? void result.then((value) => callback(null, value), callback) : result;
  }
  /** @type {(transaction: RouteTransaction, callback?: Function) => unknown} */
  function connect(transaction, callback) {
    const client = borrowed(transaction, { query: (...args) => query(transaction, client, args) });
    return callback ? process.nextTick(callback, null, client, client.release) : Promise.resolve(client);
  }
  const adapter = pgAdapter(pool, (client) => client);
  redirect(pool, adapter, { query: (transaction, ...args) => query(transaction, pool, args), connect });
  return callable(adapter, async () => {
    const client = (await pool.connect()).on("error", console.error); // without a listener, a lost connection would end the process
    const select = async (/** @type {string} */ sql) => (await client.query(sql)).rows;
    return { tx: client, select, execute: select, release: (broken) => client.off("error", console.error).release(broken) };
  });
}

/**
 * The adapter for a pool of the package mysql2/promise.
 * @param {any} pool
 */
export function mysql(pool) {
  expectMethods(pool, ["getConnection", "releaseConnection", "query", "execute"], "mysql() needs a pool of mysql2/promise");
  /** @param {RouteTransaction} transaction */
  async function getConnection(transaction) {
    const client = borrowed(transaction, {
      query: (...args) => transaction.query(client, "query", args),
      execute: (...args) => transaction.query(client, "execute", args),
      beginTransaction: () => client.query("BEGIN"),
      commit: () => client.query("COMMIT"),
      rollback: () => client.query("ROLLBACK"),
    });
    return client;
  }
  const adapter = mysqlAdapter(pool, (connection) => connection);
  redirect(pool, adapter, {
    query: (transaction, ...args) => transaction.query(pool, "query", args),
    execute: (transaction, ...args) => transaction.query(pool, "execute", args),
    getConnection,
    releaseConnection() {},
  });
  return callable(adapter, async () => {
    const tx = await pool.getConnection();
    return { ...mysqlSession(tx, tx), release: (broken) => (broken ? tx.destroy() : tx.release()) };
  });
}

/**
 * The adapter for a database of node:sqlite, better-sqlite3 or libsql. Call it before you prepare any statement.
 * All requests share this one connection. Wrapped routes therefore take turns, and while one of them awaits something,
 * a write by another request throws an error: it would otherwise be rolled back with the route's.
 * @param {any} db
 */
export function sqlite(db) {
  expectMethods(db, ["exec", "prepare"], "sqlite() needs a database of node:sqlite, better-sqlite3 or libsql");
  const [exec, prepare] = [db.exec.bind(db), db.prepare.bind(db)];
  /** @type {Session} */
  const session = { tx: db, execute: exec, select: (sql) => prepare(sql).all() };
  let busy = false;

  /** @type {Adapter["transaction"]} */
  async function transaction(run, guard) {
    refuseOpenTransaction(db.inTransaction ?? db.isTransaction);
    exec("BEGIN IMMEDIATE");
    busy = true;
    try {
      guard.sqlite = db;
      await run(session);
      exec("COMMIT");
    } catch (error) {
      if (db.inTransaction ?? db.isTransaction ?? true) exec("ROLLBACK");
      throw error;
    } finally {
      busy = false;
    }
  }
  /** @type {Adapter} */
  const adapter = { pool: db, dialect: "sqlite", transaction };
  patchSqlite(db, adapter, () => busy);
  return callable(adapter, async () => {
    const free = await takeSlot(db, 1);
    busy = true;
    return { ...session, release: () => ((busy = false), free()) };
  });
}

/**
 * @param {any} db
 * @param {Adapter} adapter
 * @param {() => boolean} isBusy Whether a wrapped route's transaction is open.
 */
function patchSqlite(db, adapter, isBusy) {
  const [exec, prepare] = [db.exec.bind(db), db.prepare.bind(db)];
  /** @type {(sql: string, run: () => unknown) => unknown} */
  function guarded(sql, run) {
    const transaction = RouteTransaction.current(adapter);
    if (!transaction && isBusy() && !/^\s*SELECT\b/i.test(sql)) throw new Error("the database is locked by a webhook");
    if (!transaction) return run();
    return transaction.run((text) => (text ? exec(text) : run()), sql, { client: db });
  }
  db.exec = (/** @type {string} */ sql) => guarded(sql, () => exec(sql));
  db.prepare = (/** @type {string} */ sql, /** @type {unknown[]} */ ...options) => {
    let statement;
    try {
      statement = prepare(sql, ...options);
    } catch (error) {
      RouteTransaction.current(adapter)?.record(error);
      throw error;
    }
    for (const name of ["run", "get", "all", "iterate"].filter((name) => name in statement)) {
      const original = statement[name].bind(statement);
      statement[name] = (/** @type {unknown[]} */ ...args) => guarded(sql, () => original(...args));
    }
    return statement;
  };
}
