// Code generated from the modules in api/client/js/src/libsql. DO NOT EDIT.

/**
 * The interface of libSQL's client on top of a KissVDB client, for Drizzle, Kysely, Prisma and other libraries.
 *
 *     const db = new KissVDB('http://10.0.0.1:9917', { key });
 *     const orm = drizzle({ client: libsql(db) });
 *     for await (const { rows } of live(db, orm.select().from(schema.orders))) show(rows);
 *
 * Statements fail over, take effect once and read their own writes, as all calls of that client do.
 *
 * @module
 */

import { KissVDB, KissVDBError, Transaction, real } from './kissvdb.js';

// Errors in the form of libSQL's client.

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
const refusal = message => new LibsqlError(message, 'SQLITE_ERROR', 'SQLITE_ERROR', RESULT_CODES.ERROR);

/** Converts a KissVDBError to a LibsqlError, and returns any other error as it is.
 *  @type {(error: unknown) => unknown} */
function translate(error) {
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
function translateInBatch(error, index) {
  const failure = translate(error);
  if (!(failure instanceof LibsqlError)) return failure;
  const { message, code, extendedCode, rawCode, cause } = failure;
  return new LibsqlBatchError(message, index, code, extendedCode, rawCode, cause);
}

/** Returns whether a node has refused statements for their content or size, so that they have had no effect.
 *  @type {(error: unknown) => error is KissVDBError} */
function isRefused(error) {
  return error instanceof KissVDBError
    && ['sqlite_error', 'invalid_argument', 'payload_too_large'].includes(error.code);
}

// As much of SQLite's grammar as tells where a statement ends and what kind it is.

/**
 * @typedef {object} Syntax
 * @property {'read' | 'write' | 'pragma' | 'control' | 'nothing' | 'several'} kind `control` begins or ends a
 *   transaction or a savepoint; `several` is a pragma or a control that is followed by another statement
 * @property {string[]} words the first tokens in upper case, or all tokens of a `pragma` or a `control`
 * @property {string[]} counters those of LAST_INSERT_ROWID, CHANGES and TOTAL_CHANGES that it takes from earlier writes
 */

/** Matches space, a comment, a quoted token, a word or any other character. */
const TOKEN =
  /([ \t\r\n\f\ufeff]+|--[^\n]*|\/\*[^]*?(?:\*\/|$))|'[^']*'?|(?:"[^"]*"?)+|`[^`]*`?|\[[^\]]*\]?|[\w$\x80-\uffff]+|[^]/y;

const QUERY_VERBS = ['SELECT', 'VALUES', 'EXPLAIN'];
const INSERT_VERBS = ['INSERT', 'REPLACE'];
const CONTROL_VERBS = ['BEGIN', 'COMMIT', 'END', 'ROLLBACK', 'SAVEPOINT', 'RELEASE'];
/** The tokens of a FROM clause that a table follows. A parenthesis after any other token holds values. */
const BEFORE_TABLE = ['FROM', 'JOIN', ',', '('];
const COUNTERS = ['LAST_INSERT_ROWID', 'CHANGES', 'TOTAL_CHANGES'];
const MENTIONS_COUNTER = new RegExp(COUNTERS.join('|'), 'i');

/** Splits a text into tokens, without space and comments. */
class Lexer {
  /** The position after the latest token. */
  at = 0;

  /** @param {string} text */
  constructor(text) { this.text = text; }

  /** Returns the next token with its ASCII letters in upper case, or an empty string at the end. */
  next() {
    TOKEN.lastIndex = this.at;
    for (let match; (match = TOKEN.exec(this.text));) {
      this.at = TOKEN.lastIndex;
      if (!match[1]) return match[0].replace(/[a-z][ -~]*/g, ascii => ascii.toUpperCase());
    }
    return '';
  }

  /** Returns the remaining tokens. */
  rest() {
    const tokens = [];
    for (let token; (token = this.next());) tokens.push(token);
    return tokens;
  }
}

/** Returns the kind of a statement. A node compiles it in any case, and refuses a query that writes.
 *  @type {(sql: string) => Syntax} */
function classify(sql) {
  const lexer = new Lexer(sql);
  let verb = lexer.next();
  while (verb === ';') verb = lexer.next();
  if (verb === 'PRAGMA' || verb === 'VACUUM' || CONTROL_VERBS.includes(verb)) {
    const words = [verb, ...lexer.rest()];
    while (words.at(-1) === ';') words.pop();
    return { kind: kindOfCommand(words), words, counters: [] };
  }
  if (!verb) return { kind: 'nothing', words: [], counters: [] };
  if (verb === 'WITH') verb = verbAfterTables(lexer);
  const kind = QUERY_VERBS.includes(verb) ? 'read' : 'write';
  return { kind, words: [verb, lexer.next()], counters: countersIn(sql, verb) };
}

/** @type {(words: string[]) => Syntax['kind']} */
function kindOfCommand(words) {
  if (words.includes(';')) return 'several';
  if (words[0] === 'VACUUM') return words.includes('INTO') ? 'write' : 'nothing'; // Each node maintains its own file.
  return words[0] === 'PRAGMA' ? 'pragma' : 'control';
}

/** Skips the common table expressions after WITH, and returns the first token of the statement that uses them.
 *  @param {Lexer} lexer */
function verbAfterTables(lexer) {
  for (let depth = 0, previous = '', token; (token = lexer.next()); previous = token) {
    if (depth === 0 && previous === ')' && token !== ',' && token !== 'AS') return token;
    if (token === '(') depth++;
    if (token === ')') depth--;
  }
  return 'SELECT'; // The node reports the syntax error.
}

/** @type {(sql: string, verb: string) => string[]} */
function countersIn(sql, verb) {
  if (!MENTIONS_COUNTER.test(sql) || verb === 'ALTER' || verb === 'EXPLAIN') return [];
  const tokens = new Lexer(sql).rest();
  if (verb === 'CREATE' && !createsTableFromQuery(tokens)) return [];
  // RETURNING is evaluated after each row has been inserted, but an upsert may update the row instead.
  const returning = INSERT_VERBS.includes(verb) && !tokens.includes('UPDATE') ? tokens.indexOf('RETURNING') : -1;
  return tokens.map(unquote).filter((name, i) => {
    const called = tokens[i + 1] === '(' && tokens[tokens[i + 2] === '*' ? i + 3 : i + 2] === ')';
    const settled = name === 'LAST_INSERT_ROWID' && returning >= 0 && i > returning;
    return called && !settled && COUNTERS.includes(name);
  });
}

/** Returns whether a CREATE is CREATE TABLE ... AS, the only definition that evaluates its expressions at once.
 *  @param {string[]} tokens */
function createsTableFromQuery(tokens) {
  const head = tokens.slice(0, tokens.indexOf('('));
  return head.includes('TABLE') && head.includes('AS');
}

