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
  const compiled = /** @type {any} */ (query)?.prepare?.() ?? query;
  if (typeof compiled?.getQuery !== 'function') {
    throw new TypeError('live takes a query of Drizzle that has not been awaited, such as orm.select().from(table)');
  }
  const { sql, params } = compiled.getQuery();
  const changes = database.follow(prepare([sql, params], intMode).body);
  async function* results() {
    try {
      for await (const { offset, results: [reply] } of changes) {
        yield { offset, rows: compiled.mapResult(new Rows(reply, intMode), true) }; // Drizzle maps a batch in this way.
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
