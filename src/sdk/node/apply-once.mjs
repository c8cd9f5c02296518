// Applies each webhook that hookonce forwards exactly once. Load webhook_marks.sql, and wrap your route:
//
//   const once = applyOnce(postgres(pool)); // or mysql(pool), or sqlite(db)
//   app.post("/stripe", express.raw({ type: "*/*" }), once(route));
//
// The request's Hookonce-Key is inserted as a "mark" in the same transaction as the route's changes. A retry finds
// the mark and skips the route. The Hookonce-Applied response header tells hookonce that the mark is committed.
//
// The route keeps using your pool. The adapters at the end of this file change the pool so that the queries of a
// wrapped route go to its transaction. You can delete the adapters that you do not use.
import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate } from "node:timers/promises";

/** A route that has not finished by then is rolled back, so that it cannot hold its locks forever. */
const TIME_LIMIT_MS = 120_000;

/**
 * @typedef {object} Session A connection on which a transaction has begun.
 * @property {(key: string) => Promise<boolean>} insertMark Whether the key is new; waits for a concurrent insert.
 * @property {(key: string) => Promise<boolean>} hasMark
 * @property {(commit: boolean) => Promise<unknown>} end
 * @property {(broken: boolean) => void} release
 * @property {unknown} connection
 */

/** @type {AsyncLocalStorage<Transaction>} */
const context = new AsyncLocalStorage();

/** @param {() => Promise<Session>} begin The result of postgres(), mysql() or sqlite(). */
export function applyOnce(begin) {
  return (route) => (request, response, ...rest) => {
    const key = request.headers["hookonce-key"];
    if (key === undefined) return route(request, response, ...rest);
    if (!/^[0-9a-f]{64}$/.test(key)) return response.writeHead(400).end("Hookonce-Key must be 64 lowercase hex digits");

    const held = holdBack(response);
    return withMark(begin, key, (transaction) => runRoute(transaction, held, route, request, response, ...rest))
      .then((applied) => {
        if (applied) response.setHeader("Hookonce-Applied", key);
        held.send();
      })
      .catch((error) => {
        held.discard();
        if (typeof rest[0] === "function") return rest[0](error); // Express's next
        console.error(error);
        response.writeHead(500).end();
      });
  };
}

/** Returns true if the mark is committed, and false if the route has responded with an error status. */
async function withMark(begin, key, run) {
  const session = await begin();
  const transaction = new Transaction(begin, session.connection);
  let broken = false;
  let ended;
  try {
    const succeeded = !(await session.insertMark(key)) || (await run(transaction));
    await transaction.close(succeeded);
    transaction.ending = new Promise((resolve) => (ended = resolve));
    await session.end(succeeded);
    // PostgreSQL turns the COMMIT of a failed transaction into a rollback, so read the mark back.
    if (succeeded && !(await session.hasMark(key))) throw new Error("the mark was not committed");
    return (transaction.committed = succeeded);
  } catch (error) {
    await transaction.close(false);
    await session.end(false).catch(() => (broken = true));
    throw error;
  } finally {
    session.release(broken);
    transaction.ending = undefined;
    ended?.();
  }
}

/** Waits for the response and for the route's promise, since a route may respond first. Returns whether it was 2xx. */
function runRoute(transaction, held, route, request, response, ...rest) {
  let timer;
  return new Promise((resolve, reject) => {
    timer = setTimeout(reject, TIME_LIMIT_MS, new Error("the route did not finish in time"));
    const [next] = rest;
    if (typeof next === "function") rest[0] = (error) => (error && error !== "route" ? reject(error) : next(error));
    // The route's listeners, as in request.on("end"), belong to the transaction too.
    const emit = request.emit.bind(request);
    request.emit = (...args) => context.run(transaction, emit, ...args);
    const returned = context.run(transaction, route, request, response, ...rest);
    Promise.all([held.status, returned]).then(([status]) => resolve(status >= 200 && status < 300), reject);
  }).finally(() => clearTimeout(timer));
}