/** @param {string} token */
const unquote = token => (/^['"`[]/.test(token) ? token.slice(1, -1).replaceAll('""', '"') : token);

/** Reports whether IF [NOT] EXISTS begins at an index. IF alone may be a name.
 *  @type {(tokens: string[], i: number) => boolean} */
const beginsIfExists = (tokens, i) => tokens[i] === 'IF' && tokens[tokens[i + 1] === 'NOT' ? i + 2 : i + 1] === 'EXISTS';

/** Describes a write that creates, fills, renames or drops a table. For any other write, all parts are empty.
 *  @param {{words: string[], body: {sql: string}}} write */
function parseChange({ words: [verb], body: { sql } }) {
  const tokens = /\b(TABLE|FROM)\b/i.test(sql) ? new Lexer(sql).rest() : [];
  const words = tokens.filter((token, i) => !['NOT', 'EXISTS', ';'].includes(token) && !beginsIfExists(tokens, i));
  const nameAt = (/** @type {number} */ i) => unquote(words[words[i + 1] === '.' ? i + 2 : i] ?? '');
  const start = INSERT_VERBS.includes(verb) ? words.indexOf('INTO') : words.slice(0, 3).indexOf('TABLE');
  if (start < 0) return { verb: '', name: '', newName: '', sources: [], ifExists: false };
  const newName = words.at(-3) === 'RENAME' && words.at(-2) === 'TO' ? nameAt(words.length - 1) : '';
  const inFrom = [false]; // for each open parenthesis, innermost first, whether its current clause is FROM
  const sources = words.flatMap((word, i) => {
    if (word === '(') inFrom.unshift(inFrom[0] && BEFORE_TABLE.includes(words[i - 1]));
    if (word === ')') inFrom.shift();
    if (['FROM', 'SELECT', 'VALUES', 'WHERE', 'GROUP', 'ORDER'].includes(word)) inFrom[0] = word === 'FROM';
    return inFrom[0] && BEFORE_TABLE.includes(word) ? [nameAt(i + 1)] : [];
  });
  return { verb, name: nameAt(start + 1), newName, sources, ifExists: beginsIfExists(tokens, 2) };
}

/** Splits a script into its statements. A trigger contains semicolons, and ends with `; END`.
 *  @type {(script: string) => string[]} */
function split(script) {
  const lexer = new Lexer(script), statements = [];
  /** @type {string[]} */ let tokens = [];
  let start = 0;
  for (let token; (token = lexer.next());) {
    if (token !== ';' || (createsTrigger(tokens) && (tokens.at(-2) !== ';' || tokens.at(-1) !== 'END'))) {
      tokens.push(token);
      continue;
    }
    if (tokens.length > 0) statements.push(script.slice(start, lexer.at - 1));
    tokens = [];
    start = lexer.at;
  }
  if (tokens.length > 0) statements.push(script.slice(start));
  return statements;
}

/** @param {string[]} tokens */
function createsTrigger([first, second, third]) {
  return first === 'CREATE' && (second === 'TEMP' || second === 'TEMPORARY' ? third : second) === 'TRIGGER';
}

/**
 * @typedef {object} Control
 * @property {string} verb BEGIN, COMMIT, ROLLBACK, SAVEPOINT, RELEASE or ROLLBACK TO
 * @property {string} name the name of the savepoint
 * @property {boolean} readOnly whether BEGIN has libSQL's keyword READONLY
 */

/** The words that may follow the verb of a statement that begins or ends a transaction. */
const TRANSACTION_WORDS = ['DEFERRED', 'IMMEDIATE', 'EXCLUSIVE', 'READONLY', 'TRANSACTION'];

/** Parses the words of a `control`. It returns undefined for a syntax error.
 *  @type {(words: string[]) => Control | undefined} */
function parseControl([first, ...rest]) {
  const name = unquote(rest.at(-1) ?? ''), readOnly = rest.includes('READONLY');
  if (first === 'SAVEPOINT' || first === 'RELEASE') return { verb: first, name, readOnly };
  if (first === 'ROLLBACK' && rest.includes('TO')) return { verb: 'ROLLBACK TO', name, readOnly };
  const unnamed = rest.at(-2) === 'TRANSACTION' ? rest.slice(0, -1) : rest; // SQLite ignores the name of a transaction.
  if (!unnamed.every(word => TRANSACTION_WORDS.includes(word))) return undefined;
  return { verb: first === 'END' ? 'COMMIT' : first, name, readOnly };
}

// The meaning of pragmas. See api/client/testdata/pragmas.json for examples.

const MAINTENANCE_PRAGMAS = ['INCREMENTAL_VACUUM', 'OPTIMIZE', 'SHRINK_MEMORY', 'WAL_CHECKPOINT'];
const TUNING_PRAGMAS = [
  'ANALYSIS_LIMIT', 'AUTO_VACUUM', 'BUSY_TIMEOUT', 'CACHE_SIZE', 'CACHE_SPILL', 'CHECKPOINT_FULLFSYNC', 'FULLFSYNC',
  'JOURNAL_MODE', 'JOURNAL_SIZE_LIMIT', 'LOCKING_MODE', 'MMAP_SIZE', 'PAGE_SIZE', 'READ_UNCOMMITTED', 'SYNCHRONOUS',
  'TEMP_STORE', 'THREADS', 'WAL_AUTOCHECKPOINT',
];
const ALWAYS_OFF_PRAGMAS = [
  'CASE_SENSITIVE_LIKE', 'IGNORE_CHECK_CONSTRAINTS', 'LEGACY_ALTER_TABLE', 'QUERY_ONLY', 'RECURSIVE_TRIGGERS',
];

/** The pragmas whose values are stored in the database. */
const STORED_PRAGMAS = ['USER_VERSION', 'APPLICATION_ID'];

/** Returns the name and the value of a pragma. The value is empty only if there is none.
 *  @type {(words: string[]) => {name: string, value: string}} */
function parsePragma(words) {
  const [name = '', mark, ...rest] = words.slice(words[2] === '.' ? 3 : 1);
  const value = rest.filter(word => !['=', '+', ')'].includes(word)).map(unquote).join('');
  return { name: unquote(name), value: mark === '=' || mark === '(' ? value || '0' : '' };
}

/** Returns whether a pragma is a query that a node can answer, such as `table_info`.
 *  @param {string[]} words */
function describes(words) {
  const { name, value } = parsePragma(words);
  if (name === 'FOREIGN_KEYS') return false;
  if (name === 'DEFER_FOREIGN_KEYS' || STORED_PRAGMAS.includes(name)) return !value;
  return !isIgnored(name, value);
}

/** Returns whether a value turns a pragma on. SQLite takes a number beyond 32 bits for zero.
 *  @param {string} value */
function isOn(value) {
  const number = Number(value.match(/^(0X[\dA-F]+|\d+)/)?.[0]);
  return ['ON', 'YES', 'TRUE'].includes(value) || (number > 0 && number < 2 ** 31);
}

/** Returns whether a pragma only tunes or maintains the file, or sets a value that is always in effect.
 *  @type {(name: string, value: string) => boolean} */
function isIgnored(name, value) {
  if (TUNING_PRAGMAS.includes(name)) return value !== '';
  if (ALWAYS_OFF_PRAGMAS.includes(name)) return ['0', 'OFF', 'NO', 'FALSE'].includes(value);
  if (name === 'ENCODING') return value === 'UTF-8' || value === 'UTF8';
  return MAINTENANCE_PRAGMAS.includes(name);
}

// Results, from the JSON of a node to libSQL's ResultSet.

/** @typedef {'number' | 'bigint' | 'string'} IntMode */
/** @typedef {null | string | number | bigint | ArrayBuffer} Value */
/** @typedef {{length: number, [index: number]: Value, [name: string]: Value}} Row only the names are enumerable */

/**
 * @typedef {object} ResultSet
 * @property {string[]} columns
 * @property {string[]} columnTypes the declared types; that of an expression is empty
 * @property {Row[]} rows
 * @property {number} rowsAffected
 * @property {bigint | undefined} lastInsertRowid
 * @property {() => any} toJSON
 */

/**
 * @typedef {object} Reply the result of a statement after `parseReply`
 * @property {string[]} [columns]
 * @property {(string | null)[]} [types]
 * @property {any[][]} [rows]
 * @property {any} [rows_affected]
 * @property {any} [last_insert_id]
 */

/** Requests results in which every value keeps its type: only an integer has neither a fraction nor an exponent. */
const LOSSLESS = { rows: 'arrays', big_integers: 'numbers', infinity: 'numbers' };

/** @type {Record<IntMode, (digits: string) => number | bigint | string>} */
const INTEGERS = {
  number: digits => {
    if (Number.isSafeInteger(Number(digits))) return Number(digits);
    throw new RangeError(`a number cannot represent the integer ${digits}: set intMode to "bigint" or "string"`);
  },
  bigint: BigInt,
  string: String,
};

/** Matches a string or a number of JSON, and captures the number. */
const JSON_SCALAR = /"[^"\\]*(?:\\.[^"\\]*)*"|(-?\d[\d.eE+-]*)/g;

/** Parses JSON. An integer in an array becomes `{digits}`, unless a number is both wanted and exact. The other
 *  integers, such as offsets and ids, become strings if a number would round them.
 *  @type {(text: string, intMode: IntMode) => any} */
function parseReply(text, intMode) {
  if (intMode === 'number' && !/[[,:]-?\d{16}/.test(text)) return JSON.parse(text);
  return JSON.parse(text.replace(JSON_SCALAR, (token, number, at) => {
    if (!number || /[.eE]/.test(number)) return token;
    if (text[at - 1] !== ':') return `{"digits":"${number}"}`;
    return Number.isSafeInteger(Number(number)) ? token : `"${number}"`;
  }));
}

/** Parses the lines of a query's response: the columns, the rows, and possibly an error.
 *  @type {(text: string, intMode: IntMode) => Reply} */
function parseLines(text, intMode) {
  const rows = parseReply(`[${text.trimEnd().replaceAll('\n', ',')}]`, intMode);
  if (rows.at(-1).error) throw new KissVDBError(rows.at(-1));
  return { ...rows.shift(), rows };
}

/** Implements ResultSet. */
class Rows {
  /**
   * @param {Reply} reply
   * @param {IntMode} intMode
   */
  constructor({ columns = [], types = [], rows = [], rows_affected = 0, last_insert_id }, intMode) {
    this.columns = columns;
    this.columnTypes = types.map(type => type ?? '');
    this.rows = rows.map(rowBuilder(columns, intMode));
    /** @type {number} */
    this.rowsAffected = rows_affected;
    this.lastInsertRowid = last_insert_id === undefined ? undefined : BigInt(last_insert_id);
  }

  toJSON() {
    const { columns, columnTypes, rowsAffected } = this;
    const rows = this.rows.map(row => Array.from(row, valueToJSON));
    return { columns, columnTypes, rows, rowsAffected, lastInsertRowid: this.lastInsertRowid?.toString() ?? null };
  }
}

/** Returns a function that converts an array to a Row. A name belongs to its first column, and `length` to none.
 *  @type {(columns: string[], intMode: IntMode) => (values: any[]) => Row} */
function rowBuilder(columns, intMode) {
  // An index is also the name of a property, which its column keeps.
  const taken = new Set(['length', ...columns.map((_, i) => `${i}`)]);
  const named = columns.map(name => !taken.has(name) && Boolean(taken.add(name)));
  // The copies of this object share its layout, and even a column named __proto__ is an ordinary property of them.
  const empty = Object.fromEntries(columns.filter((_, i) => named[i]).map(name => [name, null]));
  return values => {
    /** @type {any} */ const row = { ...empty };
    for (let i = 0; i < values.length; i++) {
      const value = decodeValue(values[i], intMode);
      if (named[i]) row[columns[i]] = value;
      Object.defineProperty(row, i, { value });
    }
    return Object.defineProperty(row, 'length', { value: values.length });
  };
}

/** @type {(value: any, intMode: IntMode) => Value} */
function decodeValue(value, intMode) {
  if (value === null || typeof value !== 'object') return value;
  if (value.digits) return INTEGERS[intMode](value.digits);
  const chars = atob(value.blob), bytes = new Uint8Array(chars.length);
  for (let i = 0; i < chars.length; i++) bytes[i] = chars.charCodeAt(i);
  return bytes.buffer;
}

/** @param {Value} value */
function valueToJSON(value) {
  if (typeof value === 'bigint') return `${value}`;
  if (!(value instanceof ArrayBuffer)) return value;
  return btoa(Array.from(new Uint8Array(value), byte => String.fromCharCode(byte)).join(''));
}

// Statements and their arguments.

/** @typedef {Value | boolean | Uint8Array | Date} InValue a number is bound as a REAL, and a Date as its Unix ms */
/** @typedef {InValue[] | Record<string, InValue>} InArgs */
/** @typedef {string | {sql: string, args?: InArgs}} InStatement */

/** @typedef {Syntax & {body: {sql: string, params: object}, size: number}} Prepared `size` is roughly in bytes */

/** The limits of a group, which is a list of writes that share a request. */
const MAX_GROUP = 1024, MAX_GROUP_BYTES = 2 ** 20;

/** Validates a statement and copies its arguments, which the caller may change afterwards.
 *  @type {(statement: InStatement | [string, InArgs?], intMode: IntMode) => Prepared} */
function prepare(statement, intMode) {
  const [sql, given] = typeof statement === 'string' ? [statement]
    : Array.isArray(statement) ? statement : [statement?.sql, statement?.args];
  const args = given ?? [];
  if (typeof sql !== 'string') throw new TypeError('a statement must be a string, or an object with sql and args');
  if (typeof args !== 'object') throw new TypeError(`args must be an array or an object, not a ${typeof args}`);
  let size = sql.length;
  const encode = (/** @type {any} */ value) => {
    size += value?.byteLength ?? value?.length ?? 8;
    return encodeValue(value, intMode);
  };
  const params = Array.isArray(args) ? Array.from(args, encode)
    : Object.fromEntries(Object.entries(args).map(([name, value]) => [name, encode(value)]));
  return { ...classify(sql), body: { sql, params }, size };
}

/** Converts an argument to the parameter that libSQL binds for a local file.
 *  @type {(value: unknown, intMode: IntMode) => unknown} */
function encodeValue(value, intMode) {
  switch (typeof value) {
    case 'string':
      return value.replace(/\p{Surrogate}/gu, '\ufffd');
    case 'number':
      if (Number.isFinite(value)) return real(value);
      throw new RangeError(`an argument must be a finite number, not ${value}`);
    case 'bigint':
      if (BigInt.asIntN(64, value) === value) return value;
      throw new RangeError(`the bigint ${value} does not fit into a 64-bit integer`);
    case 'boolean':
      return encodeValue(INTEGERS[intMode](value ? '1' : '0'), intMode);
  }
  if (value === null) return null;
  if (value instanceof Date) return encodeValue(value.getTime(), intMode);
  if (value instanceof ArrayBuffer) return new Uint8Array(value.slice(0));
  if (ArrayBuffer.isView(value)) return new Uint8Array(value.buffer, value.byteOffset, value.byteLength).slice();
  const type = value === undefined ? 'undefined' : `a value of type ${Object(value).constructor?.name ?? 'Object'}`;
  throw new TypeError(`${type} cannot be passed as an argument to the database`);
}

/** Returns whether a statement only reads, and does not depend on the state of a connection.
 *  @param {Prepared} statement */
function isQuery({ kind, words, counters }) {
  return kind === 'pragma' ? describes(words) : kind === 'read' && counters.length === 0;
}

/** Returns the writes from `start` on that can share a request. It returns none if that statement is no write.
 *  @type {(statements: Prepared[], start: number) => Prepared[]} */
function groupAt(statements, start) {
  let end = start;
  for (let size = 0; statements[end]?.kind === 'write' && end - start < MAX_GROUP; end++) {
    size += statements[end].size;
    if (size > MAX_GROUP_BYTES && end > start) break;
  }
  return statements.slice(start, end);
}

// The state that SQLite keeps for a connection, and that the nodes do not keep.

/**
 * @typedef {object} OpenTransaction
 * @property {Transaction} tx
 * @property {boolean} readOnly
 * @property {boolean} keysOn the current setting of foreign keys
 * @property {boolean} keysFixed whether the transaction began with foreign keys off, which then lasts until its end
 * @property {string[]} verbs the verbs of its writes
 * @property {string[]} savepoints the open savepoints, but only if the first of them began the transaction
 */

/** @param {string} sql */
const bare = sql => ({ sql, params: [] });

const transactionEnded = () => new KissVDBError({ error: 'transaction_ended', message: 'The transaction is closed' });

/** @param {unknown} error */
const hasEnded = error => error instanceof KissVDBError && error.code === 'transaction_ended';

/** Runs the statements of one call of a client, or of one transaction. Its methods must not be called concurrently. */
class Connection {
  #database;
  #keys;
  /** @type {OpenTransaction | undefined} */ #open;
  /** Whether every statement belongs to the transaction that `begin` has begun, and so must fail after its end. */
  #confined = false;

  /**
   * @param {Database} database
   * @param {ForeignKeys} keys
   */
  constructor(database, keys) {
    this.#database = database;
    this.#keys = keys;
  }

  get inTransaction() { return this.#open !== undefined; }

  /** Begins the transaction of all later statements.
   *  @type {(readOnly: boolean, keysOn?: boolean) => Promise<void>} */
  async begin(readOnly, keysOn = this.#keys.on) {
    this.#confined = true;
    await this.#begin(readOnly, keysOn);
  }

  /** @type {(readOnly: boolean, keysOn?: boolean) => Promise<OpenTransaction>} */
  async #begin(readOnly, keysOn = this.#keys.on) {
    const { deferred } = this.#keys;
    this.#keys.deferred = false;
    const tx = await this.#database.begin(readOnly);
    const open = { tx, readOnly, keysOn: true, keysFixed: !keysOn, verbs: [], savepoints: [] };
    this.#open = open;
    try {
      await this.#switchKeys(open, keysOn);
      if (deferred && !readOnly) await this.#database.write([bare('PRAGMA defer_foreign_keys=ON')], tx);
    } catch (error) {
      await this.rollback();
      throw error;
    }
    return open;
  }

  async commit() {
    const open = this.#open;
    if (!open) throw transactionEnded();
    this.#open = undefined;
    await open.tx.commit();
  }

  /** Ends the transaction, if there is one. It cannot fail, because the transaction's timeout has the same effect. */
  async rollback() {
    const open = this.#open;
    this.#open = undefined;
    await open?.tx.rollback().catch(() => {});
  }

  /** Runs statements in order, and appends their replies. After an error, `replies` thus ends before its statement.
   *  @type {(statements: Prepared[], replies: Reply[]) => Promise<void>} */
  async run(statements, replies) {
    try {
      while (replies.length < statements.length) {
        if (this.#confined && !this.#open) throw transactionEnded();
        const group = groupAt(statements, replies.length);
        if (group.length > 0) await this.#writeInOrder(group, replies);
        else replies.push(await this.#runAlone(statements[replies.length]));
      }
    } catch (error) {
      if (hasEnded(error)) await this.rollback();
      throw error;
    }
  }

  /** @type {(statement: Prepared) => Promise<Reply>} */
  async #runAlone(statement) {
    if (statement.kind === 'several') throw refusal('there is more behind the end of the statement');
    if (statement.kind === 'pragma') return this.#pragma(statement);
    if (statement.kind === 'read') {
      checkCounters(statement, this.#open?.verbs ?? []);
      return this.#database.read(statement.body, this.#open?.tx);
    }
    if (statement.kind === 'control') await this.#control(statement);
    return {};
  }

  /** Runs writes in one request. If that is refused, the writes before the failing one must still take effect.
   *  @type {(group: Prepared[], replies: Reply[]) => Promise<void>} */
  async #writeInOrder(group, replies) {
    try {
      replies.push(...await this.write(group));
    } catch (error) {
      // With foreign keys off, a part of the group could leave a rebuild half done.
      if (!isRefused(error) || (!this.#open && !this.#keys.on)) throw error;
      const cut = error.operation ?? Math.floor(group.length / 2), start = replies.length;
      if (cut === 0) throw error;
      try {
        await this.#writeInOrder(group.slice(0, cut), replies);
      } catch (earlier) {
        if (!hasEnded(earlier)) throw earlier;
        // The refusal has ended the transaction, and is the error to report.
        await this.rollback();
        replies.length = start + (error.operation ?? 0);
        throw error;
      }
      const rest = group.slice(cut);
      // The commit of the first part has reset the counters.
      if (!this.#open && rest.some(({ counters }) => counters.length > 0)) throw error;
      await this.#writeInOrder(rest, replies);
    }
  }

  /** Runs a group of writes atomically.
   *  @type {(group: Prepared[]) => Promise<Reply[]>} */
  async write(group) {
    const open = this.#open, verbs = [...open?.verbs ?? []];
    for (const statement of group) {
      checkCounters(statement, verbs);
      if (!verbs.includes(statement.words[0])) verbs.push(statement.words[0]);
    }
    const { rebuilds } = this.#keys, keysOff = rebuilds.checkDrops(group, !(open?.keysOn ?? this.#keys.on));
    try {
      if (open && keysOff) await this.#switchKeys(open, false);
      const replies = keysOff && !open ? await this.#writeWithKeysOff(group)
        : await this.#database.write(group.map(({ body }) => body), open?.tx);
      if (open) open.verbs = verbs;
      else this.#keys.deferred = false;
      for (const write of group) rebuilds.note(write, keysOff);
      return replies;
    } catch (error) {
      for (const write of group) rebuilds.note(write, keysOff, error);
      throw error;
    }
  }

  /** @type {(group: Prepared[]) => Promise<Reply[]>} */
  #writeWithKeysOff(group) {
    const hasRow = (/** @type {string} */ sql) => this.#database.read(bare(sql)).then(({ rows }) => !!rows?.length, () => false);
    return this.#writeAfter('PRAGMA foreign_keys=OFF', group).catch(async error => {
      if (!await this.#keys.rebuilds.excuses(group, error, hasRow)) throw error;
      return this.#writeAfter('PRAGMA foreign_keys=UNCHECKED', group);
    });
  }

  /** Runs a pragma and writes in a transaction of their own.
   *  @type {(pragma: string, group: Prepared[]) => Promise<Reply[]>} */
  async #writeAfter(pragma, group) {
    const { tx } = await this.#begin(false, true);
    try {
      await this.#database.write([bare(pragma)], tx);
      const replies = await this.#database.write(group.map(({ body }) => body), tx);
      await this.commit();
      return replies;
    } finally {
      await this.rollback();
    }
  }

  /** @type {(statement: Prepared) => Promise<Reply>} */
  async #pragma({ words, body }) {
    const { name, value } = parsePragma(words), open = this.#open;
    if (name === 'LEGACY_ALTER_TABLE' && value) this.#keys.rebuilds.legacy = isOn(value);
    if (describes(words)) return this.#database.read(body, open?.tx);
    if (name === 'FOREIGN_KEYS' && !value) {
      const on = open?.keysOn ?? this.#keys.on;
      return { columns: ['foreign_keys'], types: [null], rows: [[{ digits: on ? '1' : '0' }]] };
    }
    if (name === 'FOREIGN_KEYS') {
      // SQLite ignores this pragma within a transaction, but migrations send it there to keep their child rows.
      if (!open) this.#keys.on = isOn(value);
      else if (!open.keysFixed) await this.#switchKeys(open, isOn(value));
    } else if (name === 'DEFER_FOREIGN_KEYS') {
      if (!open) this.#keys.deferred = isOn(value);
      else if (!open.readOnly) await this.#database.write([body], open.tx);
    } else if (STORED_PRAGMAS.includes(name)) {
      await this.#database.write([body], open?.tx);
    }
    return {};
  }

  /** @type {(open: OpenTransaction, on: boolean) => Promise<void>} */
  async #switchKeys(open, on) {
    if (open.keysOn === on) return;
    if (!open.readOnly) await this.#database.write([bare(`PRAGMA foreign_keys=${on ? 'ON' : 'OFF'}`)], open.tx);
    open.keysOn = on;
  }

  /** @param {Prepared} statement */
  async #control({ words, body }) {
    const control = parseControl(words);
    if (!control) throw refusal(`syntax error in ${body.sql.trim()}`);
    const { verb, name, readOnly } = control;
    if (verb === 'BEGIN') {
      if (this.#open) throw refusal('cannot start a transaction within a transaction');
      await this.#begin(readOnly);
    } else if (verb === 'COMMIT' || verb === 'ROLLBACK') {
      if (!this.#open) throw refusal(`cannot ${verb.toLowerCase()} - no transaction is active`);
      await (verb === 'COMMIT' ? this.commit() : this.rollback());
    } else {
      await this.#savepoint(verb, name, body);
    }
  }

  /** As in SQLite, a savepoint outside a transaction begins one, and its release commits.
   *  @type {(verb: string, name: string, body: Prepared['body']) => Promise<void>} */
  async #savepoint(verb, name, body) {
    const begins = !this.#open;
    if (begins && verb !== 'SAVEPOINT') throw refusal(`no such savepoint: ${name.toLowerCase()}`);
    const { tx, savepoints } = this.#open ?? await this.#begin(false);
    await this.#database.write([body], tx);
    if (!begins && savepoints.length === 0) return;
    if (verb === 'SAVEPOINT') savepoints.push(name);
    else savepoints.length = savepoints.lastIndexOf(name) + (verb === 'RELEASE' ? 0 : 1);
    if (savepoints.length === 0) await this.commit();
  }
}

/** Refuses a statement that would read a counter that none of the earlier writes of its transaction has set.
 *  @type {(statement: Prepared, verbs: string[]) => void} */
function checkCounters({ counters }, verbs) {
  const inserted = INSERT_VERBS.some(verb => verbs.includes(verb));
  const changed = inserted || verbs.includes('UPDATE') || verbs.includes('DELETE');
  if (counters.every(counter => (counter === 'LAST_INSERT_ROWID' ? inserted : changed))) return;
  throw refusal('last_insert_rowid() and changes() see only the writes of their own transaction: '
    + 'use a transaction, RETURNING, or the result of the write');
}

// The requests for statements.

/**
 * @typedef {object} LibsqlOptions
 * @property {IntMode} [intMode] the type of integers in results; by default `number`, which fails beyond 2^53
 * @property {number} [transaction_timeout_ms] how long a transaction may be idle; 5,000 by default, at most 60,000
 */

/** How often, and how many at a time, the queries of a batch are sent outside a transaction. */
const SNAPSHOT_ATTEMPTS = 3, CONCURRENT_QUERIES = 16;

/** Sends statements through a KissVDB client. Its methods throw the errors of that client. */
class Database {
  #db;
  #timeout;

  /**
   * @param {KissVDB} db
   * @param {LibsqlOptions} options
   */
  constructor(db, { intMode = 'number', transaction_timeout_ms, ...others }) {
    const [unknown] = Object.keys(others);
    if (!(db instanceof KissVDB)) throw new TypeError('the first argument must be a client from new KissVDB(...)');
    if (unknown) throw new TypeError(`unknown option ${unknown}; known are intMode, transaction_timeout_ms`);
    if (!Object.hasOwn(INTEGERS, intMode)) throw new TypeError('intMode must be "number", "bigint" or "string"');
    this.#db = db.with({ parse: undefined });
    this.#timeout = transaction_timeout_ms;
    this.intMode = intMode;
  }

  #parse = (/** @type {string} */ text) => parseReply(text, this.intMode);

  /** Lines have no limit on rows. They are read as a whole, so a query also fails over in the middle of its result. */
  #asLines = { accept: 'application/x-ndjson', parse: (/** @type {string} */ text) => parseLines(text, this.intMode) };

  /** @param {boolean} readOnly */
  begin(readOnly) { return this.#db.begin({ mode: readOnly ? 'read' : 'immediate', timeout_ms: this.#timeout }); }

  /**
   * @param {Prepared['body']} query
   * @param {Transaction} [tx]
   * @param {(offset: number) => void} [onOffset]
   * @returns {Promise<Reply>}
   */
  read(query, tx, onOffset) {
    const body = { ...query, ...LOSSLESS };
    if (tx) return tx.queryCall(body, this.#asLines);
    return this.#db.call('POST', '/v1/sql/query', { ...this.#asLines, body, reads: true, onOffset });
  }

  /** Runs writes atomically.
   *  @type {(statements: Prepared['body'][], tx?: Transaction) => Promise<Reply[]>} */
  async write(statements, tx) {
    const body = { ...(statements.length === 1 ? statements[0] : { statements }), ...LOSSLESS };
    const call = { parse: this.#parse };
    const reply = await (tx ? tx.execCall(body, call) : this.#db.call('POST', '/v1/sql/exec', { ...call, body }));
    return reply.results ?? [reply];
  }

  /**
   * Tries to run queries on one snapshot without a transaction, which would write to the Raft log. That succeeds if all
   * are answered at the same offset. It returns no replies if writes keep intervening.
   * @type {(queries: Prepared['body'][]) => Promise<PromiseSettledResult<Reply>[] | undefined>}
   */
  async readTogether(queries) {
    for (let attempt = 0; attempt < SNAPSHOT_ATTEMPTS; attempt++) {
      const offsets = new Set(), outcomes = [];
      while (outcomes.length < queries.length && offsets.size <= 1) {
        const next = queries.slice(outcomes.length, outcomes.length + CONCURRENT_QUERIES);
        const replies = next.map(query => this.read(query, undefined, offset => offsets.add(offset)));
        outcomes.push(...await Promise.allSettled(replies));
        if (outcomes.some(({ status }) => status === 'rejected')) return outcomes;
      }
      if (offsets.size <= 1) return outcomes;
    }
    return undefined;
  }

  /** @param {Prepared['body']} query */
  follow(query) { return this.#db.with({ parse: this.#parse }).liveCall({ statements: [query], ...LOSSLESS }); }
}

// The steps by which a client replaces a table. Decision 62 gives the reasons for the rules.

const REMEDY = 'to rebuild the table, run PRAGMA foreign_keys=OFF, create its replacement and fill it with '
  + 'INSERT ... SELECT, or use one transaction; to drop it for good, first drop or delete what refers to it';

/** @type {(error: unknown) => error is Error} */
const isKeyError = error => isRefused(error) && /foreign key (constraint failed|mismatch)/i.test(error.message);

/** Follows the writes of one client. */
class Rebuilds {
  /** Whether the client has asked for legacy_alter_table, which the nodes refuse. */
  legacy = false;
  #creations = 0;
  /** What the client has done to each table, as in internal/sqltext/rebuild.go.
   *  @type {Record<string, {creation: number, mayBeOld?: boolean, copies?: Set<string>, formerName?: string,
   *    isCopy?: boolean, scratch?: boolean, heldFor?: string, setAside?: boolean}>} */
  #tables = Object.create(null);

  /** @param {string} name */
  #table(name) { return this.#tables[name] ??= { creation: 0 }; }

  /** Records a write and its error, if it has failed. It adds the remedy to the error of a drop.
   *  @type {(write: Prepared, keysOff: boolean, error?: unknown) => void} */
  note(write, keysOff, error = undefined) {
    const { verb, name, newName, sources, ifExists } = parseChange(write), table = this.#table(name), { heldFor } = table;
    const mayBeOld = !!error || ifExists;
    if (verb === 'CREATE') Object.assign(table, { creation: ++this.#creations, scratch: keysOff && !error, mayBeOld });
    for (const source of sources.filter(source => source !== name).map(name => this.#table(name))) {
      if ((source.mayBeOld ? 0 : source.creation) >= table.creation) continue;
      if (source.heldFor && source.heldFor !== name && this.#table(source.heldFor).creation) continue;
      source.copies = error ? undefined : (source.copies ?? new Set()).add(name);
      if (!error || (keysOff && (isKeyError(error) || !source.scratch))) source.heldFor = error ? name : '';
      table.isCopy ||= !error;
    }
    if (verb === 'DROP' && isKeyError(error) && !error.message.endsWith(REMEDY)) error.message += `: ${REMEDY}`;
    if (error || (verb !== 'DROP' && !newName)) return;
    if (newName) this.#tables[newName] = { creation: 0, formerName: table.isCopy ? '' : name, heldFor, setAside: this.legacy };
    for (const copy of table.copies ?? []) this.#table(copy).scratch = false;
    delete this.#tables[name];
  }

  /** Returns whether writes must run with foreign keys off. It refuses once to drop a table whose copy has failed.
   *  @type {(writes: Prepared[], keysOff: boolean) => boolean} */
  checkDrops(writes, keysOff) {
    const changes = writes.some(({ words }) => words[0] === 'DROP') ? writes.map(parseChange) : [];
    const drops = changes.filter(({ verb }) => verb === 'DROP').map(({ name }) => name);
    const held = drops.find(name => this.#table(name).heldFor && !changes.some(({ sources }) => sources.includes(name)));
    if (!held) return keysOff || drops.some(name => this.#table(name).setAside);
    this.#table(held).heldFor = '';
    throw refusal(`DROP TABLE ${held} was not run, because copying the table's rows has failed: `
      + 'copy them first, or repeat the statement to discard them');
  }

  /** Returns whether refused writes are steps of a rebuild, which must be repeated without the check of foreign keys.
   *  @type {(writes: Prepared[], error: unknown, hasRow: (query: string) => Promise<boolean>) => Promise<boolean>} */
  async excuses(writes, error, hasRow) {
    const changes = writes.map(parseChange);
    const keepsRows = writes.every(({ words }, i) => ['CREATE', 'DROP'].includes(words[0]) || changes[i].newName);
    if (!isKeyError(error) || !keepsRows) return false;
    for (const { name } of changes.filter(({ verb }) => verb === 'DROP')) {
      const { copies = [], formerName, setAside } = this.#table(name);
      // The references follow a rename, so they would miss a copy that has the former name.
      const candidates = [...copies].filter(copy => this.#table(copy).isCopy && copy !== formerName);
      const [original, ...filled] = [name, ...candidates].map(table => `EXISTS (SELECT 1 FROM "${table.replaceAll('"', '""')}")`);
      if (setAside || !filled.length || !await hasRow(`SELECT 1 WHERE ${original} <= (${filled.join(' OR ')})`)) return false;
    }
    return true;
  }
}

// PRAGMA foreign_keys, which the nodes forget at each commit. Decision 62 gives the reasons for the rules.

/** The setting of a client, and the progress of its rebuilds of tables. */
class ForeignKeys {
  rebuilds = new Rebuilds();
  /** Whether PRAGMA defer_foreign_keys waits for the next transaction. A write outside a transaction ends it. */
  deferred = false;
  #on = true;
  /** Numbers the switches and the calls of `isolate` in the order in which they begin. */
  #clock = 0;
  /** The number of the call that has made the current setting. */
  #switchedAt = 0;

  get on() { return this.#on; }

  set on(on) {
    this.#on = on;
    this.#switchedAt = ++this.#clock;
  }

  /** Calls `work` with a copy of the setting, which other calls can neither see nor change. Afterwards, a switch by
   *  `work` is taken over, unless a call that began later has switched the setting.
   *  @type {(work: (keys: ForeignKeys) => Promise<void>) => Promise<void>} */
  async isolate(work) {
    const copy = new ForeignKeys(), began = ++this.#clock;
    copy.#on = this.#on;
    copy.rebuilds = this.rebuilds;
    try {
      await work(copy);
    } finally {
      if (copy.#switchedAt > 0 && this.#switchedAt < began) {
        this.#on = copy.#on;
        this.#switchedAt = began;
      }
    }
  }
}

// The counterparts of libSQL's Client and Transaction.

/** @typedef {'write' | 'read' | 'deferred'} TransactionMode all but `read` take the write lock at the start */

/** Returns a client with the interface of libSQL's `Client`, which sends its statements through `db`.
 *  @type {(db: KissVDB, options?: LibsqlOptions) => LibsqlClient} */
export function libsql(db, options = {}) { return new LibsqlClient(db, options); }

/** The result of `libsql`. Its calls may run concurrently, and share only the setting of `PRAGMA foreign_keys`. */
export class LibsqlClient {
  #database;
  #keys = new ForeignKeys();
  /** @type {Set<LibsqlTransaction>} */ #transactions = new Set();
  closed = false;
  protocol = 'http';

  /**
   * @param {KissVDB} db
   * @param {LibsqlOptions} [options]
   */
  constructor(db, options = {}) { this.#database = new Database(db, options); }

  /** Runs one statement.
   *  @type {(statement: InStatement, args?: InArgs) => Promise<ResultSet>} */
  async execute(statement, args = []) {
    const { intMode } = this.#database;
    const prepared = prepare(typeof statement === 'string' ? [statement, args] : statement, intMode);
    if (prepared.words[0] === 'BEGIN' || prepared.words[0] === 'SAVEPOINT') {
      throw refusal('execute() cannot begin a transaction, because each call commits: use transaction() or batch()');
    }
    const [reply] = await runStatements(this.#connect(), [prepared], translate);
    return new Rows(reply, intMode);
  }

  /** Runs statements in one transaction. A batch that only reads takes the write lock only in the mode `write`.
   *  @type {(statements: (InStatement | [string, InArgs?])[], mode?: TransactionMode) => Promise<ResultSet[]>} */
  async batch(statements, mode = 'deferred') {
    checkMode(mode);
    const { intMode } = this.#database, prepared = prepareAll(statements, intMode), connection = this.#connect();
    const reads = mode !== 'write' && prepared.every(isQuery);
    const oneGroup = mode !== 'read' && this.#keys.on && groupAt(prepared, 0).length === prepared.length;
    let replies;
    if (reads || prepared.length === 0) replies = await this.#readAtOnce(prepared);
    else if (oneGroup) replies = await writeAtOnce(connection, prepared);
    replies ??= await runAtomically(connection, prepared, reads || mode === 'read', this.#keys.on);
    return replies.map(reply => new Rows(reply, intMode));
  }

  /** @type {(queries: Prepared[]) => Promise<Reply[] | undefined>} */
  async #readAtOnce(queries) {
    const outcomes = await this.#database.readTogether(queries.map(({ body }) => body));
    return outcomes?.map((outcome, i) => {
      if (outcome.status === 'rejected') throw translateInBatch(outcome.reason, i);
      return outcome.value;
    });
  }

  /** Like `batch`, but with foreign keys off, so that a drop keeps the child rows. The commit refuses orphans.
   *  @type {(statements: (InStatement | [string, InArgs?])[]) => Promise<ResultSet[]>} */
  async migrate(statements) {
    const { intMode } = this.#database, prepared = prepareAll(statements, intMode), connection = this.#connect();
    if (prepared.length === 0) return [];
    const replies = await runAtomically(connection, prepared, false, false);
    return replies.map(reply => new Rows(reply, intMode));
  }

  /** Begins a transaction. The caller must commit it, roll it back or close it.
   *  @type {(mode?: TransactionMode) => Promise<LibsqlTransaction>} */
  async transaction(mode = 'write') {
    checkMode(mode);
    const connection = this.#connect();
    await connection.begin(mode === 'read').catch(rethrow);
    const transaction = new LibsqlTransaction(connection, this.#database.intMode, this.#transactions);
    if (this.closed) transaction.close();
    this.#checkOpen();
    return transaction;
  }

  /** Runs the statements of a script until one fails. It rolls back a transaction that the script leaves open.
   *  Until it ends, it shares no `PRAGMA foreign_keys` with other calls.
   *  @type {(sql: string) => Promise<void>} */
  executeMultiple(sql) {
    return this.#keys.isolate(async keys => {
      const connection = this.#connect(keys);
      try {
        await runStatements(connection, prepareScript(sql), translate);
      } finally {
        await connection.rollback();
      }
    });
  }

  /** Fails, as it does for every remote database.
   *  @returns {Promise<undefined>} */
  async sync() { throw new LibsqlError('there is no embedded replica to sync', 'SYNC_NOT_SUPPORTED'); }

  /** Rolls back the open transactions, and makes later calls fail. The KissVDB client stays usable. */
  close() {
    this.closed = true;
    for (const transaction of this.#transactions) transaction.close();
  }

  /** Closes the client, and opens it again with foreign keys on. */
  async reconnect() {
    this.close();
    this.#keys = new ForeignKeys();
    this.closed = false;
  }

  #connect(keys = this.#keys) {
    this.#checkOpen();
    return new Connection(this.#database, keys);
  }

  #checkOpen() { if (this.closed) throw new LibsqlError('The client is closed', 'CLIENT_CLOSED'); }
}

/** An open transaction. Its calls run in the order in which they are made, and it continues if its node fails. */
export class LibsqlTransaction {
  /** @type {Connection} */ #connection;
  #intMode;
  #open;
  /** @type {Promise<unknown>} Resolves when all calls so far have completed. */
  #idle = Promise.resolve();

  /**
   * @param {any} connection
   * @param {IntMode} intMode
   * @param {Set<LibsqlTransaction>} open holds the transaction until it is closed
   */
  constructor(connection, intMode, open) {
    this.#connection = connection;
    this.#intMode = intMode;
    this.#open = open.add(this);
  }

  /** @returns {boolean} */
  get closed() { return !this.#open.has(this); }

  /** @type {(statement: InStatement, args?: InArgs) => Promise<ResultSet>} */
  async execute(statement, args = []) {
    const prepared = prepare(typeof statement === 'string' ? [statement, args] : statement, this.#intMode);
    const [reply] = await this.#inTurn(() => runStatements(this.#connection, [prepared], translate));
    return new Rows(reply, this.#intMode);
  }

  /** Runs statements until one fails. The statements before that one keep their effect.
   *  @type {(statements: (InStatement | [string, InArgs?])[]) => Promise<ResultSet[]>} */
  async batch(statements) {
    const prepared = prepareAll(statements, this.#intMode);
    const replies = await this.#inTurn(() => runStatements(this.#connection, prepared, translateInBatch));
    return replies.map(reply => new Rows(reply, this.#intMode));
  }

  /** @type {(sql: string) => Promise<void>} */
  async executeMultiple(sql) {
    const prepared = prepareScript(sql);
    await this.#inTurn(() => runStatements(this.#connection, prepared, translate));
  }

  /** @returns {Promise<void>} */
  commit() { return this.#inTurn(() => this.#connection.commit().catch(rethrow)); }

  /** Discards the changes. It does nothing if the transaction has ended.
   *  @returns {Promise<void>} */
  rollback() { return this.#inTurn(() => this.#connection.rollback()); }

  /** Like `rollback`, but does not wait. */
  close() {
    this.#open.delete(this);
    this.rollback();
  }

  /** @type {<T>(work: () => Promise<T>) => Promise<T>} */
  #inTurn(work) {
    const result = this.#idle.then(work).finally(() => {
      if (!this.#connection.inTransaction) this.#open.delete(this);
    });
    this.#idle = result.catch(() => {});
    return result;
  }
}

/** @type {(error: unknown) => never} */
function rethrow(error) { throw translate(error); }

/** @param {TransactionMode} mode */
function checkMode(mode) {
  if (['write', 'read', 'deferred'].includes(mode)) return;
  throw new RangeError(`the mode of a transaction must be "write", "read" or "deferred", not ${JSON.stringify(mode)}`);
}

/** @type {(statements: (InStatement | [string, InArgs?])[], intMode: IntMode) => Prepared[]} */
function prepareAll(statements, intMode) {
  if (!Array.isArray(statements)) throw new TypeError('a batch must be an array of statements');
  return statements.map(statement => prepare(statement, intMode));
}

/** @param {string} sql */
function prepareScript(sql) {
  if (typeof sql !== 'string') throw new TypeError('a script must be a string');
  return prepareAll(split(sql), 'number');
}

/** Runs statements in order. `explain` converts an error, and receives the index of its statement.
 *  @type {(connection: Connection, statements: Prepared[], explain: typeof translateInBatch) => Promise<Reply[]>} */
async function runStatements(connection, statements, explain) {
  /** @type {Reply[]} */ const replies = [];
  try {
    await connection.run(statements, replies);
    return replies;
  } catch (error) {
    throw explain(error, replies.length);
  }
}

/** Runs a batch in one request. It returns no replies if the request is too large.
 *  @type {(connection: Connection, group: Prepared[]) => Promise<Reply[] | undefined>} */
async function writeAtOnce(connection, group) {
  try {
    return await connection.write(group);
  } catch (error) {
    if (!isRefused(error)) throw translate(error);
    if (error.code === 'payload_too_large') return undefined;
    const index = group.length === 1 ? 0 : error.operation;
    throw index === undefined ? translate(error) : translateInBatch(error, index);
  }
}

/** @type {(connection: Connection, statements: Prepared[], readOnly: boolean, keysOn: boolean) => Promise<Reply[]>} */
async function runAtomically(connection, statements, readOnly, keysOn) {
  await connection.begin(readOnly, keysOn).catch(rethrow);
  try {
    const replies = await runStatements(connection, statements, translateInBatch);
    await connection.commit().catch(rethrow);
    return replies;
  } finally {
    await connection.rollback();
  }
}

// Live queries of Drizzle.

/**
 * Yields the result of a Drizzle query, and yields it again when it has changed, as `KissVDB.live` does:
 *
 *     for await (const { rows } of live(db, orm.query.users.findMany({ with: { posts: true } }))) show(rows);
 *
 * `rows` is what awaiting the query would return, so for `findFirst` it is one row or undefined.
 * @type {<T>(db: KissVDB, query: {execute(): Promise<T>}, options?: {intMode?: IntMode})
 *   => AsyncGenerator<{offset: number, rows: T}, void>}
 */
export function live(db, query, options = {}) {
  const database = new Database(db, options), { intMode } = database;
  const builder = /** @type {any} */ (query), compiled = builder?.prepare?.() ?? builder?._prepare?.() ?? query;
  if (typeof compiled?.getQuery !== 'function') {
    throw new TypeError('live takes a query of Drizzle that has not been awaited, such as orm.select().from(table)');
  }
  const { sql, params } = compiled.getQuery();
  const changes = database.follow(prepare([sql, params], intMode).body);
  async function* results() {
    try {
      for await (const { offset, results: [reply] } of changes) {
        yield { offset, rows: mapRows(compiled, new Rows(reply, intMode)) };
      }
    } catch (error) {
      throw translate(error);
    }
  }
  // A generator that waits for its next item ignores `return` and `throw`, so they must end the changes first.
  const generator = results();
  for (const name of /** @type {const} */ (['return', 'throw'])) {
    const finish = generator[name].bind(generator);
    generator[name] = (/** @type {any} */ value) => changes.return().then(() => finish(value));
  }
  return generator;
}

/** Returns the value of a prepared query, in the way in which Drizzle maps the results of a batch.
 *  @type {(compiled: any, result: Rows) => any} */
function mapRows(compiled, result) {
  if (compiled.mapResult) return compiled.mapResult(result, true); // Only Drizzle 0.x has this method.
  const { executeMethod, mode, mapper = (/** @type {unknown[]} */ rows) => rows } = compiled;
  if (executeMethod === 'run') return result;
  const rows = result.rows.map(row => (mode === 'arrays' ? Array.from(row) : { ...row }));
  if (executeMethod === 'values') return rows;
  if (executeMethod === 'get') return rows.length ? mapper(rows.slice(0, 1))[0] : undefined;
  return mapper(rows);
}
