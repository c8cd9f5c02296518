// The exactly-once protocol (protocol.md in hookonce's guides), for once() and applyOnce() alike.
import { createHash, createHmac, timingSafeEqual } from "node:crypto";
import { setImmediate } from "node:timers/promises";

export const LIBRARY = "node/1.2.0";
const TOLERANCE_SECONDS = 300;

/** Work that has not finished by then is rolled back, where a limit is needed, so that it cannot hold its locks forever. */
export const TIME_LIMIT_MS = 120_000;

/**
 * @typedef {object} Forward A request whose key has been accepted.
 * @property {string} key 64 hex digits, and therefore safe in the text of a statement.
 * @property {boolean} trial
 * @property {string[]} flags For Hookonce-Library.
 */

/**
 * @typedef {object} Session An open transaction. Its functions return promises, unless the driver is synchronous.
 * @property {any} tx What the work gets.
 * @property {(sql: string) => unknown} execute On MySQL, returns the number of affected rows.
 * @property {(sql: string) => object[] | PromiseLike<object[]>} select
 * @property {boolean} [takesScripts] select runs several statements in one round trip, and returns the rows of all.
 */

/**
 * @typedef {object} Adapter
 * @property {object} db The application's pool, connection or ORM.
 * @property {"postgres" | "mysql" | "sqlite"} dialect
 * @property {(run: (session: Session) => any, guard: Guard) => any} transaction Commits unless run throws.
 * @property {(sql: string) => Promise<object[]>} [read] Runs a query in a transaction of its own, in one round trip.
 * @property {boolean} [synchronous] The work must not yield, so that no other request can run during the transaction.
 * @property {boolean} [shared] Statements of other requests would join the transaction.
 * @property {boolean} [errorsUnseen] The guard is not told of failed statements.
 */

/** A malformed or unsigned Hookonce-Key. Express and Fastify respond with its status. */
export class RejectedKeyError extends Error {
  name = "RejectedKeyError";
  expose = true;
  headers = { "Cache-Control": "no-store" };

  /**
   * @param {400 | 403} status
   * @param {string} message
   */
  constructor(status, message) {
    super(message);
    this.status = this.statusCode = status;
  }

  /** The response for a Fetch-style route. */
  getResponse() {
    return new Response(this.message, { status: this.status, headers: this.headers });
  }
}

/**
 * @param {any} request
 * @param {string} name In lower case.
 * @returns {string | undefined}
 */
export function header(request, name) {
  const { headers } = request;
  const value = typeof headers.get === "function" ? headers.get(name) : (headers[name] ?? Object.entries(headers).find(([key]) => key.toLowerCase() === name)?.[1]);
  return value === null || value === undefined ? undefined : String(value);
}

/**
 * The body's bytes, if a parser such as express.raw() has kept them. A parser also decompresses, which changes the digest.
 * @param {any} request
 * @returns {Uint8Array | undefined}
 */
export function rawBody(request) {
  if (/^(gzip|deflate|br)$/i.test(header(request, "content-encoding") ?? "")) return undefined;
  return [request.rawBody, request.body].find((body) => body instanceof Uint8Array);
}

/**
 * Throws a RejectedKeyError unless the request's key is well-formed and, if there is a secret, signed.
 * @param {any} request A request that has a Hookonce-Key.
 * @param {"function" | "middleware"} method
 * @param {{ secret?: string, body?: string | Uint8Array }} options
 * @returns {Forward}
 */
export function acceptKey(request, method, { secret = process.env.HOOKONCE_SECRET, body }) {
  const key = header(request, "hookonce-key") ?? "";
  if (!/^[0-9a-f]{64}$/.test(key)) throw new RejectedKeyError(400, "Hookonce-Key must be 64 lowercase hex digits");
  const trial = header(request, "hookonce-trial") === "rollback";
  if (!secret?.trim()) return { key, trial, flags: [method] };
  verifySignature(request, key, secret.trim(), body);
  return { key, trial, flags: [method, "signed"] };
}

/**
 * @param {any} request
 * @param {string} key
 * @param {string} secret
 * @param {string | Uint8Array | undefined} body
 */