/** Records what the route sends, until send() or discard(). The promise `status` resolves when it ends the response. */
function holdBack(response) {
  const { writeHead, flushHeaders, write, end } = response;
  const originals = { writeHead, flushHeaders, write, end };
  const headers = response.getHeaders();
  const calls = [];
  let code, ended;
  const status = new Promise((resolve) => (ended = resolve));
  // A route may wait for these events, as pipeline() does, so its listeners cannot wait for the commit.
  const earlier = { finish: response.rawListeners("finish"), close: response.rawListeners("close") };
  function notifyRoute() {
    for (const [event, others] of Object.entries(earlier)) {
      for (const listener of response.rawListeners(event).filter((listener) => !others.includes(listener))) {
        response.off(event, listener);
        listener.call(response);
      }
    }
  }
  for (const name of Object.keys(originals)) {
    response[name] = (...args) => {
      code ??= name === "writeHead" ? args[0] : response.statusCode;
      if (typeof args.at(-1) === "function") process.nextTick(args.pop());
      if (calls.at(-1)?.name !== "end") calls.push({ name, args });
      if (name === "end") (ended(code), process.nextTick(notifyRoute));
      return name === "write" || response;
    };
  }
  Object.defineProperty(response, "headersSent", { get: () => calls.length > 0, configurable: true });
  Object.defineProperty(response, "writableEnded", { get: () => calls.at(-1)?.name === "end", configurable: true });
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
      if (calls.length === 0) response.end(); // a duplicate, for which the route did not run
    },
    discard() {
      restore(500);
      for (const name of response.getHeaderNames()) if (!(name in headers)) response.removeHeader(name);
    },
  };
}

/** The rules for the statements of one wrapped route. */
class Transaction {
  committed = false;
  ending; // a promise, while the commit is under way
  #error; // once it is set, the route can run no further statement
  #nested; // the route's own transaction: the client that began it, and whether another has run a statement since
  #queue = Promise.resolve();

  constructor(database, connection) {
    Object.assign(this, { database, connection });
  }

  /** The transaction of the calling route. Work that a route leaves running after the commit uses the pool again. */
  static current(database) {
    const transaction = context.getStore();
    return transaction?.database === database && !transaction.committed ? transaction : undefined;
  }

