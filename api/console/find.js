import { session } from './session.js';

const PAGE_SIZE = 100;

/**
 * Yields the documents or vectors that match a query. It fetches each page when its first item is needed.
 * @param {'doc' | 'vector'} model
 * @param {string} collection
 * @param {{filter?: import('./conditions.js').Filter, sort?: string[]}} query
 * @param {(count: number) => void} counted receives the number of all matches
 * @returns {AsyncGenerator<any, void>}
 */
export async function* find(model, collection, query, counted) {
  let after;
  do {
    /** @type {any} */
    const found = await session.db.call('POST', `/v1/${model}/${encodeURIComponent(collection)}/find`,
      { body: { ...query, limit: PAGE_SIZE, after, count: !after || undefined }, reads: true });
    if (!after) counted(found.count);
    yield* model === 'doc' ? found.documents : found.points;
    after = found.next;
  } while (after);
}
