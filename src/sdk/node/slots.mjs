// Limits the attempts that hold a connection of one pool, so that their work and the application's other pages still get one.

/** No attempt waits longer for a slot. Where a limit is needed, work that takes longer is rolled back, so that it cannot hold its locks forever. */
export const TIME_LIMIT_MS = 120_000;
const SLOTS_OF_UNKNOWN_POOL = 4;

/** @type {WeakMap<object, { taken: number, waiting: Set<() => void> }>} */
const pools = new WeakMap();

/**
 * Fails if the work has not ended within the time limit.
 * @template T
 * @param {T | PromiseLike<T>} work
 * @returns {Promise<T>}
 */
export function withTimeLimit(work) {
  /** @type {NodeJS.Timeout} */
  let timer;
  return new Promise((resolve, reject) => {
    timer = setTimeout(() => reject(new Error("hookonce: the work did not finish within two minutes")), TIME_LIMIT_MS);
    Promise.resolve(work).then(resolve, reject);
  }).finally(() => clearTimeout(timer));
}

/**
 * The number of connections of a pool of pg, postgres.js, mysql2, Knex or Sequelize, and otherwise NaN.
 * @param {any} pool
 */
export const sizeOf = (pool) => Number(pool.options?.max ?? pool.config?.max ?? pool.config?.connectionLimit ?? pool.max ?? pool.maxSize);

/**
 * Half the connections of a pool.
 * @param {any} pool
 */
export function slotsOf(pool) {
  const size = sizeOf(pool);
  return size > 0 ? Math.max(1, Math.floor(size / 2)) : SLOTS_OF_UNKNOWN_POOL;
}

/**
 * Waits for a slot, in the order of arrival. Returns the function that frees it.
 * @param {object} pool
 * @param {number} slots
 * @returns {Promise<() => void>}
 */
export async function takeSlot(pool, slots) {
  const state = pools.get(pool) ?? { taken: 0, waiting: new Set() };
  pools.set(pool, state);
  if (state.taken < slots) state.taken++;
  else await waitIn(state.waiting);
  return () => {
    const [next] = state.waiting;
    if (next) next();
    else state.taken--;
  };
}

/**
 * @param {Set<() => void>} waiting
 * @returns {Promise<void>}
 */
function waitIn(waiting) {
  return new Promise((resolve, reject) => {
    const wake = () => (clearTimeout(timer), waiting.delete(wake), resolve());
    const giveUp = () => (waiting.delete(wake), reject(new Error("hookonce: other webhooks have held the database's connections for two minutes")));
    const timer = setTimeout(giveUp, TIME_LIMIT_MS);
    waiting.add(wake);
  });
}
