// The adapters for ORMs and query builders. Each uses the library's own transaction, and imports nothing from it.
import { LIBSQL_METHODS, guardedMethods, guardedPostgresJs, guardedSqlite, refuseOpenTransaction, requireMembers, textOf } from "./drivers.mjs";
import { hasCode, withParents } from "./guard.mjs";
import { TIME_LIMIT_MS } from "./slots.mjs";
/** @import { Block, Guard } from "./guard.mjs" */
/** @import { Adapter, Session } from "./protocol.mjs" */

/**
 * @param {unknown} name What a library calls its database.
 * @returns {Adapter["dialect"]}
 */
function dialectOf(name) {
  if (/postgres|^Pg/i.test(String(name))) return "postgres";
  if (/mysql|mariadb/i.test(String(name))) return "mysql";
  if (/sqlite/i.test(String(name))) return "sqlite";
  throw new TypeError(`hookonce: once() supports PostgreSQL, MySQL, MariaDB and SQLite, but not ${name}`);
}

/**
 * The session of a library that returns its driver's results as they are.
 * @param {unknown} tx
 * @param {Adapter["dialect"]} dialect
 * @param {(sql: string) => PromiseLike<any>} query
 * @returns {Session}
 */
function driverSession(tx, dialect, query) {
  /** @param {string} sql */
  async function select(sql) {
    const result = await query(sql);
    return result.rows ?? (dialect === "mysql" ? result[0] : result);
  }
  return { tx, select, execute: async (sql) => (await select(sql))?.affectedRows };
}

/**
 * Prisma prepares every statement by default, and MySQL, unlike MariaDB, cannot prepare SAVEPOINT.
 * @param {unknown} cause
 */
function explainPrisma(cause) {
  if (!hasCode(cause, [1295])) throw cause;
  throw new Error("hookonce: on MySQL, create Prisma's adapter as new PrismaMariaDb(settings, { useTextProtocol: true })", { cause });
}

/**
 * A view of a Prisma transaction whose nested transactions pass through the guard.
 * @param {any} tx
 * @param {Guard} guard
 * @returns {any}
 */
function prismaView(tx, guard) {
  /** @type {(work: any, options?: object) => unknown} */
  function $transaction(work, options) {
    // Prisma would run a list of operations in a transaction of its own.
    async function inOrder() {
      const results = [];
      for (const operation of work) results.push(await operation);
      return results;
    }
    return guard.nest((body) => tx.$transaction(body, options), Array.isArray(work) ? inOrder : work, (inner) => prismaView(inner, guard));
  }
  return new Proxy(tx, { get: (_, name, view) => (name === "$transaction" && tx.$transaction ? $transaction : Reflect.get(tx, name, view)) });
}

/**
 * @param {any} db A PrismaClient.
 * @returns {Adapter}
 */
export function prismaAdapter(db) {
  refuseOpenTransaction(typeof db.$extends !== "function");
  requireMembers("Prisma", db, "_activeProvider", "_engineConfig");
  /** @type {Adapter["transaction"]} */
  function transaction(run, guard, readCommitted) {
    /** @type {string | undefined} The protocol's latest statement. */
    let own;
    /** @type {Session} */
    let session;
    /** @param {{ model?: string, args: any, query(args: unknown): Promise<unknown> }} operation */
    async function $allOperations({ model, args, query }) {
      const sql = model ? "" : textOf(Array.isArray(args) ? args[0] : args);
      if (sql === own) return query(args);
      // P2025 says that a record was not found. No statement has failed.
      const notFound = (/** @type {any} */ error) => (error?.code === "P2025" ? { error } : Promise.reject(error));
      /** @type {(replacement?: string) => Promise<any>} */
      const start = async (replacement) => ({ value: await (replacement ? session.execute(replacement) : query(args)) });
      const { value, error } = await guard.send((replacement) => start(replacement).catch(notFound), sql);
      if (error) throw error;
      return value;
    }
    /** @param {any} tx */
    async function start(tx) {
      const execute = (/** @type {string} */ sql) => tx.$executeRawUnsafe((own = sql)).catch(explainPrisma);
      await run((session = { tx: prismaView(tx, guard), execute, select: (sql) => tx.$queryRawUnsafe((own = sql)) }));
    }
    // Prisma's default limits, of 2 and 5 seconds, would fail work that succeeds without a transaction.
    const options = { maxWait: TIME_LIMIT_MS, timeout: TIME_LIMIT_MS, ...(readCommitted && { isolationLevel: "ReadCommitted" }) };
    return db.$extends({ query: { $allOperations } }).$transaction(start, options);
  }
  const dialect = dialectOf(db._activeProvider);
  const driver = db._engineConfig.adapter;
  const shared = dialect === "sqlite" && driver?.adapterName !== undefined && driver.adapterName !== "@prisma/adapter-libsql";
  return { pool: driver?.externalPool ?? driver ?? db._engineConfig, dialect, transaction, shared, level: db._engineConfig.transactionOptions?.isolationLevel };
}

