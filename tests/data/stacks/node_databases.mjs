// Connects to APP_DATABASE through each library that once() supports, as an application would. Each function returns:
//
//   db                  what the application passes to once()
//   order(tx, id)       inserts an order through the library's own interface; without tx, outside any transaction
//   raw(tx, sql)        runs a statement
//   read()              runs a query outside any transaction
//   synchronous         whether these return without a promise
//
// and, where the library has such a thing:
//
//   nested(tx, work)    runs a transaction block; without tx, an outermost one
//   borrow(tx)          returns a connection for a helper's transaction, which is tx if there is one, and a function that releases it
//   close(tx), invalid(tx, id), afterCommit(tx, callback)   as in tests/lib/apps/stack_behaviours.py
const { href, protocol, pathname } = new URL(process.env.APP_DATABASE);
const kind = { "postgresql:": "pg", "mysql:": "mysql", "sqlite:": "sqlite" }[protocol];
const isolationLevel = process.env.APP_ISOLATION;
const PATIENCE_MS = 300_000;

// sdk_node.py writes this module from the guide's samples, so a pool has only the listeners that users are told to add.
const pgPool = async () => (await import("./guide_pool.mjs")).createPool(href);
const lentPgPool = async () => (await import("./guide_pool.mjs")).listenToClients(await pgPool());

const mysqlPool = async (module = "mysql2/promise") => (await import(module)).createPool(href);

async function sqliteFile(module = "better-sqlite3") {
  const { DatabaseSync, default: Database } = await import(module);
  const db = new (DatabaseSync ?? Database)(pathname);
  db.exec(`PRAGMA busy_timeout = ${PATIENCE_MS}`);
  return db;
}

const libsqlClient = async () => (await import("@libsql/client")).createClient({ url: `file:${pathname}` });

const borrowWith = (connect) => async (tx) => (tx ? [tx] : connect().then((connection) => [connection, () => connection.release()]));

async function sqlite(module) {
  const db = await sqliteFile(module);
  const order = (tx, id) => (tx ?? db).prepare("INSERT INTO orders (session_id) VALUES (?)").run(id);
  const nested = db.transaction && ((tx = db, work) => tx.transaction(work)(tx));
  return { db, order, raw: (tx, sql) => tx.exec(sql), read: () => db.exec("SELECT 1"), nested, borrow: (tx = db) => [tx], close: (tx) => tx.close(), synchronous: true };
}

async function drizzle(driver, client) {
  const core = await import(`drizzle-orm/${kind}-core`);
  const orders = core[`${kind}Table`]("orders", { sessionId: core.text("session_id") });
  const db = (await import(`drizzle-orm/${driver}`)).drizzle({ client, schema: { orders }, mode: "default" });
  const insert = (tx, sessionId) => (tx ?? db).insert(orders).values({ sessionId });
  const common = { db, nested: (tx = db, work) => tx.transaction(work), read: () => db.select().from(orders) };
  if (kind !== "sqlite") return { ...common, order: insert, raw: (tx, sql) => tx.execute(sql) };
  return { ...common, order: (tx, id) => insert(tx, id).run(), raw: (tx, sql) => tx.run(sql), synchronous: driver === "better-sqlite3" };
}

const prismaDrivers = {
  pg: async () => new (await import("@prisma/adapter-pg")).PrismaPg(await pgPool()),
  // MySQL, unlike MariaDB, cannot prepare SAVEPOINT.
  mysql: async () => new (await import("@prisma/adapter-mariadb")).PrismaMariaDb(href.replace("mysql:", "mariadb:"), { useTextProtocol: process.env.APP_SERVER === "MySQL" }),
  sqlite: async () => new (await import("@prisma/adapter-libsql")).PrismaLibSql({ url: `file:${pathname}` }),
};

export const bareDriver = { pg: "pg", mysql: "mysql2", sqlite: "libsql" }[kind];

