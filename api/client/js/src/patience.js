// How long a call is retried, and how long its SQL may run.

import { invalid } from './error.js';

/** The longest statement timeout that the nodes accept. All times are in ms. */
const MAX_STATEMENT_TIMEOUT = 604_800_000;
/** How long a transaction may last, unless its begin has a statement timeout. */
const TRANSACTION_LIFETIME = 300_000;
/** How many statement timeouts a node may need: one for the write lock, one to run, and two for slower members. */
const TIMEOUTS_PER_CALL = 4;
/** The duration after which an attempt is taken to have waited for its statement. */
const LONG_ATTEMPT = 1_000;

/** Throws unless the nodes accept a statement timeout. */
export function checkStatementTimeout(ms = 0) {
  if (Number.isInteger(ms) && ms >= 0 && ms <= MAX_STATEMENT_TIMEOUT) return;
  throw invalid(`statement_timeout_ms must be a whole number from 0 to ${MAX_STATEMENT_TIMEOUT}`);
}

/** Returns the statement timeout for a request, or 0. A begin gets none that would shorten its transaction.
 *  @type {(path: string, ms?: number) => number} */
export function statementTimeout(path, ms = 0) {
  if (path === '/v1/sql/begin') return ms > TRANSACTION_LIFETIME ? ms : 0;
  return ms > 0 && /^\/v1\/sql\/(exec|query|commit|redo)$/.test(path) ? ms : 0;
}

/** Keeps the deadline for the retries of one call. */
export class Patience {
  constructor(retry_ms = Infinity, statement_timeout_ms = 0) {
    this.retry_ms = retry_ms;
    /** When the last attempt was sent. */
    this.sent = Date.now();
    this.deadline = this.sent + retry_ms;
    this.renewableUntil = this.sent + TIMEOUTS_PER_CALL * statement_timeout_ms;
  }

  /** Starts the time for retries again, if the attempt that has just failed may have waited for a long statement. */
  renew() {
    const now = Date.now();
    if (now - this.sent >= LONG_ATTEMPT && now <= this.renewableUntil) this.deadline = now + this.retry_ms;
  }
}
