// Connects to APP_DATABASE through each library that once() supports, as an application would. Each function returns:
//
//   db                  what the application passes to once()
//   order(tx, id)       inserts an order through the library's own interface; without tx, outside any transaction
//   raw(tx, sql)        runs a statement
//   synchronous         whether those two return without a promise
const { href, protocol, pathname } = new URL(process.env.APP_DATABASE);
const kind = { "postgresql:": "pg", "mysql:": "mysql", "sqlite:": "sqlite" }[protocol];
const PATIENCE_MS = 300_000;

async function pgPool() {
  const { Pool } = await import("pg");
  // ORMs do not all listen for the errors of a client that they have borrowed.
  return new Pool({ connectionString: href }).on("error", () => {}).on("connect", (client) => client.on("error", () => {}));
}

const mysqlPool = async (module = "mysql2/promise") => (await import(module)).createPool(href);

async function sqliteFile(module = "better-sqlite3") {
  const { DatabaseSync, default: Database } = await import(module);
  const db = new (DatabaseSync ?? Database)(pathname);
  db.exec(`PRAGMA busy_timeout = ${PATIENCE_MS}`);
  return db;
}

const libsqlClient = async () => (await import("@libsql/client")).createClient({ url: `file:${pathname}` });

async function sqlite(module) {
  const db = await sqliteFile(module);
  const order = (tx, id) => (tx ?? db).prepare("INSERT INTO orders (session_id) VALUES (?)").run(id);
  return { db, order, raw: (tx, sql) => tx.exec(sql), synchronous: true };
}

async function drizzle(driver, client) {
  const core = await import(`drizzle-orm/${kind}-core`);
  const orders = core[`${kind}Table`]("orders", { sessionId: core.text("session_id") });
  const db = (await import(`drizzle-orm/${driver}`)).drizzle({ client, schema: { orders }, mode: "default" });
  const insert = (tx, sessionId) => (tx ?? db).insert(orders).values({ sessionId });
  if (kind !== "sqlite") return { db, order: insert, raw: (tx, sql) => tx.execute(sql) };
  return { db, order: (tx, id) => insert(tx, id).run(), raw: (tx, sql) => tx.run(sql), synchronous: driver === "better-sqlite3" };
}

const prismaDrivers = {
  pg: async () => new (await import("@prisma/adapter-pg")).PrismaPg(await pgPool()),
  mysql: async () => new (await import("@prisma/adapter-mariadb")).PrismaMariaDb(href.replace("mysql:", "mariadb:")),
  sqlite: async () => new (await import("@prisma/adapter-libsql")).PrismaLibSql({ url: `file:${pathname}` }),
};

export const libraries = {
  async pg() {
    const db = await pgPool();
    return { db, order: (tx, id) => (tx ?? db).query("INSERT INTO orders (session_id) VALUES ($1)", [id]), raw: (tx, sql) => tx.query(sql) };
  },
  async postgresJs() {
    const db = (await import("postgres")).default(href);
    return { db, order: (tx, id) => (tx ?? db)`INSERT INTO orders (session_id) VALUES (${id})`, raw: (tx, sql) => tx.unsafe(sql) };
  },
  async mysql2(module) {
    const db = await mysqlPool(module);
    return { db, order: (tx, id) => (tx ?? db.promise?.() ?? db).execute("INSERT INTO orders (session_id) VALUES (?)", [id]), raw: (tx, sql) => tx.query(sql) };
  },
  mysql2Callbacks: () => libraries.mysql2("mysql2"),
  betterSqlite3: () => sqlite("better-sqlite3"),
  nodeSqlite: () => sqlite("node:sqlite"),
  libsql: () => sqlite("libsql"),
  async libsqlClient() {
    const db = await libsqlClient();
    return { db, order: (tx, id) => (tx ?? db).execute("INSERT INTO orders (session_id) VALUES (?)", [id]), raw: (tx, sql) => tx.execute(sql) };
  },
  async prisma(adapter) {
    const { PrismaClient } = await import(`./prisma/${kind}/client.ts`);
    const db = new PrismaClient({ adapter: adapter ?? (await prismaDrivers[kind]()) });
    // Prisma would reject a NULL before the database does.
    const order = (tx, sessionId) =>
      sessionId === null ? tx.$executeRaw`INSERT INTO orders (session_id) VALUES (NULL)` : (tx ?? db).order.create({ data: { sessionId } });
    return { db, order, raw: (tx, sql) => tx.$executeRawUnsafe(sql) };
  },
  async drizzle() {
    const [driver, connect] = { pg: ["node-postgres", pgPool], mysql: ["mysql2", mysqlPool], sqlite: ["better-sqlite3", sqliteFile] }[kind];
    return drizzle(driver, await connect());
  },
  drizzlePostgresJs: async () => drizzle("postgres-js", (await libraries.postgresJs()).db),
  drizzleLibsql: async () => drizzle("libsql", await libsqlClient()),
  async kysely() {
    const { Kysely, MysqlDialect, PostgresDialect, SqliteDialect, sql } = await import("kysely");
    const dialects = {
      pg: () => new PostgresDialect({ pool: pgPool }),
      mysql: () => new MysqlDialect({ pool: () => mysqlPool("mysql2") }),
      sqlite: () => new SqliteDialect({ database: () => sqliteFile() }),
    };
    const db = new Kysely({ dialect: dialects[kind]() });
    return { db, order: (tx, id) => (tx ?? db).insertInto("orders").values({ session_id: id }).execute(), raw: (tx, text) => sql.raw(text).execute(tx) };
  },
  async knex() {
    const client = { pg: "pg", mysql: "mysql2", sqlite: "better-sqlite3" }[kind];
    const db = (await import("knex")).default({ client, connection: kind === "sqlite" ? { filename: pathname } : href, useNullAsDefault: true });
    return { db, order: (tx, id) => (tx ?? db)("orders").insert({ session_id: id }), raw: (tx, sql) => tx.raw(sql) };
  },
  async sequelize() {
    const { DataTypes, Sequelize } = await import("sequelize");
    const db = kind === "sqlite" ? new Sequelize({ dialect: "sqlite", storage: pathname, logging: false }) : new Sequelize(href, { logging: false });
    const Order = db.define("order", { session_id: DataTypes.TEXT }, { timestamps: false });
    return { db, order: (transaction, id) => Order.create({ session_id: id }, { transaction }), raw: (transaction, sql) => db.query(sql, { transaction }) };
  },
  async typeorm() {
    const { DataSource, EntitySchema } = await import("typeorm");
    const Order = new EntitySchema({ name: "orders", columns: { id: { type: Number, primary: true, generated: true }, session_id: { type: "text" } } });
    const where = { pg: { type: "postgres", url: href }, mysql: { type: "mysql", url: href }, sqlite: { type: "better-sqlite3", database: pathname } };
    const db = await new DataSource({ ...where[kind], entities: [Order] }).initialize();
    const order = (tx, id) => (tx ?? db).getRepository(Order).save({ session_id: id });
    return { db, order, raw: (tx, sql) => tx.query(sql), options: { dedicated: kind === "sqlite" } };
  },
};