  /** Returns the statement to run. A transaction of the route's own becomes a savepoint in ours. */
  translate(sql, client) {
    if (this.#error) throw this.#error;
    const [, verb, options] = /^\s*(BEGIN|START TRANSACTION|COMMIT|END|ROLLBACK)\b(.*)/is.exec(sql) ?? [];
    if (this.#nested) this.#checkSharing(verb, client);
    if (!verb || /^\s+((WORK|TRANSACTION)\s+)?TO\b/i.test(options)) return sql;
    const begins = /^(BEGIN|START)/i.test(verb);
    const wasNested = this.#nested;
    this.#nested = begins ? { client, shared: false } : undefined;
    if ((begins && wasNested) || !/^(\s|;|WORK|TRANSACTION|DEFERRED|IMMEDIATE|EXCLUSIVE)*$/i.test(options)) {
      throw new Error(`a wrapped route cannot run this statement here: ${sql}`);
    }
    if (begins) return "SAVEPOINT route";
    if (!wasNested) return "SELECT 1";
    return /^ROLLBACK/i.test(verb) ? "ROLLBACK TO SAVEPOINT route" : "RELEASE SAVEPOINT route";
  }

  /** The pool and its borrowed clients share one connection, so one client's rollback would undo the others' work. */
  #checkSharing(verb, client) {
    if (client !== this.#nested.client) {
      if (verb) throw new Error("a wrapped route cannot run two transactions at once");
      this.#nested.shared = true;
    } else if (this.#nested.shared && /^ROLLBACK/i.test(verb ?? "")) {
      throw new Error("this ROLLBACK would also undo a query that the route sent through the pool or another client");
    }
  }

  /**
   * MySQL and SQLite continue after a failed statement, so a route that catches the error would commit the mark
   * without the effect. A route may catch a duplicate key: that row exists.
   */
  fail(error) {
    const duplicate = ["23505", "ER_DUP_ENTRY", "SQLITE_CONSTRAINT_PRIMARYKEY", "SQLITE_CONSTRAINT_UNIQUE", 1555, 2067];
    if (!duplicate.includes(error.errcode ?? error.code)) this.#error ??= error;
    throw error;
  }

  /** Sends one statement at a time, because MySQL would run those behind a deadlock in autocommit. */
  query(client, method, statement, ...args) {
    const sql = statement.text ?? statement.sql ?? statement;
    const result = this.#queue
      .then(() => {
        const translated = this.translate(sql, client);
        return translated === sql ? this.connection[method](statement, ...args) : this.connection.query(translated);
      })
      .catch((error) => this.fail(error));
    this.#queue = result.catch(() => {});
    return result.then(); // a promise of its own, so that Node still reports an unhandled error
  }

  /** Refuses further statements. Before a commit, waits for those that were not awaited, and throws if any failed. */
  async close(commit) {
    for (let last; commit && last !== this.#queue; ) {
      await (last = this.#queue);
      await setImmediate(); // the route may send its next statement now
    }
    const error = this.#error ?? (this.#nested && new Error("the route has left its transaction open"));
    this.#error ??= new Error("the webhook's transaction has ended");
    if (commit && error) throw error;
  }
}

/** Replaces methods of a pool for wrapped routes only. A replacement gets the transaction, then the arguments. */
function redirect(pool, database, replacements) {
  for (const [name, replacement] of Object.entries(replacements)) {
    const original = pool[name].bind(pool);
    pool[name] = (...args) => {
      const transaction = Transaction.current(database);
      if (transaction?.ending) return transaction.ending.then(() => pool[name](...args));
      return transaction ? replacement(transaction, ...args) : original(...args);
    };
  }
}

/** What a route gets when it asks the pool for a connection: that of its transaction, which it cannot close. */
function borrowed(transaction, methods) {
  const ignore = () => {};
  return { __proto__: transaction.connection, release: ignore, end: ignore, destroy: ignore, ...methods };
}

/** The adapter for a Pool of the package pg. */
export function postgres(pool) {
  async function begin() {
    const connection = await pool.connect();
    connection.on("error", console.error); // without a listener, a lost connection would end the process
    const release = (broken) => connection.off("error", console.error).release(broken);
    await connection.query("BEGIN").catch((error) => (release(true), Promise.reject(error)));
    const matches = async (sql, key) => (await connection.query(sql, [key])).rowCount > 0;
    return {
      connection,
      insertMark: (key) => matches("INSERT INTO webhook_marks (id) VALUES ($1) ON CONFLICT DO NOTHING", key),
      hasMark: (key) => matches("SELECT 1 FROM webhook_marks WHERE id = $1", key),
      end: (commit) => connection.query(commit ? "COMMIT" : "ROLLBACK"),
      release,
    };
  }
  function query(transaction, client, ...args) {
    const callback = typeof args.at(-1) === "function" && args.pop();
    const result = transaction.query(client, "query", ...args);
    return callback ? void result.then((value) => callback(null, value), callback) : result;
  }
  function connect(transaction, callback) {
    const client = borrowed(transaction, { query: (...args) => query(transaction, client, ...args) });
    return callback ? process.nextTick(callback, null, client, client.release) : Promise.resolve(client);
  }
  redirect(pool, begin, { query: (transaction, ...args) => query(transaction, pool, ...args), connect });
  return begin;
}

/** The adapter for a pool of the package mysql2/promise. */
export function mysql(pool) {
  async function begin() {
    const connection = await pool.getConnection();
    const release = (broken) => (broken ? connection.destroy() : connection.release());
    await connection.query("BEGIN").catch((error) => (release(true), Promise.reject(error)));
    const query = async (sql, ...values) => (await connection.query(sql, values))[0];
    return {
      connection,
      async insertMark(key) {
        // MyISAM ignores a rollback, so the mark of a failed route would remain.
        const unsafe = await query(`SELECT 1 FROM information_schema.tables
          WHERE table_schema = DATABASE() AND table_name = 'webhook_marks' AND engine <> 'InnoDB'`);
        if (unsafe.length > 0) throw new Error("webhook_marks and the tables that the route writes must use InnoDB");
        return (await query("INSERT IGNORE INTO webhook_marks (id) VALUES (?)", key)).affectedRows > 0;
      },
      hasMark: async (key) => (await query("SELECT 1 FROM webhook_marks WHERE id = ?", key)).length > 0,
      end: (commit) => query(commit ? "COMMIT" : "ROLLBACK"),
      release,
    };
  }
  const query = (transaction, ...args) => transaction.query(pool, "query", ...args);
  const execute = (transaction, ...args) => transaction.query(pool, "execute", ...args);
  async function getConnection(transaction) {
    const client = borrowed(transaction, {
      query: (...args) => transaction.query(client, "query", ...args),
      execute: (...args) => transaction.query(client, "execute", ...args),
      beginTransaction: () => client.query("BEGIN"),
      commit: () => client.query("COMMIT"),
      rollback: () => client.query("ROLLBACK"),
    });
    return client;
  }
  redirect(pool, begin, { query, execute, getConnection, releaseConnection() {} });
  return begin;
}

/**
 * The adapter for a database of node:sqlite, better-sqlite3 or libsql. Call it before you prepare any statement.
 * All requests share this one connection. Wrapped routes therefore take turns, and while one of them awaits something,
 * a write by another request throws an error: it would otherwise be rolled back with the route's.
 */
export function sqlite(db) {
  const [exec, prepare] = [db.exec.bind(db), db.prepare.bind(db)];
  let turn = Promise.resolve();
  let busy = false;

  async function begin() {
    let finish;
    const previous = turn;
    turn = new Promise((resolve) => (finish = resolve));
    await previous;
    try {
      exec("BEGIN IMMEDIATE");
    } catch (error) {
      finish();
      throw error;
    }
    busy = true;
    return {
      insertMark: async (key) => prepare("INSERT OR IGNORE INTO webhook_marks (id) VALUES (?)").run(key).changes > 0,
      hasMark: async (key) => prepare("SELECT 1 FROM webhook_marks WHERE id = ?").all(key).length > 0,
      end: async (commit) => exec(commit ? "COMMIT" : "ROLLBACK"),
      release: () => ((busy = false), finish()),
    };
  }
  function guarded(sql, run) {
    const transaction = Transaction.current(begin);
    if (!transaction && busy && !/^\s*SELECT\b/i.test(sql)) throw new Error("the database is locked by a webhook");
    if (!transaction) return run();
    try {
      const translated = transaction.translate(sql);
      if ((db.inTransaction ?? db.isTransaction) === false) throw new Error("SQLite has rolled the transaction back");
      return translated === sql ? run() : exec(translated);
    } catch (error) {
      transaction.fail(error);
    }
  }
  db.exec = (sql) => guarded(sql, () => exec(sql));
  db.prepare = (sql, ...options) => {
    let statement;
    try {
      statement = prepare(sql, ...options);
    } catch (error) {
      Transaction.current(begin)?.fail(error);
      throw error;
    }
    for (const name of ["run", "get", "all", "iterate"].filter((name) => name in statement)) {
      const original = statement[name].bind(statement);
      statement[name] = (...args) => guarded(sql, () => original(...args));
    }
    return statement;
  };
  return begin;
}