/**
 * @param {any} db
 * @returns {string | undefined} The class of a Drizzle database's dialect, by a name that survives minification.
 */
export const drizzleDialect = (db) => db.dialect?.constructor?.[Symbol.for("drizzle:entityKind")];

/**
 * The members of a Drizzle session that lead to its connection, guarded. Undefined for other drivers.
 * @type {Record<string, ((session: any, guard: Guard) => object) | undefined>}
 */
const DRIZZLE_CONNECTIONS = {
  NodePgSession: ({ client }, guard) => ({ client: guardedMethods(client, guard, ["query"]) }),
  PostgresJsSession: ({ client }, guard) => ({ client: guardedPostgresJs(client, guard) }),
  MySql2Session: ({ client }, guard) => ({ client: { __proto__: client, ...guardedMethods(client, guard, ["query", "execute"]) } }),
  BetterSQLiteSession: ({ client }, guard) => ({ client: guardedSqlite(client, guard) }),
  LibSQLSession: ({ tx }, guard) => ({ tx: guardedMethods(tx, guard, LIBSQL_METHODS) }),
};

/**
 * A view of a Drizzle transaction whose session has the given members. The transaction itself does not change.
 * @param {any} tx
 * @param {object} members
 */
function drizzleView(tx, members) {
  requireMembers("Drizzle", tx.session, ...Object.keys(members));
  const session = { __proto__: tx.session, ...members };
  const query = Object.entries(tx.query ?? {}).map(([table, builder]) => [table, { __proto__: builder, session }]);
  return { __proto__: tx, session, query: Object.fromEntries(query) };
}

/**
 * A view of a Drizzle transaction whose nested transactions pass through the guard.
 * @param {any} tx
 * @param {Guard} guard
 * @returns {object}
 */
function drizzleNesting(tx, guard) {
  requireMembers("Drizzle", tx, "nestedIndex");
  // Drizzle names a savepoint after the handle's depth, which is not unique if an outer handle is used inside it.
  const transaction = (/** @type {(tx: unknown) => unknown} */ work) =>
    guard.nest((body, nestedIndex) => tx.transaction.call({ __proto__: tx, nestedIndex }, body), work, (inner) => drizzleNesting(inner, guard));
  return { __proto__: tx, transaction };
}

/**
 * @param {any} db A Drizzle database.
 * @returns {Adapter}
 */
export function drizzleAdapter(db) {
  refuseOpenTransaction(typeof db.rollback === "function");
  const dialect = dialectOf(drizzleDialect(db));
  const synchronous = drizzleDialect(db) === "SQLiteSyncDialect";
  const driver = db.session?.constructor?.[Symbol.for("drizzle:entityKind")];
  const connection = DRIZZLE_CONNECTIONS[driver];
  const onPostgresJs = driver === "PostgresJsSession"; // whose own savepoints Drizzle uses
  const client = db.session?.client;
  /** @type {Adapter["transaction"]} */
  function transaction(run, guard, readCommitted) {
    /** @param {any} tx */
    function start(tx) {
      const guarded = connection ? drizzleView(tx, connection(tx.session, guard)) : tx;
      const view = synchronous || onPostgresJs ? guarded : drizzleNesting(guarded, guard);
      if (dialect !== "sqlite") return run(driverSession(view, dialect, (sql) => tx.execute(sql)));
      return run({ tx: view, execute: (sql) => tx.run(sql), select: (sql) => tx.all(sql) });
    }
    if (synchronous) refuseOpenTransaction(client?.inTransaction);
    if (synchronous) return db.transaction(start, { behavior: "immediate" });
    return db.transaction(async (/** @type {any} */ tx) => start(tx), readCommitted ? { isolationLevel: "read committed" } : undefined);
  }
  // A Client of pg, or a connection of mysql2, in place of a pool.
  const shared = client?.connectionParameters !== undefined || typeof client?.beginTransaction === "function";
  const pool = (dialect === "mysql" && client?.pool) || (client ?? db);
  return { pool, dialect, synchronous, shared, errorsUnseen: !connection || onPostgresJs, transaction };
}

