// The guard, through which the work's statements reach its transaction.
import { AsyncLocalStorage } from "node:async_hooks";
import { setImmediate } from "node:timers/promises";

const DUPLICATE_KEY = ["23505", "ER_DUP_ENTRY", "SQLITE_CONSTRAINT_PRIMARYKEY", "SQLITE_CONSTRAINT_UNIQUE", 1555, 2067, "P2002", "UniqueConstraintViolation"];
/** MySQL may roll back the whole transaction at these errors. */
const ROLLED_BACK = ["ER_LOCK_DEADLOCK", "ER_LOCK_WAIT_TIMEOUT", "ER_CHECKREAD", "P2034", "TransactionWriteConflict"];
const CONNECTION_LOST = ["CONNECTION_CLOSED", "ECONNRESET", "ECONNABORTED", "EPIPE", "ETIMEDOUT", "EHOSTUNREACH", "ENETUNREACH"];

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
 * Waits for a whole turn of the event loop. postgres.js 3 fails a statement up to that long before it notices that its
 * socket has closed. Another statement in between, even a ROLLBACK, would crash the process or block that connection for good.
 */
export const letSocketClose = () => setImmediate().then(() => setImmediate());

const COMMENT = /--[^\n]*(?:\n|$)|\/\*(?:[^*]|\*(?!\/))*\*\//g;
const TRANSACTION_STATEMENT = new RegExp(String.raw`^(?:\s|${COMMENT.source})*(?:(BEGIN|START\s+TRANSACTION)|(COMMIT|END)|ROLLBACK|ABORT)\b(.*)`, "is");
/** What follows the first word in ROLLBACK TO SAVEPOINT, and in MariaDB's compound statement. */
const OTHER_MEANING = /^\s*(((WORK|TRANSACTION)\s+)?TO|NOT\s+ATOMIC)\b/i;
const NO_OPTIONS = /^(\s|;|WORK|TRANSACTION|DEFERRED|IMMEDIATE|EXCLUSIVE)*$/i;
/** Also matches inside a string, so it is only a reason to ask the database. */
const SCRIPT_MAY_END_TRANSACTION = /;\s*(ROLLBACK\b|ABORT\b|COMMIT\b|END[\s;]*$)/i;

/** How long other branches wait for a nested transaction. They cannot wait forever, because it may be waiting for them. */
const TURN_MS = 2000;
const TRANSACTION_ENDED = "the work has ended the webhook's transaction";
const SHARED_ROLLBACK = "a rollback inside the work may also undo the statements of a parallel branch; await one branch after the other";

/**
 * @typedef {object} Block A nested transaction of the application's library.
 * @property {Block | undefined} parent
 * @property {number} start The number of statements that the work had sent when it began.
 * @property {number} own The number of statements that it has sent since, with those of the blocks inside it.
 * @property {boolean} undone
 * @property {Promise<void>} [turn] Other branches wait for it, as long as it is set.
 * @property {() => void} [endTurn]
 */

/** @typedef {{ guard: Guard, block: Block | undefined, library?: boolean }} Frame With library, the block's own savepoint statements. */

/**
 * @template T
 * @typedef {(replacement?: string) => T} Statement Runs the work's statement or, if there is one, the replacement.
 */

/**
 * How a statement follows the previous one: while that still runs, at once when it has ended, or after something else
 * was awaited. On one handle, only a statement that follows at once is known to come from the same branch.
 * @typedef {"overlapping" | "at once" | "later"} Timing
 */

/** @typedef {{ execute(sql: string): unknown, hasEnded(): unknown, dialect: string, errorsUnseen: boolean | undefined }} GuardedTransaction */

/** @type {AsyncLocalStorage<Frame>} */
const frames = new AsyncLocalStorage();

/**
 * The block and those around it.
 * @param {Block | undefined} block
 * @returns {Block[]}
 */
export const withParents = (block) => (block ? [block, ...withParents(block.parent)] : []);

/**
 * Stands between the work and its connection. It refuses statements after a failure, turns a helper's transaction into a
 * savepoint, and keeps parallel branches out of each other's nested transactions.
 */
export class Guard {
  /** @type {unknown} Once it is set, the work can run no further statement. */
  error;
  /** Whether the work is running. The protocol's own statements are not guarded. */
  open = false;
  /** The number of statements that have been sent and have not finished. */
  pending = 0;
  /** @type {any} SQLite's connection, if the library reveals it. */
  sqlite;
  /** @type {unknown[]} What the application's callbacks have thrown after the commit. */
  errorsAfterCommit = [];
  /** Whether the application has callbacks for after the commit. */
  defersWork = false;

  /** @type {GuardedTransaction | undefined} */
  #transaction;
  /** @type {Promise<unknown>} */
  #queue = Promise.resolve();
  #sent = 0;
  /** @type {Block[]} Those whose callback is running. */
  #blocks = [];
  /** @type {{ shared: boolean } | undefined} The open transaction of a helper. */
  #helper;
  /** Whether a helper's statement has ended in the current run of microtasks. */
  #justEnded = false;