export const libraries = {
  async pg() {
    const db = await pgPool();
    const order = (tx, id) => (tx ?? db).query("INSERT INTO orders (session_id) VALUES ($1)", [id]);
    return { db, order, raw: (tx, sql) => tx.query(sql), read: () => db.query("SELECT 1"), borrow: borrowWith(() => db.connect()) };
  },
  async postgresJs(module = "postgres") {
    const db = (await import(module)).default(href);
    const order = (tx, id) => (tx ?? db)`INSERT INTO orders (session_id) VALUES (${id})`;
    const nested = (tx, work) => (tx ? tx.savepoint(work) : db.begin(work));
    return { db, order, raw: (tx, sql) => tx.unsafe(sql), read: () => db`SELECT 1`, nested, close: (tx) => tx.rollback() };
  },
  postgresJs3: () => libraries.postgresJs("postgres3"),
  async mysql2(module) {
    const db = await mysqlPool(module);
    const pool = db.promise?.() ?? db;
    const order = (tx, id) => (tx ?? pool).execute("INSERT INTO orders (session_id) VALUES (?)", [id]);
    return { db, order, raw: (tx, sql) => tx.query(sql), read: () => pool.query("SELECT 1"), borrow: borrowWith(() => pool.getConnection()) };
  },
  mysql2Callbacks: () => libraries.mysql2("mysql2"),
  betterSqlite3: () => sqlite("better-sqlite3"),
  nodeSqlite: () => sqlite("node:sqlite"),
  libsql: () => sqlite("libsql"),
  async libsqlClient() {
    const db = await libsqlClient();
    const order = (tx, id) => (tx ?? db).execute("INSERT INTO orders (session_id) VALUES (?)", [id]);
    return { db, order, raw: (tx, sql) => tx.execute(sql), read: () => db.execute("SELECT 1") };
  },
  async prisma(adapter) {
    const { PrismaClient } = await import(`./prisma/${kind}/client.ts`);
    const transactionOptions = { isolationLevel: { SERIALIZABLE: "Serializable", "REPEATABLE READ": "RepeatableRead" }[isolationLevel] };
    const db = new PrismaClient({ adapter: adapter ?? (await prismaDrivers[kind]()), transactionOptions });
    // Prisma would reject a NULL before the database does.
    const order = (tx, sessionId) =>
      sessionId === null ? tx.$executeRaw`INSERT INTO orders (session_id) VALUES (NULL)` : (tx ?? db).order.create({ data: { sessionId } });
    return { db, order, raw: (tx, sql) => tx.$executeRawUnsafe(sql), read: () => db.order.count(), nested: (tx = db, work) => tx.$transaction(work) };
  },
  async drizzle() {
    const [driver, connect] = { pg: ["node-postgres", lentPgPool], mysql: ["mysql2", mysqlPool], sqlite: ["better-sqlite3", sqliteFile] }[kind];
    return drizzle(driver, await connect());
  },
  drizzlePostgresJs: async () => drizzle("postgres-js", (await libraries.postgresJs()).db),
  drizzleLibsql: async () => drizzle("libsql", await libsqlClient()),
  async kysely() {
    const { Kysely, MysqlDialect, PostgresDialect, SqliteDialect, sql } = await import("kysely");
    const dialects = {
      pg: () => new PostgresDialect({ pool: lentPgPool }),
      mysql: () => new MysqlDialect({ pool: () => mysqlPool("mysql2") }),
      sqlite: () => new SqliteDialect({ database: () => sqliteFile() }),
    };
    const db = new Kysely({ dialect: dialects[kind]() });
    const order = (tx, id) => (tx ?? db).insertInto("orders").values({ session_id: id }).execute();
    return { db, order, raw: (tx, text) => sql.raw(text).execute(tx), read: () => sql`SELECT 1`.execute(db) };
  },
  async knex() {
    const client = { pg: "pg", mysql: "mysql2", sqlite: "better-sqlite3" }[kind];
    const db = (await import("knex")).default({ client, connection: kind === "sqlite" ? { filename: pathname } : href, useNullAsDefault: true });
    const order = (tx, id) => (tx ?? db)("orders").insert({ session_id: id });
    return { db, order, raw: (tx, sql) => tx.raw(sql), read: () => db.raw("SELECT 1"), nested: (tx = db, work) => tx.transaction(work), close: (tx) => tx.rollback() };
  },
  async sequelize() {
    const { DataTypes, Sequelize } = await import("sequelize");
    const db = kind === "sqlite" ? new Sequelize({ dialect: "sqlite", storage: pathname, logging: false }) : new Sequelize(href, { logging: false, isolationLevel });
    const Order = db.define("order", { session_id: DataTypes.TEXT }, { timestamps: false });
    const order = (transaction, id) => Order.create({ session_id: id }, { transaction });
    const hooks = { beforeValidate: (_, { transaction, name }) => order(transaction, name) };
    const Invalid = db.define("invalid", { name: { type: DataTypes.TEXT, allowNull: false } }, { hooks });
    return {
      db,
      order,
      raw: (transaction, sql) => db.query(sql, { transaction }),
      read: () => Order.count(),
      nested: (transaction, work) => db.transaction({ transaction }, work),
      close: (tx) => tx.rollback(),
      invalid: (transaction, name) => Invalid.create({}, { transaction, name }).catch((error) => error.name === "SequelizeValidationError" || Promise.reject(error)),
      afterCommit: (tx, callback) => (tx ? tx.afterCommit(callback) : db.transaction(async (own) => own.afterCommit(callback))),
    };
  },
  async typeorm() {
    const { DataSource, EntitySchema } = await import("typeorm");
    const Order = new EntitySchema({ name: "orders", columns: { id: { type: Number, primary: true, generated: true }, session_id: { type: "text" } } });
    const where = { pg: { type: "postgres", url: href }, mysql: { type: "mysql", url: href }, sqlite: { type: "better-sqlite3", database: pathname } };
    const db = await new DataSource({ ...where[kind], entities: [Order], isolationLevel }).initialize();
    const order = (tx, id) => (tx ?? db).getRepository(Order).save({ session_id: id });
    // TypeORM reports nested transactions to its subscribers too. Each runner has a list of callbacks for each level.
    const levels = ({ queryRunner }) => (queryRunner.levels ??= []);
    const listener = {}; // It hears commits only while there are callbacks, because that adds the flag deferred-jobs.
    db.subscribers.push({
      afterTransactionStart: (event) => void levels(event).push([]),
      afterTransactionRollback: (event) => void (levels(event).pop(), levels(event).length === 0 && delete listener.afterTransactionCommit),
      beforeTransactionCommit(event) {
        const callbacks = levels(event).pop();
        (levels(event).at(-1) ?? (event.queryRunner.due = [])).push(...callbacks);
      },
    }, listener);
    async function runDue({ queryRunner }) {
      if (queryRunner.isTransactionActive) return;
      delete listener.afterTransactionCommit;
      for (const callback of queryRunner.due) await callback();
    }
    function afterCommit(tx, callback) {
      if (!tx) return db.transaction(async (own) => afterCommit(own, callback));
      listener.afterTransactionCommit = runDue;
      levels(tx).at(-1).push(callback);
    }
    return {
      db,
      order,
      raw: (tx, sql) => tx.query(sql),
      read: () => db.query("SELECT 1"),
      nested: (tx = db, work) => tx.transaction(work),
      close: (tx) => tx.release(),
      afterCommit,
      options: { dedicated: kind === "sqlite" },
    };
  },
};