/** @param {string} sql */
const kyselyQuery = (sql) => ({ sql, parameters: [], query: { kind: "RawNode", sqlFragments: [sql], parameters: [] }, queryId: { queryId: "hookonce" } });

/**
 * A second Transaction of Kysely on the connection of the first, whose statements pass through the guard.
 * @param {any} tx
 * @param {Guard} guard
 */
async function guardedKysely(tx, guard) {
  const connection = await tx.getExecutor().provideConnection(async (/** @type {unknown} */ connection) => connection);
  /** @type {Record<string | symbol, (query: any, ...rest: unknown[]) => unknown>} */
  const methods = {
    executeQuery: (query, ...rest) => guard.send((text) => connection.executeQuery(text ? kyselyQuery(text) : query, ...rest), query.sql),
    async *streamQuery(query, ...rest) {
      await guard.send(() => {});
      for await (const chunk of connection.streamQuery(query, ...rest)) {
        yield chunk;
        guard.check();
      }
    },
  };
  const view = new Proxy(connection, { get: (_, name) => methods[name] ?? connection[name]?.bind?.(connection) });
  const executor = tx.getExecutor().withConnectionProvider({ provideConnection: async (/** @type {Function} */ consumer) => consumer(view) });
  return new tx.constructor({ executor, config: {}, driver: {}, dialect: { createIntrospector: () => tx.introspection } });
}

/**
 * @param {any} db A Kysely instance.
 * @returns {Adapter}
 */
export function kyselyAdapter(db) {
  refuseOpenTransaction(db.isTransaction);
  // Kysely does not name its dialect, but each one writes identifiers and parameters in its own way.
  const sample = db.withoutPlugins().deleteFrom("t").where("c", "=", 0).compile().sql.split(" where ")[1];
  const dialect = dialectOf({ '"c" = $1': "postgres", "`c` = ?": "mysql", '"c" = ?': "sqlite" }[String(sample)] ?? "this dialect of Kysely");
  /** @type {Adapter["transaction"]} */
  const transaction = (run, guard, readCommitted) =>
    (readCommitted ? db.transaction().setIsolationLevel("read committed") : db.transaction()).execute(async (/** @type {any} */ tx) => {
      const query = (/** @type {string} */ sql) => tx.withoutPlugins().executeQuery(kyselyQuery(sql));
      await run({ tx: await guardedKysely(tx, guard), execute: async (sql) => (await query(sql)).numAffectedRows, select: async (sql) => (await query(sql)).rows });
    });
  // The instances that withSchema() and withPlugin() derive share this object.
  return { pool: db.getExecutor().adapter, dialect, errorsUnseen: true, transaction };
}

/**
 * Makes the statements and nested transactions of a Knex transaction pass through the guard.
 * @param {any} tx
 * @param {Guard} guard
 * @param {(sql: string) => boolean} isOwn Whether a statement is the protocol's.
 * @param {Block} [block]
 */
function guardKnex(tx, guard, isOwn, block) {
  const { client, context, rollback } = tx;
  const [query, stream, transaction] = [client.query.bind(client), client.stream.bind(client), context.transaction.bind(context)];
  client.query = (/** @type {unknown} */ connection, /** @type {any} */ statement) => {
    // The statements with which Knex itself ends a transaction are plain strings.
    if (typeof statement === "string" || isOwn(statement.sql)) return query(connection, statement);
    return guard.send((sql) => query(connection, sql ? { ...statement, sql } : statement), statement.sql, { block });
  };
  client.stream = (/** @type {unknown[]} */ ...args) => guard.send(() => {}, "", { block }).then(() => stream(...args));
  context.transaction = (/** @type {any} */ work, /** @type {unknown} */ options) => {
    /** A callback that returns no promise ends its transaction itself. @param {any} inner */
    function untilEnded(inner) {
      const result = work(inner);
      return typeof result?.then === "function" ? result : inner.executionPromise;
    }
    const callback = typeof work === "function" ? untilEnded : undefined;
    return guard.nest((body) => transaction(body, callback ? options : (options ?? work)), callback, (inner, own) => guardKnex(inner, guard, isOwn, own), block);
  };
  if (block) tx.rollback = (/** @type {unknown} */ error) => guard.undo(block, () => rollback(error));
  else Object.assign(tx, { commit: async () => {}, rollback: async () => guard.refuseToEnd() });
  return tx;
}

/**
 * @param {any} db A Knex instance.
 * @returns {Adapter}
 */