function verifySignature(request, key, secret, body) {
  const elements = (header(request, "hookonce-signature") ?? "").split(",").map((element) => element.trim());
  const values = (/** @type {string} */ prefix) => elements.filter((each) => each.startsWith(prefix)).map((each) => each.slice(prefix.length));
  const [[time], [digest], macs] = [values("t="), values("sha256="), values("v1=")];
  if (!/^\d+$/.test(time ?? "") || !digest) throw new RejectedKeyError(403, "Hookonce-Signature is missing or malformed");

  const signed = `hookonce:${key}:${time}:${digest}:${header(request, "hookonce-trial") ?? ""}`;
  const expected = Buffer.from(createHmac("sha256", secret).update(signed).digest("hex"));
  if (!macs.some((mac) => /^[0-9a-f]{64}$/.test(mac) && timingSafeEqual(Buffer.from(mac), expected))) {
    throw new RejectedKeyError(403, "Hookonce-Signature does not match HOOKONCE_SECRET");
  }
  if (Math.abs(Date.now() / 1000 - Number(time)) > TOLERANCE_SECONDS) {
    throw new RejectedKeyError(403, `the time of Hookonce-Signature differs from the application's clock by more than ${TOLERANCE_SECONDS} seconds`);
  }
  if (body !== undefined && createHash("sha256").update(body).digest("hex") !== digest) {
    throw new RejectedKeyError(403, "Hookonce-Signature does not match the body");
  }
}

/**
 * The requests that are being applied, or have been. Global, because an application may have two copies of this file.
 * @type {WeakSet<object>}
 */
const claimed = (/** @type {any} */ (globalThis)[Symbol.for("hookonce.claimed")] ??= new WeakSet());

/**
 * Lets a request be applied once: a second call would find the first one's mark, and skip its work as a duplicate.
 * @template T
 * @param {object} request
 * @param {() => Promise<T>} action If it fails, the route may try again.
 */
export async function claim(request, action) {
  if (claimed.has(request)) throw new Error("hookonce: this request has already entered once() or applyOnce(); do all its work in one call");
  claimed.add(request);
  try {
    return await action();
  } catch (error) {
    claimed.delete(request);
    throw error;
  }
}

const DUPLICATE_KEY = ["23505", "ER_DUP_ENTRY", "SQLITE_CONSTRAINT_PRIMARYKEY", "SQLITE_CONSTRAINT_UNIQUE", 1555, 2067, "P2002", "UniqueConstraintViolation"];
/** MySQL may roll back the whole transaction at these errors. */
const ROLLED_BACK = ["ER_LOCK_DEADLOCK", "ER_LOCK_WAIT_TIMEOUT", "ER_CHECKREAD", "P2034", "TransactionWriteConflict"];

/**
 * Whether an error, or the driver's error that an ORM has wrapped in it, has one of the codes.
 * @param {any} error
 * @param {unknown[]} codes
 * @returns {boolean}
 */
export function hasCode(error, codes) {
  for (let depth = 0; error && depth < 5; depth++) {
    if ([error.code, error.errcode, error.kind].some((code) => codes.includes(code))) return true;
    error = error.meta?.driverAdapterError ?? error.driverError ?? error.parent ?? error.cause;
  }
  return false;
}

/**
 * Stands between the work and its connection. MySQL and SQLite continue after a failed statement, so work that catches
 * the error would commit the mark without the effect. The work may catch a duplicate key: that row exists.
 */
export class Guard {
  /** @type {unknown} Once it is set, the work can run no further statement. */
  error;
  /** Whether the work is running. The protocol's own statements, before and after it, are not guarded. */
  open = false;
  /** Whether the database has rolled the transaction back by itself. */
  rolledBack = false;
  /** The number of statements that have been sent and have not finished. */
  pending = 0;
  /** @type {Promise<unknown>} */
  #queue = Promise.resolve();

  /** Throws if the work may not run another statement. */
  check() {
    if (this.error) throw this.error;
    if (!this.open) throw new Error("hookonce: the webhook's transaction has ended; await every statement in it");
  }

  /**
   * @param {unknown} error The error of a statement.
   * @param {any} [sqlite] SQLite's connection, where even a duplicate key can end the transaction.
   */
  record(error, sqlite) {
    if (!this.open || this.error) return;
    this.rolledBack = hasCode(error, ROLLED_BACK) || (sqlite?.inTransaction ?? sqlite?.isTransaction) === false;
    if (this.rolledBack || !hasCode(error, DUPLICATE_KEY)) this.error = error;
  }

  /**
   * Runs a statement of a synchronous SQLite driver.
   * @template T
   * @param {() => T} statement
   * @param {object} sqlite
   */
  run(statement, sqlite) {
    this.check();
    try {
      return statement();
    } catch (error) {
      this.record(error, sqlite);
      throw error;
    }
  }

  /**
   * Sends one statement at a time, because MySQL would run those behind a deadlock in autocommit.
   * @template T
   * @param {() => PromiseLike<T>} statement
   * @returns {Promise<T>}
   */
  send(statement) {
    this.pending++;
    const result = this.#queue
      .then(() => (this.check(), statement()))
      .catch((error) => {
        this.record(error);
        throw error;
      })
      .finally(() => this.pending--);
    this.#queue = result.catch(() => {});
    return result.then(); // a promise of its own, so that Node still reports an unhandled error
  }

