// The adapters for ORMs and query builders. Each uses the library's own transaction, and imports nothing from it.
import { LIBSQL_METHODS, guardedMethods, guardedSqlite, refuseOpenTransaction } from "./drivers.mjs";
import { TIME_LIMIT_MS, hasCode } from "./protocol.mjs";
/** @import { Adapter, Guard, Session } from "./protocol.mjs" */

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
 * @param {any} db A PrismaClient.
 * @returns {Adapter}
 */
export function prismaAdapter(db) {
  refuseOpenTransaction(typeof db.$extends !== "function");
  /** @type {Adapter["transaction"]} */
  function transaction(run, guard) {
    /** @param {{ args: unknown, query(args: unknown): Promise<unknown> }} operation */
    async function $allOperations({ args, query }) {
      if (guard.open) guard.check();
      try {
        return await query(args);
      } catch (error) {
        // P2025 says that a record was not found. No statement has failed.
        if (/** @type {any} */ (error)?.code !== "P2025") guard.record(error);
        throw error;
      }
    }
    // Prisma's default limits, of 2 and 5 seconds, would fail work that succeeds without a transaction.
    return db.$extends({ query: { $allOperations } }).$transaction(
      async (/** @type {any} */ tx) => run({ tx, execute: (sql) => tx.$executeRawUnsafe(sql).catch(explainPrisma), select: (sql) => tx.$queryRawUnsafe(sql) }),
      { maxWait: TIME_LIMIT_MS, timeout: TIME_LIMIT_MS },
    );
  }
  const dialect = dialectOf(db._activeProvider);
  const driver = db._engineConfig?.adapter?.adapterName;
  return { db, dialect, transaction, shared: dialect === "sqlite" && driver !== undefined && driver !== "@prisma/adapter-libsql" };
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
  const session = { __proto__: tx.session, ...members };
  const query = Object.entries(tx.query ?? {}).map(([table, builder]) => [table, { __proto__: builder, session }]);
  return { __proto__: tx, session, query: Object.fromEntries(query) };
}

/**
 * @param {any} db A Drizzle database.
 * @returns {Adapter}
 */
export function drizzleAdapter(db) {
  refuseOpenTransaction(typeof db.rollback === "function");
  const dialect = dialectOf(drizzleDialect(db));
  const synchronous = drizzleDialect(db) === "SQLiteSyncDialect";
  const connection = DRIZZLE_CONNECTIONS[db.session?.constructor?.[Symbol.for("drizzle:entityKind")]];
  const client = db.session?.client;
  /** @type {Adapter["transaction"]} */
  function transaction(run, guard) {
    /** @param {any} tx */
    function start(tx) {
      const view = connection ? drizzleView(tx, connection(tx.session, guard)) : tx;
      if (dialect !== "sqlite") return run(driverSession(view, dialect, (sql) => tx.execute(sql)));
      return run({ tx: view, execute: (sql) => tx.run(sql), select: (sql) => tx.all(sql) });
    }
    if (synchronous) refuseOpenTransaction(client?.inTransaction);
    return synchronous ? db.transaction(start, { behavior: "immediate" }) : db.transaction(async (/** @type {any} */ tx) => start(tx));
  }
  // A Client of pg, or a connection of mysql2, in place of a pool.
  const shared = client?.connectionParameters !== undefined || typeof client?.beginTransaction === "function";
  return { db, dialect, synchronous, shared, errorsUnseen: !connection, transaction };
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
  /** @param {any} tx @returns {Session} */
  function session(tx) {
    /** @param {string} sql */
    const query = (sql) =>
      tx.withoutPlugins().executeQuery({ sql, parameters: [], query: { kind: "RawNode", sqlFragments: [sql], parameters: [] }, queryId: { queryId: "hookonce" } });
    return { tx, execute: async (sql) => (await query(sql)).numAffectedRows, select: async (sql) => (await query(sql)).rows };
  }
  return { db, dialect, errorsUnseen: true, transaction: (run) => db.transaction().execute(async (/** @type {any} */ tx) => run(session(tx))) };
}

/**
 * @param {any} db A Knex instance.
 * @returns {Adapter}
 */
export function knexAdapter(db) {
  refuseOpenTransaction(db.isTransaction);
  const dialect = dialectOf(db.client.dialect);
  /** @type {Adapter["transaction"]} */
  const transaction = (run, guard) =>
    db.transaction(async (/** @type {any} */ tx) => {
      // Knex's own ROLLBACK has no method. It must pass, or the connection would return to the pool in a transaction.
      tx.on("query", (/** @type {{ method?: string }} */ query) => guard.open && query.method && guard.check());
      tx.on("query-error", (/** @type {unknown} */ error) => guard.record(error));
      await run(driverSession(tx, dialect, (sql) => tx.raw(sql)));
    });
  return { db, dialect, transaction };
}

/**
 * @param {any} db A Sequelize instance.
 * @returns {Adapter}
 */
export function sequelizeAdapter(db) {
  const dialect = dialectOf(db.getDialect());
  /** @param {unknown} transaction @returns {Session} */
  const session = (transaction) => ({
    tx: transaction,
    execute: (sql) => db.query(sql, { transaction, type: "BULKUPDATE" }), // this type returns the number of rows
    select: (sql) => db.query(sql, { transaction, type: "SELECT", raw: true }),
  });
  const shared = dialect === "sqlite" && (db.options.storage ?? db.options.host ?? ":memory:") === ":memory:";
  return { db, dialect, shared, errorsUnseen: true, transaction: (run) => db.transaction(async (/** @type {unknown} */ tx) => run(session(tx))) };
}

/**
 * Tells the guard of the statements of one TypeORM connection.
 * @param {any} runner
 * @param {Guard} guard
 * @returns {Record<string, (event: any) => void>}
 */
function typeormSubscriber(runner, guard) {
  // The rollback of a nested transaction must pass, or TypeORM would take the outer rollback for it.
  let rollingBack = false;
  return {
    beforeTransactionRollback({ queryRunner }) {
      if (queryRunner === runner) rollingBack = true;
    },
    beforeQuery({ queryRunner }) {
      if (queryRunner !== runner) return;
      if (guard.open && !rollingBack) guard.check();
      rollingBack = false;
    },
    afterQuery({ queryRunner, success, error }) {
      if (queryRunner === runner && !success) guard.record(error, runner.driver.databaseConnection);
    },
  };
}

/**
 * @param {any} db A DataSource of TypeORM.
 * @returns {Adapter}
 */
export function typeormAdapter(db) {
  const dialect = dialectOf(db.options.type);
  /** @type {Adapter["transaction"]} */
  async function transaction(run, guard) {
    if (dialect === "sqlite") refuseOpenTransaction(db.createQueryRunner().isTransactionActive);
    await db.transaction(async (/** @type {any} */ tx) => {
      const subscriber = typeormSubscriber(tx.queryRunner, guard);
      db.subscribers.push(subscriber);
      try {
        await run({ tx, execute: async (sql) => (await tx.query(sql))?.affectedRows, select: (sql) => tx.query(sql) });
      } catch (error) {
        // If SQLite has ended the transaction, TypeORM's ROLLBACK would fail, and it would never count the transaction as ended.
        if (db.driver.databaseConnection?.inTransaction === false) await tx.query("BEGIN");
        throw error;
      } finally {
        db.subscribers.splice(db.subscribers.indexOf(subscriber) >>> 0, 1);
      }
    });
  }
  return { db, dialect, shared: dialect === "sqlite", transaction };
}
