// Errors and their codes.

/**
 * @typedef {'invalid_argument' | 'dim_mismatch' | 'sqlite_error' | 'unauthorized' | 'forbidden' | 'not_found'
 *   | 'not_enabled' | 'method_not_allowed' | 'request_timeout' | 'revision_mismatch' | 'already_exists'
 *   | 'payload_too_large' | 'unsupported_media_type' | 'unprocessable' | 'idempotency_mismatch' | 'idempotency_expired'
 *   | 'internal' | 'no_leader' | 'stale_read' | 'overloaded' | 'timeout' | 'insufficient_storage' | 'unavailable'
 *   | 'transaction_ended' | 'rows_mismatch' | 'documents_mismatch' | 'out_of_range' | 'wrong_type' | 'rate_limited'
 *   | 'drafts_missing' | 'unreachable' | 'unknown_outcome' | 'locked' | 'lock_lost' | 'claim_lost' | 'switch_held'} Code
 *   as described in docs/HTTP.md
 */

/** @typedef {{status: string, error?: {error: Code, message: string}}} Outcome the result of one write in a batch */

/** Maps the messages with which a node recommends another route to messages that recommend a method. */
const WRONG_METHOD = new Map([
  ['the statement only reads: send it to /v1/sql/query', 'the statement only reads: run it with db.query'],
  ['the statement writes: queries only read, /v1/sql/exec writes', 'the statement writes: run it with db.exec'],
]);

/**
 * The error of a failed call. `code` is the node's error code, such as `not_found`, or one of these:
 *
 * - `unreachable`: no node responded.
 * - `unknown_outcome`: a write got no response and may have taken effect. If it had an `idempotency_key`, repeat it
 *   with the same key to learn the outcome. After any other error, a write has not taken effect.
 * - `locked`, `lock_lost`, `claim_lost`: see `KissVDB.lock`, Lock and Job.
 * - `switch_held`: see `Documents.waitForEmbedding`.
 */
export class KissVDBError extends Error {
  /**
   * @param {{error: Code, message: string, retryable?: boolean, operation?: number, request_id?: string,
   *   sqlite_code?: string}} body
   * @param {{status?: number, cause?: unknown, date?: number, retry_after_ms?: number}} [details]
   */
  constructor({ error, message, retryable = false, operation, request_id, sqlite_code }, details = {}) {
    super(WRONG_METHOD.get(message) ?? message, { cause: details.cause });
    this.name = 'KissVDBError';
    this.code = error;
    /** The HTTP status; undefined if there was no response. */
    this.status = details.status;
    /** The time of the response by the node's clock, in ms, truncated to seconds. */
    this.date = details.date;
    this.retryable = retryable;
    /** How long to wait before the next request, if the code is `rate_limited` or `overloaded`. */
    this.retry_after_ms = details.retry_after_ms;
    /** The index of the refused operation of a batch or transaction. */
    this.operation = operation;
    /** The id of the request in the node's log. */
    this.request_id = request_id;
    /** SQLite's extended result code, such as `SQLITE_CONSTRAINT_UNIQUE`. */
    this.sqlite_code = sqlite_code;
    /** The results of the items that `upsertBatch` or `deleteBatch` completed before it failed.
     *  @type {({id: string} & Outcome)[] | undefined} */
    this.results = undefined;
  }
}

/** The statuses with which a proxy reports a temporary failure. */
const PROXY_STATUSES = [429, 502, 503, 504];

/** A response that does not come from a node. */
export class ProxyError extends KissVDBError {
  /**
   * @param {string} url
   * @param {number} status
   * @param {string | null} type the Content-Type
   */
  constructor(url, status, type) {
    const error = status === 413 ? 'payload_too_large' : 'unreachable';
    const message = `${url} answers ${status}, but not as a node of KissVDB`;
    // A proxy that reaches no node may answer with an empty stream, so that an EventSource reconnects.
    const retryable = PROXY_STATUSES.includes(status) || (status === 200 && /^text\/event-stream/.test(type ?? ''));
    super({ error, message, retryable }, { status });
    /** Whether the proxy certainly did not forward the request. */
    this.refused = status >= 400 && status < 500 && status !== 408 && status !== 499;
  }
}

/** @param {string} message */
export const invalid = message => new KissVDBError({ error: 'invalid_argument', message });

/** Turns a `not_found` error into undefined.
 *  @type {(result: Promise<any>) => Promise<any>} */
export function orUndefined(result) {
  return result.catch(error => {
    if (error.code !== 'not_found') throw error;
  });
}

/** Changes the `not_found` of an older node that lacks the route for an action, because callers would mistake it for
 *  a missing collection.
 *  @type {(result: Promise<any>, action: string) => Promise<any>} */
export function explainMissingRoute(result, action) {
  return result.catch(error => {
    if (error?.code === 'not_found' && error.message.startsWith('no such route')) {
      error.code = 'method_not_allowed';
      error.message = `the node cannot ${action} until it is upgraded`;
    }
    throw error;
  });
}

/** Changes the error of an older node that lacks the routes for files. That node answers `not_found`, or asks a visitor
 *  for a credential. Callers would mistake these answers for a missing file and for a private file.
 *  @type {(error: KissVDBError, headers: Pick<Headers, 'get'>, isVisitor: boolean) => void} */
export function explainMissingFileRoute(error, headers, isVisitor) {
  const isAmbiguous = error.code === 'not_found' || (isVisitor && error.code === 'unauthorized');
  if (!isAmbiguous || headers.get('Kiss-File') !== null) return;
  error.code = 'method_not_allowed';
  error.message = 'no reachable node can transfer files: upgrade the nodes to version 0.10 or later';
}
