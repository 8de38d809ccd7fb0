// Errors in the form of libSQL's client.

import { KissVDBError } from '../../kissvdb.js';

/** @type {Record<string, number>} The numbers of the result codes that nodes return, without the prefix `SQLITE_`. */
const RESULT_CODES = {
  ERROR: 1, INTERNAL: 2, ABORT: 4, BUSY: 5, LOCKED: 6, NOMEM: 7, READONLY: 8, INTERRUPT: 9, CORRUPT: 11, FULL: 13,
  SCHEMA: 17, TOOBIG: 18, CONSTRAINT: 19, MISMATCH: 20, MISUSE: 21, AUTH: 23, RANGE: 25,
  ERROR_MISSING_COLLSEQ: 257, ABORT_ROLLBACK: 516, BUSY_SNAPSHOT: 517, LOCKED_VTAB: 518,
  CORRUPT_VTAB: 267, CORRUPT_SEQUENCE: 523, CORRUPT_INDEX: 779,
  CONSTRAINT_CHECK: 275, CONSTRAINT_FOREIGNKEY: 787, CONSTRAINT_FUNCTION: 1043, CONSTRAINT_NOTNULL: 1299,
  CONSTRAINT_PRIMARYKEY: 1555, CONSTRAINT_TRIGGER: 1811, CONSTRAINT_UNIQUE: 2067, CONSTRAINT_VTAB: 2323,
  CONSTRAINT_ROWID: 2579, CONSTRAINT_PINNED: 2835, CONSTRAINT_DATATYPE: 3091,
};

/** The error of a failed call. Its `cause` is the KissVDBError, if there is one. */
export class LibsqlError extends Error {
  /**
   * @param {string} message
   * @param {string} code
   * @param {string} [extendedCode]
   * @param {number} [rawCode]
   * @param {unknown} [cause]
   */
  constructor(message, code, extendedCode, rawCode, cause) {
    super(`${code}: ${message}`, { cause });
    this.name = 'LibsqlError';
    /** SQLite's primary result code, such as `SQLITE_CONSTRAINT`, `TRANSACTION_CLOSED`, `CLIENT_CLOSED`, or the code of
     *  a KissVDBError in upper case, such as `UNKNOWN_OUTCOME`. */
    this.code = code;
    /** SQLite's extended result code, such as `SQLITE_CONSTRAINT_UNIQUE`. */
    this.extendedCode = extendedCode;
    /** The number of the extended result code, such as 2067. */
    this.rawCode = rawCode;
  }
}

/** The error of one statement of a batch. */
export class LibsqlBatchError extends LibsqlError {
  /**
   * @param {string} message
   * @param {number} statementIndex
   * @param {string} code
   * @param {string} [extendedCode]
   * @param {number} [rawCode]
   * @param {unknown} [cause]
   */
  constructor(message, statementIndex, code, extendedCode, rawCode, cause) {
    super(message, code, extendedCode, rawCode, cause);
    this.name = 'LibsqlBatchError';
    this.statementIndex = statementIndex;
  }
}

/** Returns the error of a statement that SQLite would refuse with SQLITE_ERROR.
 *  @param {string} message */
export const refusal = message => new LibsqlError(message, 'SQLITE_ERROR', 'SQLITE_ERROR', RESULT_CODES.ERROR);

/** Converts a KissVDBError to a LibsqlError, and returns any other error as it is.
 *  @type {(error: unknown) => unknown} */
export function translate(error) {
  if (!(error instanceof KissVDBError)) return error;
  const { message, code, sqlite_code } = error;
  if (code === 'transaction_ended') return new LibsqlError(message, 'TRANSACTION_CLOSED', undefined, undefined, error);
  if (!sqlite_code) return new LibsqlError(message, code.toUpperCase(), undefined, undefined, error);
  const extended = sqlite_code.slice('SQLITE_'.length), [primary] = extended.split('_');
  const number = RESULT_CODES[extended] ?? RESULT_CODES[primary] ?? RESULT_CODES.ERROR;
  return new LibsqlError(message, `SQLITE_${primary}`, sqlite_code, number, error);
}

/** Like `translate`, for the statement of a batch with the given index.
 *  @type {(error: unknown, index: number) => unknown} */
export function translateInBatch(error, index) {
  const failure = translate(error);
  if (!(failure instanceof LibsqlError)) return failure;
  const { message, code, extendedCode, rawCode, cause } = failure;
  return new LibsqlBatchError(message, index, code, extendedCode, rawCode, cause);
}

/** Returns whether a node has refused statements for their content or size, so that they have had no effect.
 *  @type {(error: unknown) => error is KissVDBError} */
export function isRefused(error) {
  return error instanceof KissVDBError
    && ['sqlite_error', 'invalid_argument', 'payload_too_large'].includes(error.code);
}
