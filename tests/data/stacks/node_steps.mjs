// Runs the steps that tests/lib/apps/stack_behaviours.py describes, with a library as node_databases.mjs returns it.
import { appendFileSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

const ROLLBACK = new Error("rollback");

async function awaitEach(steps) {
  for (let step = steps.next(); !step.done; ) {
    step = await Promise.resolve(step.value).then(() => steps.next(), (error) => steps.throw(error));
  }
}

/** In a generator, a yield stands for an await, which a synchronous driver does not need. */
export const run = ({ synchronous }, generator) => (synchronous ? void Array.from(generator) : awaitEach(generator));

const pause = ({ synchronous }, ms) => (synchronous ? Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms) : sleep(ms));

/** Returns the mode in which to continue. */
export function* stall(library) {
  appendFileSync("stalled", "");
  while (readFileSync("stalled", "utf8") === "") yield pause(library, 10);
  return readFileSync("stalled", "utf8");
}

/** The transaction block of a driver that has none. */
function* helper(library, tx, steps) {
  const [connection, release] = (yield* result(library.borrow?.(tx))) ?? [tx];
  try {
    yield library.raw(connection, "BEGIN");
    try {
      yield* each(library, connection, steps);
    } catch (error) {
      yield library.raw(connection, "ROLLBACK");
      throw error;
    }
    yield library.raw(connection, "COMMIT");
  } finally {
    release?.();
  }
}

function* result(value) {
  if (value instanceof Promise) yield value.then((resolved) => (value = resolved));
  return value;
}

function* step(library, tx, [verb, ...args]) {
  if (verb === "insert") yield library.order(tx, args[0]);
  else if (verb === "sql") yield library.raw(tx, args[0]);
  else if (verb === "raise" || (verb === "stall" && (yield* stall(library)) === "raise")) throw new Error("raise");
  else if (verb === "rollback") throw ROLLBACK;
  else if (verb === "sleep") yield pause(library, args[0]);
  else if (verb === "parallel") yield Promise.all(args.map((branch) => play(library, tx, branch)));
  else if (verb === "pool read") yield library.read();
  else if (verb === "close") yield library.close(tx);
  else if (verb === "invalid") yield library.invalid(tx, args[0]);
  else if (verb === "after commit") yield library.afterCommit(tx, () => play(library, undefined, args[0]));
  else if (verb !== "stall") {
    try {
      if (verb === "catch") yield* each(library, tx, args[0]);
      else if (library.nested) yield library.nested(tx, (inner) => play(library, inner, args[0]));
      else yield* helper(library, tx, args[0]);
    } catch (error) {
      if (verb !== "catch" && error !== ROLLBACK) throw error;
    }
  }
}

function* each(library, tx, steps) {
  for (const one of steps) yield* step(library, tx, one);
}

/** Without tx, the steps run outside any transaction. */
export const play = (library, tx, steps) => run(library, each(library, tx, steps));

/** The same on one connection, if the steps send statements of their own. */
export async function playOnPool(library, steps) {
  const [connection, release] = steps.some(([verb]) => verb === "sql") ? await library.borrow() : [];
  try {
    await play(library, connection, steps);
  } finally {
    release?.();
  }
}