  get inHelper() {
    return this.#helper !== undefined;
  }

  /**
   * Admits the work's statements.
   * @param {GuardedTransaction} transaction Its functions are for the guard's own statements.
   */
  start(transaction) {
    this.#transaction = transaction;
    this.open = true;
  }

  /** Throws unless the work, which has returned, may be committed. */
  finish() {
    if (this.#helper || this.#blocks.length > 0) this.fail("the work has left a transaction of its own open");
    this.check();
  }

  /** Refuses further statements. If one is running, returns a promise for its end: it must not arrive after the rollback. */
  close() {
    this.open = false;
    return this.pending > 0 ? this.#queue : undefined;
  }

  /** Throws if the work may not run another statement. */
  check() {
    if (this.error) throw this.error;
    if (!this.open) throw new Error("hookonce: the webhook's transaction has ended; await every statement in it");
  }

  /**
   * Fails the attempt, even if the work catches the error that this returns.
   * @param {string} reason
   */
  fail(reason) {
    return (this.error ??= new Error(`hookonce: ${reason}`));
  }

  /** Replaces a library's methods that roll back or close the work's handle. */
  refuseToEnd = () => {
    throw this.fail("the work must not roll back or close its transaction; to get a retry, throw an error");
  };

  /**
   * MySQL and SQLite continue after a failed statement, so work that catches the error would commit the mark without
   * the effect. The work may catch a duplicate key: that row exists.
   * @param {unknown} error The error of a statement.
   */
  record(error) {
    if (!this.open) return;
    const mayCatch = this.#transaction?.errorsUnseen || hasCode(error, DUPLICATE_KEY);
    if (!mayCatch || hasCode(error, ROLLED_BACK) || hasCode(error, CONNECTION_LOST) || this.#sqliteHasEnded()) this.error ??= error;
  }

  #sqliteHasEnded() {
    return (this.sqlite?.inTransaction ?? this.sqlite?.isTransaction) === false;
  }

  /**
   * Runs a statement of a synchronous SQLite driver.
   * @template T
   * @param {Statement<T>} statement
   * @param {string} sql
   */
  run(statement, sql) {
    const [replacement, first] = this.#admit(sql, "at once");
    try {
      if (first) this.#transaction?.execute(first);
      return statement(replacement);
    } catch (error) {
      this.record(error);
      throw error;
    }
  }

  /**
   * Sends one statement at a time, because MySQL would run those behind a deadlock in autocommit.
   * @template T
   * @param {Statement<T | PromiseLike<T>>} statement
   * @param {string} sql Its text, if the library reveals it.
   * @param {{ block?: Block }} handle With its block, where the library gives each nested transaction its own handle.
   * @returns {Promise<T>}
   */
  send(statement, sql = "", { block } = {}) {
    return this.#enqueue(this.#frame(block), async (timing) => {
      const [replacement, first] = this.#admit(sql, timing);
      let mayHaveEnded = SCRIPT_MAY_END_TRANSACTION.test(sql);
      try {
        if (first) await this.#transaction?.execute(first);
        return await statement(replacement);
      } catch (error) {
        this.record(error);
        mayHaveEnded ||= this.#transaction?.dialect === "sqlite"; // where even a duplicate key can end the transaction
        throw error;
      } finally {
        if (mayHaveEnded && !this.error && (await this.#transaction?.hasEnded())) this.fail(TRANSACTION_ENDED);
      }
    });
  }

  /** Waits for the statements that the work has not awaited. */
  async settle() {
    for (let last; last !== this.#queue; ) {
      await (last = this.#queue);
      await setImmediate(); // the work may send its next statement now
    }
  }

  /**
   * The innermost block that the caller is in, or whose handle it uses.
   * @param {Block | undefined} handle
   * @returns {Frame}
   */
  #frame(handle) {
    const frame = frames.getStore();
    return frame?.guard === this && (!handle || withParents(frame.block).includes(handle)) ? frame : { guard: this, block: handle };
  }

  /**
   * Runs an action after the earlier ones, and outside the nested transactions of other branches.
   * @template T
   * @param {Frame} frame
   * @param {(timing: Timing) => T | Promise<T>} action
   * @param {() => void} [queued] Called when the action has got its place.
   * @returns {Promise<T>}
   */
  #enqueue({ block, library }, action, queued) {
    const around = withParents(block);
    /** @type {(timing: Timing) => Promise<T>} */
    const join = (timing) => {
      const turn = this.#blocks.find((other) => other.turn && !around.includes(other))?.turn;
      if (turn) return turn.then(() => join("overlapping"));
      queued?.();
      const result = this.#queue.then(() => {
        if (around.slice(library ? 1 : 0).some((each) => each.undone)) throw new Error("hookonce: this nested transaction has been rolled back");
        this.#sent++;
        for (const each of around) each.own++;
        return action(timing);
      });
      this.#queue = result.catch(() => {});
      return result;
    };
    // This is a promise of its own, so Node still reports an unhandled error.
    return join(this.pending++ > 0 ? "overlapping" : this.#justEnded ? "at once" : "later").finally(() => {
      this.pending--;
      if (!this.#helper) return;
      this.#justEnded = true;
      process.nextTick(() => (this.#justEnded = false));
    });
  }

  /**
   * Throws if the work may not run a statement. For a helper's BEGIN, COMMIT or ROLLBACK, returns its replacement,
   * and what must precede that.
   * @param {string} sql
   * @param {Timing} timing
   * @returns {[replacement?: string, first?: string]}
   */
  #admit(sql, timing) {
    if (this.open && this.#sqliteHasEnded()) this.fail(TRANSACTION_ENDED);
    this.check();
    const helper = this.#helper;
    const [matched, begins, commits, rest] = TRANSACTION_STATEMENT.exec(sql) ?? [];
    const options = rest?.replace(COMMENT, " ") ?? "";
    if (!matched || OTHER_MEANING.test(options)) {
      if (helper && timing !== "at once") helper.shared = true;
      return [];
    }
    if (!NO_OPTIONS.test(options)) throw this.fail("inside the work, BEGIN, COMMIT and ROLLBACK must be statements of their own, without options");
    if (helper && begins) throw this.fail("the work cannot run two transactions of its own at once");

    this.#helper = begins ? { shared: false } : undefined;
    if (begins) return ["SAVEPOINT hookonce_helper"];
    if (!helper) return commits ? ["SELECT 1"] : this.refuseToEnd();
    if (!commits && helper.shared) throw this.fail(SHARED_ROLLBACK);
    return ["RELEASE SAVEPOINT hookonce_helper", commits ? undefined : "ROLLBACK TO SAVEPOINT hookonce_helper"];
  }

  /**
   * Runs a nested transaction of the application's library.
   * @param {(callback: ((tx: any) => Promise<unknown>) | undefined, number: number) => any} begin Calls the library's method.
   *   No other nested transaction of the attempt has the number.
   * @param {((tx: any) => unknown) | undefined} callback Without one, the application ends the transaction itself.
   * @param {(tx: any, block: Block) => unknown} expose Returns the application's handle for the library's.
   * @param {Block} [handle] The block of the handle on which the method was called.
   */
  async nest(begin, callback, expose, handle) {
    const frame = this.#frame(handle);
    /** @type {Block} */
    const block = { parent: frame.block, start: 0, own: 0, undone: false };
    const enter = (/** @type {Timing} */ timing) => (this.#admit("", timing), (block.start = this.#sent));
    try {
      await this.#enqueue(frame, enter, callback && (() => this.#takeTurn(block)));
      if (!callback) return expose(await this.#asLibrary(block, () => begin(undefined, block.start)), block);
      return await new Promise((resolve, reject) => {
        const body = (/** @type {unknown} */ tx) => this.#runBlock(block, () => callback(expose(tx, block)), reject);
        this.#asLibrary(block, () => begin(body, block.start)).then(resolve, reject);
      });
    } catch (error) {
      block.undone = block.start > 0; // the library may also have rolled back for a reason of its own
      throw error;
    } finally {
      this.#blocks = this.#blocks.filter((other) => other !== block);
      block.endTurn?.();
      this.#checkRollback(block);
    }
  }

  /**
   * Rolls a nested transaction back, for a library's method that does so without an exception.
   * @param {Block} block
   * @param {() => unknown} rollback
   */
  async undo(block, rollback) {
    block.undone = true;
    await this.#queue;
    try {
      return await this.#asLibrary(block, rollback);
    } finally {
      this.#checkRollback(block);
    }
  }

  /** @param {Block} block */
  #takeTurn(block) {
    this.#blocks.push(block);
    block.turn = new Promise((resolve) => {
      block.endTurn = () => (clearTimeout(timer), (block.turn = undefined), resolve());
      const timer = setTimeout(block.endTurn, TURN_MS);
    });
  }

  /**
   * @param {Block} block
   * @param {() => any} action
   */
  #asLibrary(block, action) {
    return frames.run({ guard: this, block, library: true }, action);
  }

  /**
   * @param {Block} block
   * @param {() => unknown} callback
   * @param {(error: unknown) => void} abandon Fails the nested transaction without telling the library.
   */
  async #runBlock(block, callback, abandon) {
    const result = frames.run({ guard: this, block }, async () => await callback());
    await result.catch(() => (block.undone = true));
    if (this.#blocks.some((other) => withParents(other.parent).includes(block))) this.fail("a nested transaction has ended before one inside it");
    await this.#queue;
    if (this.open && !this.error) return result;
    // The library would send a statement for its savepoint, on a connection that another request may have by then.
    result.then(() => this.check()).catch(abandon);
    return new Promise(() => {});
  }

  /** @param {Block} block */
  #checkRollback(block) {
    if (block.undone && this.#sent - block.start > block.own) this.fail(SHARED_ROLLBACK);
  }
}
