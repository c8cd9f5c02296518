// The adapters for bare database drivers, and the thin objects through which the work reaches their connections.
/** @import { Adapter, Guard, Session } from "./protocol.mjs" */

/**
 * An object with some of a connection's asynchronous methods. It lacks those that would release the connection.
 * @param {any} connection
 * @param {Guard} guard
 * @param {string[]} names
 * @returns {Record<string, (...args: unknown[]) => Promise<unknown>>}
 */
export function guardedMethods(connection, guard, names) {
  return Object.fromEntries(names.map((name) => [name, (/** @type {unknown[]} */ ...args) => guard.send(() => connection[name](...args))]));
}

/**
 * A view of a synchronous SQLite connection, or of one of its statements, whose calls pass through the guard.
 * @param {object} connection
 * @param {Guard} guard
 * @param {any} target
 * @returns {any}
 */
export function guardedSqlite(connection, guard, target = connection) {
  const view = new Proxy(Object.create(Object.getPrototypeOf(target)), {
    get(_, name) {
      if (typeof target[name] !== "function" || name === "constructor") return target[name];
      return (/** @type {unknown[]} */ ...args) => {
        const result = guard.run(() => target[name](...args), connection);
        if (result === target) return view;
        return name === "prepare" ? guardedSqlite(connection, guard, result) : result;
      };
    },
  });
  return view;
}

/**
 * Runs a transaction on a connection from a pool.
 * @param {{ query(sql: string): Promise<unknown> }} connection
 * @param {() => unknown} begin
 * @param {() => unknown} run
 * @param {(broken: boolean) => void} release
 */
async function pooledTransaction(connection, begin, run, release) {
  let broken = false;
  try {
    await begin();
    await run();
    await connection.query("COMMIT");
  } catch (error) {
    await connection.query("ROLLBACK").catch(() => (broken = true));
    throw error;
  } finally {
    release(broken);
  }
}

/**
 * @param {any} results What pg returns for one statement, or for several.
 * @returns {object[]}
 */
const rowsOf = (results) => [results].flat().flatMap((result) => result.rows);

/**
 * @param {any} pool A Pool of pg.
 * @param {(client: any, guard: Guard) => unknown} expose Returns what the work gets.
 * @returns {Adapter}
 */
export function pgAdapter(pool, expose = (client, guard) => guardedMethods(client, guard, ["query"])) {
  /** @type {Adapter["transaction"]} */
  async function transaction(run, guard) {
    const client = await pool.connect();
    const log = (/** @type {Error} */ error) => console.error(error);
    client.on("error", log); // without a listener, a lost connection would end the process
    let prefix = ""; // BEGIN shares a round trip with the protocol's first statement, which precedes the work
    /** @param {string} sql */
    async function select(sql) {
      const results = client.query(prefix + sql);
      prefix = "";
      return rowsOf(await results);
    }
    const session = { tx: expose(client, guard), execute: select, select, takesScripts: true };
    await pooledTransaction(client, () => (prefix = "BEGIN; "), () => run(session), (broken) => client.off("error", log).release(broken));
  }
  // After an error the pool discards the connection, so the transaction cannot stay open.
  const read = async (/** @type {string} */ sql) => rowsOf(await pool.query(`BEGIN; ${sql}; COMMIT`));
  return { db: pool, dialect: "postgres", transaction, read };
}

/**
 * @param {any} pool A pool of mysql2/promise.
 * @param {(connection: any, guard: Guard) => unknown} expose Returns what the work gets.
 * @param {(select: (sql: string) => Promise<any[]>) => unknown} [prepare] Runs before the transaction begins.
 * @returns {Adapter}
 */
export function mysqlAdapter(pool, expose = (connection, guard) => guardedMethods(connection, guard, ["query", "execute"]), prepare = undefined) {
  /** @type {Adapter["transaction"]} */
  async function transaction(run, guard) {
    const connection = await pool.getConnection();
    const select = async (/** @type {string} */ sql) => (await connection.query({ sql, nestTables: false }))[0];
    /** @type {Session} */
    const session = { tx: expose(connection, guard), execute: async (sql) => (await select(sql)).affectedRows, select };
    const begin = async () => (await prepare?.(select), connection.query("BEGIN"));
    await pooledTransaction(connection, begin, () => run(session), (broken) => (broken ? connection.destroy() : connection.release()));
  }
  return { db: pool, dialect: "mysql", transaction };
}

/**
 * All requests share this connection. The transaction is synchronous, so that none of them can run a statement in it.
 * @param {any} db A database of better-sqlite3, node:sqlite or libsql.
 * @returns {Adapter}
 */
export function sqliteAdapter(db) {
  /** @type {Adapter["transaction"]} */
  function transaction(run, guard) {
    refuseOpenTransaction(db.inTransaction ?? db.isTransaction);
    db.exec("BEGIN IMMEDIATE");
    try {
      run({ tx: guardedSqlite(db, guard), execute: (sql) => db.exec(sql), select: (sql) => db.prepare(sql).all() });
      db.exec("COMMIT");
    } catch (error) {
      if (db.inTransaction ?? db.isTransaction ?? true) db.exec("ROLLBACK");
      throw error;
    }
  }
  return { db, dialect: "sqlite", synchronous: true, transaction };
}

export const LIBSQL_METHODS = ["execute", "batch", "executeMultiple"];

/**
 * @param {any} client A client of the package `@libsql/client`, which gives each transaction its own connection.
 * @returns {Adapter}
 */
export function libsqlClientAdapter(client) {
  /** @type {Adapter["transaction"]} */
  async function transaction(run, guard) {
    const open = await client.transaction("write");
    const select = async (/** @type {string} */ sql) => (await open.execute(sql)).rows;
    try {
      await run({ tx: guardedMethods(open, guard, LIBSQL_METHODS), execute: select, select });
      await open.commit();
    } finally {
      open.close();
    }
  }
  return { db: client, dialect: "sqlite", transaction };
}

/**
 * postgres.js fails a transaction in which a statement has failed, so it needs no guard.
 * @param {any} sql
 * @returns {Adapter}
 */
export function postgresJsAdapter(sql) {
  /** @type {Adapter["transaction"]} */
  const transaction = (run) =>
    sql.begin((/** @type {any} */ tx) => run({ tx, execute: (text) => tx.unsafe(text), select: (text) => tx.unsafe(text) }));
  return { db: sql, dialect: "postgres", transaction };
}

/**
 * The commit of a nested transaction is not final, so its mark must not be confirmed.
 * @param {unknown} isOpen
 */
export function refuseOpenTransaction(isOpen) {
  if (isOpen) throw new Error("hookonce: a transaction is already open; pass the database itself, outside any transaction");
}
