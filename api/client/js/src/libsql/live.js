// Live queries of Drizzle.

import { KissVDB } from '../../kissvdb.js';
import { Database } from './database.js';
import { translate } from './error.js';
import { Rows } from './result.js';
import { prepare } from './statement.js';

/** @typedef {import('./result.js').IntMode} IntMode */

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