  /** Waits for the statements that the work has not awaited. */
  async settle() {
    for (let last; last !== this.#queue; ) {
      await (last = this.#queue);
      await setImmediate(); // the work may send its next statement now
    }
  }
}

/** @typedef {Generator<unknown, void, any>} Steps Each yield stands for an await that a synchronous driver skips. */

/**
 * Runs the steps, and stays synchronous as long as they yield no promise.
 * @param {Steps} steps
 * @param {IteratorResult<any, void>} step
 * @returns {Promise<void> | void}
 */
function proceed(steps, step = steps.next()) {
  while (!step.done && typeof step.value?.then !== "function") step = steps.next(step.value);
  if (step.done) return;
  return Promise.resolve(step.value).then(
    (value) => proceed(steps, steps.next(value)),
    (error) => proceed(steps, steps.throw(error)),
  );
}

const INCOMPLETE_ROLLBACK = "1196";
const NO_SAVEPOINTS = "1178";
const MARKS_WITHOUT_ROLLBACK = `SELECT 1 AS found FROM information_schema.tables JOIN information_schema.engines USING (engine)
  WHERE table_schema = DATABASE() AND table_name = 'webhook_marks' AND transactions = 'NO'`;

/** Thrown to make the driver roll back the work of a trial. */
const TRIAL_ENDED = new Error("hookonce: the trial is rolled back");

/** One request's transaction. Without a forward, it stores no mark. */
class Attempt {
  /**
   * @param {Adapter} adapter
   * @param {Forward | undefined} forward
   * @param {Guard} guard
   * @param {(tx: any) => unknown} work
   */
  constructor(adapter, forward, guard, work) {
    this.adapter = adapter;
    this.forward = forward;
    this.guard = guard;
    this.work = work;
    this.flags = [...(forward?.flags ?? [])];
  }

