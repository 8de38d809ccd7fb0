// Filters of documents and of the metadata of vectors.

import { checkValues } from './check.js';
import { keepUser } from './credential.js';
import { invalid } from './error.js';
import { MAX_PAGE } from './state.js';

/** @typedef {import('./client.js').KissVDB} KissVDB */

/** @typedef {Record<string, any>} Filter such as `{city: 'Lima', age: {$gte: 18}}`; `undefined` in it is an error */

/** Fetches pages with `fetchPage`, and yields the items in `page[member]`, up to `limit` in total.
 *  @type {(db: KissVDB, fetchPage: (body: object) => Promise<any>, member: string,
 *    query: {filter: Filter, limit?: number}) => AsyncGenerator<any, void>} */
export async function* findMatching(db, fetchPage, member, { limit, ...query }) {
  let left = limit ?? Infinity;
  if (left < 0 || left !== Math.floor(left)) throw invalid('limit must be a whole number that is not negative');
  for (let after; left > 0;) {
    /** @type {Record<string, any>} */
    const page = await fetchPage({ ...query, limit: Math.min(db.page_size ?? MAX_PAGE, left), after });
    yield* page[member];
    after = page.next;
    left = after ? left - page[member].length : 0;
  }
}

/** Repeats a request, which deletes up to 10,000 items, until nothing matches.
 *  @type {(db: KissVDB, path: string, filter: Filter) => Promise<number>} */
export async function deleteMatching(db, path, filter) {
  const kept = keepUser(db);
  for (let deleted = 0, round = 0; ; round++) {
    const result = await kept.call('POST', path, { body: checkValues({ filter }), round });
    deleted += result.deleted;
    if (!result.more) return deleted;
  }
}
