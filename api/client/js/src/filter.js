// Filters of documents and of the metadata of vectors.

import { checkValues } from './check.js';

/** @typedef {import('./client.js').KissVDB} KissVDB */

/** @typedef {Record<string, any>} Filter such as `{city: 'Lima', age: {$gte: 18}}`; `undefined` in it is an error */

/** Repeats a request, which deletes up to 10,000 items, until nothing matches.
 *  @type {(db: KissVDB, path: string, filter: Filter) => Promise<number>} */
export async function deleteMatching(db, path, filter) {
  for (let deleted = 0, round = 0; ; round++) {
    const result = await db.call('POST', path, { body: checkValues({ filter }), round });
    deleted += result.deleted;
    if (!result.more) return deleted;
  }
}