  /** @returns {Promise<Record<string, string>>} The response headers. */
  async run() {
    try {
      await this.#transaction((session) => this.#apply(session));
    } catch (error) {
      if (error !== TRIAL_ENDED) throw error;
      return { "Hookonce-Trial": "rolled-back", "Hookonce-Library": this.#library() };
    }
    if (!this.forward) return {};
    // A transaction keeps this query away from read replicas.
    const { read } = this.adapter;
    await (read ? proceed(this.#readBack({ select: read })) : this.#transaction((session) => this.#readBack(session)));
    return { "Hookonce-Applied": this.forward.key, "Hookonce-Library": this.#library() };
  }

  #library() {
    // PostgreSQL aborts the transaction at an error, so no driver can hide one.
    const unseen = this.adapter.errorsUnseen && this.adapter.dialect !== "postgres";
    return [LIBRARY, ...this.flags, ...(unseen ? ["errors-unseen"] : [])].join("; ");
  }

  /** @param {(session: Session) => Steps} steps */
  async #transaction(steps) {
    /** @type {{ error: unknown } | undefined} */
    let failure;
    let finished = false;
    /** @param {Session} session */
    function* recorded(session) {
      try {
        yield* steps(session);
        finished = true;
      } catch (error) {
        failure = { error };
        throw error;
      }
    }
    try {
      await this.adapter.transaction((session) => proceed(recorded(session)), this.guard);
    } catch (error) {
      throw failure ? failure.error : error; // some drivers throw the error of their ROLLBACK instead
    }
    if (!finished) throw failure?.error ?? new Error("hookonce: the work must not commit or roll back the transaction");
  }

  /** @param {Session} session @returns {Steps} */
  *#apply(session) {
    const together = this.forward && session.takesScripts;
    if (this.forward && !(yield* this.#insertMark(session, together ? "; SAVEPOINT hookonce" : ""))) return;
    if (!together) yield session.execute("SAVEPOINT hookonce");
    try {
      yield* this.#runWork(session);
    } catch (error) {
      // After the database's own rollback, a mark would be that of a concurrent duplicate.
      if (!this.guard.rolledBack && !hasCode(error, ROLLED_BACK)) yield* this.#undo(session);
      throw error;
    }
    try {
      yield session.execute("RELEASE SAVEPOINT hookonce");
    } catch (cause) {
      throw new Error("hookonce: the work has caught a database error, or has ended the transaction, as COMMIT and TRUNCATE can", { cause });
    }
    if (this.forward && (yield* this.#cannotRollBack(session))) this.#reportNoRollback();
    if (this.forward?.trial) throw TRIAL_ENDED;
  }

  /**
   * Returns whether the key is new. Waits while another transaction has inserted it.
   * @param {Session} session
   * @param {string} more Further statements, for a session that takes scripts.
   * @returns {Generator<unknown, boolean, any>}
   */
  *#insertMark(session, more) {
    const mark = `INTO webhook_marks (id) VALUES ('${this.forward?.key}')`;
    if (this.adapter.dialect === "postgres") return (yield session.select(`INSERT ${mark} ON CONFLICT DO NOTHING RETURNING id${more}`)).length > 0;
    if (this.adapter.dialect === "sqlite") return (yield session.select(`INSERT OR IGNORE ${mark} RETURNING id`)).length > 0;
    const inserted = Number(yield session.execute(`INSERT IGNORE ${mark}`));
    if (Number.isNaN(inserted)) throw new TypeError("hookonce: this MySQL driver is not supported");
    // In a table that cannot roll back, an existing mark may be one that a concurrent attempt is about to delete.
    const unsafe = inserted ? yield* this.#cannotRollBack(session) : (yield session.select(MARKS_WITHOUT_ROLLBACK)).length > 0;
    if (!unsafe) return inserted > 0;
    if (inserted) yield session.execute(`DELETE ${this.#fromMarks()}`);
    throw new Error("hookonce: webhook_marks cannot roll back; convert it to InnoDB");
  }

  /** @param {Session} session @returns {Steps} */
  *#runWork(session) {
    this.guard.open = true;
    try {
      yield this.work(session.tx);
      // Only if needed: while this yields, other requests find SQLite locked.
      if (this.guard.pending > 0) yield this.guard.settle();
      this.guard.check();
    } finally {
      this.guard.open = false;
    }
  }

  /**
   * After failed work that has committed the mark itself, as TRUNCATE does in MySQL, deletes the mark.
   * @param {Session} session
   * @returns {Steps}
   */
  *#undo(session) {
    if (!this.forward) return;
    try {
      if (yield* succeeds(() => session.execute("ROLLBACK TO SAVEPOINT hookonce"))) {
        if (yield* this.#cannotRollBack(session)) this.#reportNoRollback();
        return;
      }
      yield* succeeds(() => session.execute("ROLLBACK")); // the work may have begun another transaction
      if ((yield session.select(`SELECT 1 AS found ${this.#fromMarks()}`)).length === 0) return;
      yield session.execute(`DELETE ${this.#fromMarks()}`);
      yield* succeeds(() => session.execute("COMMIT")); // for a connection without autocommit
    } catch {
      // The connection is lost, and the work's error is the one to report.
    }
  }

  /**
   * Whether this transaction has written to a MySQL table that ignores a rollback.
   * @param {Session} session
   * @returns {Generator<unknown, boolean, any>}
   */
  *#cannotRollBack(session) {
    if (this.adapter.dialect !== "mysql") return false;
    // MariaDB refuses a savepoint once the transaction has used an Aria table.
    if (!(yield* succeeds(() => session.execute("SAVEPOINT hookonce_probe")))) return yield* hasWarning(session, NO_SAVEPOINTS);
    yield session.execute("ROLLBACK TO SAVEPOINT hookonce_probe");
    return yield* hasWarning(session, INCOMPLETE_ROLLBACK);
  }

  #reportNoRollback() {
    this.flags.push("no-rollback");
    console.error("hookonce: no-rollback: the work wrote to a table that cannot roll back, so a retry can repeat the write; convert the table to InnoDB");
  }

  /** @param {Pick<Session, "select">} session @returns {Steps} */
  *#readBack(session) {
    if ((yield session.select(`SELECT 1 AS found ${this.#fromMarks()}`)).length === 0) throw new Error("hookonce: the mark was not committed");
  }

  #fromMarks() {
    return `FROM webhook_marks WHERE id = '${this.forward?.key}'`;
  }
}

/**
 * @param {() => unknown} statement
 * @returns {Generator<unknown, boolean, any>}
 */
function* succeeds(statement) {
  try {
    yield statement();
    return true;
  } catch {
    return false;
  }
}

/**
 * Whether MySQL's last statement has raised a warning or an error with this number.
 * @param {Session} session
 * @param {string} code
 * @returns {Generator<unknown, boolean, any>}
 */
function* hasWarning(session, code) {
  /** @type {object[]} */
  const warnings = yield session.select("SHOW WARNINGS");
  return warnings.some((warning) => Object.values(warning).some((value) => String(value) === code));
}

/** @type {WeakMap<object, Promise<unknown>>} */
const turns = new WeakMap();

/**
 * Runs the work in a transaction with the forward's mark, unless the mark exists. Returns the response headers.
 * @param {Adapter} adapter
 * @param {Forward | undefined} forward
 * @param {Guard} guard
 * @param {(tx: any) => unknown} work
 */
export function applyForward(adapter, forward, guard, work) {
  const attempt = new Attempt(adapter, forward, guard, work);
  if (adapter.dialect !== "sqlite" && !adapter.shared) return attempt.run();
  // SQLite has one writer, and most of its drivers would wait for the lock by blocking the thread that holds it.
  const result = (turns.get(adapter.db) ?? Promise.resolve()).then(() => attempt.run());
  turns.set(adapter.db, result.catch(() => {}));
  return result;
}
