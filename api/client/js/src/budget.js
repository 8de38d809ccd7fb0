// The budget that keeps the retries of a client from multiplying the load on an overloaded cluster. The Go and Python
// clients have the same budget, with the same constants.

import { KissVDBError, ProxyError } from './error.js';
import { sleep } from './wait.js';

/** What a served request adds to the budget, and the limit of the budget. */
const RETRIES_PER_SUCCESS = 0.1, MAX_RETRIES = 100;
/**
 * What a retry from the budget adds if it is served. It exceeds the retry's cost, so that the waiting calls follow
 * quickly once an overload has ended.
 */
const RETRIES_PER_SERVED_RETRY = 1.5;
/**
 * The budget also grows with time up to a reserve, so that a few calls never wait for it, and so that a client without
 * successes notices the end of an overload.
 */
const RETRIES_PER_SECOND = 5, RESERVED_RETRIES = 10;
/**
 * The longest time that a retry waits for the budget, in ms. Most callers that give up do so sooner, while a patient
 * call still gets a dozen attempts in a minute.
 */
const MAX_HOLD = 4_000;
/** A waiting retry looks at the budget at intervals that double within these bounds. */
const MIN_HOLD_PAUSE = 50, MAX_HOLD_PAUSE = 500;

/** A retry after an overload takes one unit, and earns more if it is served, so retries are free while they help. */
export class RetryBudget {
  #retries = 0;
  #grownAt = -Infinity;

  /** Takes one retry from the budget, and returns whether there was one. */
  take() {
    const now = performance.now(), grown = this.#retries + RETRIES_PER_SECOND * (now - this.#grownAt) / 1_000;
    this.#retries = Math.max(this.#retries, Math.min(grown, RESERVED_RETRIES));
    this.#grownAt = now;
    if (this.#retries < 1) return false;
    this.#retries--;
    return true;
  }

  /** Records a served request.
   *  @param {boolean} borrowed whether the request was a retry that was taken from the budget */
  reward(borrowed) {
    this.#retries = Math.min(this.#retries + (borrowed ? RETRIES_PER_SERVED_RETRY : RETRIES_PER_SUCCESS), MAX_RETRIES);
  }
}

/** One call's use of the budget. */
export class Allowance {
  #budget;
  #exempt;
  #borrowed = false;

  /**
   * @param {RetryBudget} budget
   * @param {boolean} exempt whether the call is retried regardless of the budget
   */
  constructor(budget, exempt) {
    this.#budget = budget;
    this.#exempt = exempt;
  }

  /** Records the outcome of an attempt. An error such as `not_found` counts as served: the node has done the work.
   *  @param {unknown} [error] */
  note(error) {
    const fromNode = error instanceof KissVDBError && !(error instanceof ProxyError);
    if (!error || (fromNode && !error.retryable && Number(error.status) < 500)) this.#budget.reward(this.#borrowed);
    this.#borrowed = false;
  }

  /** Waits until the attempt that has failed with `error` may be retried. Returns false if the deadline passes first.
   *  @type {(error: KissVDBError, deadline: number, signal?: AbortSignal) => Promise<boolean>} */
  async wait(error, deadline, signal) {
    if (this.#exempt || !isOverload(error)) return true;
    for (let pause = MIN_HOLD_PAUSE, start = performance.now(); ; pause = Math.min(2 * pause, MAX_HOLD_PAUSE)) {
      this.#borrowed = this.#budget.take();
      if (this.#borrowed || performance.now() - start >= MAX_HOLD) return true;
      if (Date.now() >= deadline) return false;
      await sleep(Math.min(pause * (0.5 + Math.random()), deadline - Date.now()), signal);
    }
  }
}

/** Returns whether an error says that a node has too much work. A wait for the SQL write lock is no work.
 *  @type {(error: unknown) => boolean} */
export function isOverload(error) {
  if (error instanceof ProxyError) return error.status === 429 || error.status === 503;
  if (!(error instanceof KissVDBError)) return false;
  return error.code === 'timeout' || (error.code === 'overloaded' && error.sqlite_code !== 'SQLITE_BUSY');
}