export function knexAdapter(db) {
  refuseOpenTransaction(db.isTransaction);
  const dialect = dialectOf(db.client.dialect);
  /** @type {Adapter["transaction"]} */
  const transaction = (run, guard, readCommitted) =>
    db.transaction((/** @type {any} */ tx) => {
      const { commit, rollback } = tx;
      /** @type {string} The protocol's latest statement. */
      let own;
      const session = driverSession(guardKnex(tx, guard, (sql) => sql === own), dialect, (sql) => tx.raw((own = sql)));
      // If this returned the promise, Knex would end the transaction with the methods that the work has.
      (async () => run(session))().then(commit, rollback);
    }, readCommitted ? { isolationLevel: "read committed" } : undefined);
  return { pool: db.client.pool ?? db, dialect, transaction };
}

/**
 * @typedef {object} SequelizeScope
 * @property {Guard} guard
 * @property {{ block: Block | undefined, run(): unknown }[]} callbacks For after the commit.
 * @property {Block} [block]
 */

/** @type {WeakMap<object, SequelizeScope>} The transactions of attempts, and those nested in them. */
const sequelizeScopes = new WeakMap();
/** @type {WeakSet<object>} */
const hookedSequelizes = new WeakSet();

/**
 * @param {any} tx
 * @param {SequelizeScope} scope
 */
function guardSequelize(tx, scope) {
  const { guard, callbacks, block } = scope;
  const rollback = tx.rollback.bind(tx);
  sequelizeScopes.set(tx, scope);
  // Sequelize would run a nested transaction's callbacks before the real commit, and none after one that has failed.
  tx.afterCommit = (/** @type {Function} */ callback) => {
    if (typeof callback !== "function") throw new TypeError("afterCommit() needs a function");
    callbacks.push({ block, run: () => callback.call(tx, tx) });
    guard.defersWork = true;
  };
  if (block) tx.rollback = () => (tx.finished ? rollback() : guard.undo(block, rollback));
  else Object.assign(tx, { commit: async () => {}, rollback: async () => guard.refuseToEnd() });
  return tx;
}

/**
 * Sequelize's statements and nested transactions start at the instance. This sends those of an attempt to its guard.
 * @param {any} db
 */
function hookSequelize(db) {
  if (hookedSequelizes.has(db)) return;
  hookedSequelizes.add(db);
  db.addHook("beforeQuery", (/** @type {any} */ options, /** @type {any} */ query) => {
    const scope = sequelizeScopes.get(options.transaction);
    if (!scope) return;
    const run = query.run.bind(query);
    query.options = { ...query.options, transaction: undefined }; // or a deadlock's rollback would wait for its own statement
    query.run = (/** @type {string} */ sql, /** @type {unknown} */ parameters) => {
      // Sequelize reuses the names of savepoints, so that after an inner one it would roll back too little.
      if (options.hookonceNested) sql = sql.replace(/^((ROLLBACK TO )?SAVEPOINT) .*/, `$1 hookonce_${options.hookonceNested}`);
      else if (options.hookonce || options.completesTransaction) return run(sql, parameters);
      return scope.guard.send((text) => (text ? run(text) : run(sql, parameters)), sql, scope);
    };
  });
  const transaction = db.transaction.bind(db);
  db.transaction = (/** @type {any} */ options, /** @type {any} */ work) => {
    const scope = sequelizeScopes.get(options?.transaction);
    if (!scope) return transaction(options, work);
    const expose = (/** @type {unknown} */ inner, /** @type {Block} */ block) => guardSequelize(inner, { ...scope, block });
    return scope.guard.nest((body, number) => transaction({ ...options, hookonceNested: number }, body), work, expose, scope.block);
  };
}

/**
 * @param {any} db A Sequelize instance.
 * @returns {Adapter}
 */
export function sequelizeAdapter(db) {
  const dialect = dialectOf(db.getDialect());
  hookSequelize(db);
  /** @type {Adapter["transaction"]} */
  async function transaction(run, guard, readCommitted) {
    /** @type {SequelizeScope["callbacks"]} */
    const callbacks = [];
    await db.transaction(readCommitted ? { isolationLevel: "READ COMMITTED" } : {}, async (/** @type {any} */ tx) => {
      const { commit, rollback } = tx;
      const own = { transaction: tx, hookonce: true };
      try {
        await run({
          tx: guardSequelize(tx, { guard, callbacks }),
          execute: (sql) => db.query(sql, { ...own, type: "BULKUPDATE" }), // this type returns the number of rows
          select: (sql) => db.query(sql, { ...own, type: "SELECT", raw: true }),
        });
      } finally {
        Object.assign(tx, { commit, rollback });
      }
    });
    for (const callback of callbacks) {
      try {
        if (!withParents(callback.block).some((block) => block.undone)) await callback.run();
      } catch (error) {
        guard.errorsAfterCommit.push(error);
      }
    }
  }
  const shared = dialect === "sqlite" && (db.options.storage ?? db.options.host ?? ":memory:") === ":memory:";
  const { pool } = db.connectionManager;
  return { pool: pool?.write ?? pool ?? db, dialect, shared, errorsUnseen: true, level: db.options.isolationLevel, transaction };
}

