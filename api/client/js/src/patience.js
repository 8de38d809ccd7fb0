// How long a call is retried, and how long its SQL may run.

import { invalid } from './error.js';

/** The longest statement timeout that the nodes accept. All times are in ms. */
const MAX_STATEMENT_TIMEOUT = 604_800_000;
/** How long the nodes let a transaction last, unless it was begun with a statement timeout. */
const TRANSACTION_LIFETIME = 300_000;
/**
 * How long a call may take, as a multiple of its statement timeout: one timeout to wait for the write lock, one to run
 * the statement, and two to wait for slower nodes.
 */
const TIMEOUTS_PER_CALL = 4;
/** The duration after which a failed attempt is assumed to have been waiting for a running statement. */
const LONG_ATTEMPT = 1_000;

/** Throws unless `ms` is a statement timeout that the nodes accept. */
export function checkStatementTimeout(ms = 0) {
  if (Number.isInteger(ms) && ms >= 0 && ms <= MAX_STATEMENT_TIMEOUT) return;
  throw invalid(`statement_timeout_ms must be a whole number from 0 to ${MAX_STATEMENT_TIMEOUT}`);
}

/** Returns the statement timeout to send with a request to `path`, or 0 for none. A begin request gets a timeout only
 *  if that extends the transaction's lifetime.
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

  /** Restarts the retry period if the attempt that has just failed may have waited for a long statement. */
  renew() {
    const now = Date.now();
    if (now - this.sent >= LONG_ATTEMPT && now <= this.renewableUntil) this.deadline = now + this.retry_ms;
  }
}
