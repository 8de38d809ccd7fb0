// The requests for statements.

import { KissVDB, Transaction } from '../../kissvdb.js';
import { INTEGERS, LOSSLESS, parseLines, parseReply } from './result.js';

/** @typedef {import('./result.js').IntMode} IntMode */
/** @typedef {import('./result.js').Reply} Reply */
/** @typedef {import('./statement.js').Prepared} Prepared */

/**
 * @typedef {object} LibsqlOptions
 * @property {IntMode} [intMode] the type of integers in results; by default `number`, which fails beyond 2^53
 * @property {number} [transaction_timeout_ms] how long a transaction may be idle; 5,000 by default, at most 60,000
 */

/** How often, and how many at a time, the queries of a batch are sent outside a transaction. */
const SNAPSHOT_ATTEMPTS = 3, CONCURRENT_QUERIES = 16;

/** Sends statements through a KissVDB client. Its methods throw the errors of that client. */
export class Database {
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