/**
 * An EntityManager on a view of TypeORM's QueryRunner. It also becomes the manager that subscribers get.
 * @param {any} db
 * @param {any} runner
 * @param {any} direct The runner without the guard.
 * @param {Guard} guard
 */
function guardedTypeorm(db, runner, direct, guard) {
  const isNested = () => runner.transactionDepth > 1;
  /** @type {Record<string | symbol, any>} */
  const members = {
    query: (/** @type {string} */ sql, /** @type {unknown[]} */ ...rest) => guard.send((text) => direct.query(text ?? sql, ...rest), sql),
    stream: (/** @type {unknown[]} */ ...args) => guard.send(() => direct.stream(...args)),
    commitTransaction: async () => (isNested() ? runner.commitTransaction.call(view) : undefined),
    rollbackTransaction: async () => (isNested() ? runner.rollbackTransaction.call(view) : guard.refuseToEnd()),
    // On SQLite, all attempts have the same runner, so one that has ended must not change its state.
    startTransaction: async (/** @type {unknown} */ isolation) => (guard.check(), runner.startTransaction.call(view, isolation)),
    release: async () => guard.refuseToEnd(),
  };
  const view = new Proxy(runner, { get: (_, name) => members[name] ?? runner[name] });
  const manager = (members.manager = db.createEntityManager(view));
  const transaction = manager.transaction.bind(manager);
  manager.transaction = (/** @type {any[]} */ ...args) => guard.nest((body) => transaction(...args.slice(0, -1), body), args.at(-1), (inner) => inner);
  return manager;
}

/**
 * Runs an attempt in the runner's open transaction.
 * @param {any} db
 * @param {any} runner
 * @param {Parameters<Adapter["transaction"]>} attempt
 */
async function runInTypeorm(db, runner, ...[run, guard]) {
  const { manager } = runner;
  // A subscriber that sends a statement from beforeQuery or afterQuery must not wait in the guard for the statement that it is about.
  const direct = { __proto__: runner, manager };
  Object.assign(direct, { broadcaster: new runner.broadcaster.constructor(direct) });
  const query = (/** @type {string} */ sql) => runner.query.call(direct, sql);
  await run({ tx: guardedTypeorm(db, runner, direct, guard), execute: async (sql) => (await query(sql))?.affectedRows, select: query });
  if (runner.transactionDepth > 1) throw guard.fail("the work has left a transaction of its own open");
  runner.manager = manager; // for the subscribers of the commit
}

/**
 * @param {any} db A DataSource of TypeORM.
 * @returns {Adapter}
 */
export function typeormAdapter(db) {
  const dialect = dialectOf(db.options.type);
  /** @type {Adapter["transaction"]} */
  async function transaction(run, guard, readCommitted) {
    const runner = db.createQueryRunner();
    requireMembers("TypeORM", runner, "transactionDepth", "broadcaster");
    refuseOpenTransaction(runner.isTransactionActive);
    if (dialect === "sqlite") requireMembers("TypeORM", db.driver, "databaseConnection");
    if (dialect === "sqlite") guard.sqlite = db.driver.databaseConnection;
    let committing = false;
    try {
      await runner.startTransaction(readCommitted ? "READ COMMITTED" : undefined);
      await runInTypeorm(db, runner, run, guard).finally(() => {
        guard.defersWork ||= db.subscribers.some((/** @type {any} */ subscriber) => subscriber.afterTransactionCommit);
      });
      committing = true;
      await runner.commitTransaction();
    } catch (error) {
      if (committing && !runner.isTransactionActive) return void guard.errorsAfterCommit.push(error);
      if (!runner.isTransactionActive) throw error;
      runner.transactionDepth = 1;
      // If SQLite has ended the transaction, TypeORM's ROLLBACK would fail, and it would never count the transaction as ended.
      if (guard.sqlite?.inTransaction === false) await runner.query("BEGIN");
      await runner.rollbackTransaction().catch(() => {});
      throw error;
    } finally {
      await runner.release();
    }
  }
  return { pool: db.driver.master ?? db.driver.pool ?? db, dialect, shared: dialect === "sqlite", level: db.options.isolationLevel, transaction };
}
