// Collections of vectors.

import { writeBatch } from './batch.js';
import { path } from './call.js';
import { OPTIONS, checkOptions, checkSearch, checkValues, refuseOptions } from './check.js';
import { keepUser } from './credential.js';
import { explainMissingRoute, invalid, orUndefined } from './error.js';
import { deleteMatching, findMatching } from './filter.js';
import { stringify } from './json.js';

/** @template T @typedef {import('./check.js').Input<T>} Input */
/** @typedef {import('./client.js').KissVDB} KissVDB */
/** @typedef {import('./error.js').Outcome} Outcome */
/** @typedef {import('./filter.js').Filter} Filter */

/** @typedef {number[] | Float32Array} Vector */
/** @typedef {{id: string, vector?: Vector, meta?: any, ttl_ms?: number}} Point */
/**
 * @typedef {{id: string, score: number, meta: any, vector?: number[], vector_score?: number, text_score?: number}} Hit
 *   `meta` is null without `include_meta`; `vector` needs `include_vector`. A search with `text` reports the score in
 *   each ranking that has the hit, except on nodes of version 0.4.
 */

/**
 * @typedef {{vector: Vector, text?: string, k: number, filter?: Filter, include_meta?: boolean, exact?: boolean,
 *   ef?: number, min_score?: number, group_by?: string, group_limit?: number, include_vector?: boolean,
 *   language?: string, in?: Record<string, number>, prefix?: boolean, match?: 'any' | 'all', syntax?: 'plain',
 *   text_weight?: number}} Search as described in docs/VECTORS.md
 */

/** A collection of vectors, searched by similarity. */
export class Vectors {
  /**
   * @param {KissVDB} db
   * @param {string} name
   */
  constructor(db, name) {
    this.db = db;
    this.name = name;
  }

  /** @type {(verb: string, body: any, reads?: boolean) => Promise<any>} */
  async #post(verb, body, reads = false) {
    return this.db.call('POST', path`/v1/vector/${this.name}/${verb}`, { body: checkValues(body), reads });
  }

  /** Creates the collection. If it exists, the error is `already_exists`. With `exist_ok`, an existing collection is
   *  accepted if it has the same dimension and metric.
   *  @type {(dim: number, metric?: 'cosine' | 'dot' | 'euclidean', options?: {exist_ok?: boolean}) => Promise<void>} */
  async create(dim, metric = 'cosine', options = {}) {
    const { exist_ok } = checkOptions(options, ['exist_ok']), db = keepUser(this.db);
    try {
      return await db.call('POST', path`/v1/vector/${this.name}`, { body: { dim, metric } });
    } catch (/** @type {any} */ error) {
      if (!exist_ok || error?.code !== 'already_exists') throw error;
      const existing = await db.with({ consistency: 'linearizable' }).vectors(this.name).describe();
      if (existing.dim === dim && existing.metric === metric) return undefined;
      error.message = `collection ${this.name} exists with dim ${existing.dim} and metric ${existing.metric}, `
        + `not dim ${dim} and metric ${metric}`;
      throw error;
    }
  }

  /** Returns the collection's settings and statistics.
   *  @returns {Promise<{dim: number, metric: string, count: number, deleted: number, unindexed: number,
   *    memory: number}>} */
  describe() { return this.db.call('GET', path`/v1/vector/${this.name}`); }

  /** Removes the collection with all its vectors.
   *  @returns {Promise<void>} */
  drop() { return this.db.call('DELETE', path`/v1/vector/${this.name}`); }

  /** Inserts a vector. If its id exists, the error is `already_exists`.
   *  @type {(point: Input<Point>) => Promise<void>} */
  add(point) { return this.#post('add', point); }

  /** Inserts a vector, or replaces the one with the same id.
   *  @type {(point: Input<Point>) => Promise<void>} */
  upsert(point) { return this.#post('upsert', point); }

  /** Changes the vector or the metadata of an existing point. `meta_patch` is a JSON merge patch of the metadata.
   *  @type {(point: Input<Point> & {meta_patch?: any}) => Promise<void>} */
  update(point) { return this.#post('update', point); }

  /** Removes a vector. If it does not exist, the error is `not_found`.
   *  @type {(id: string) => Promise<void>} */
  delete(id) { return this.#post('delete', { id }); }

  /** Upserts any number of vectors independently. The result of a refused point has an `error`. The points are sent
   *  in order, in as many requests as the nodes' limits require. If a request fails, the earlier requests stay in
   *  effect, and the KissVDBError has their `results`.
   *  @type {(items: readonly Input<Point>[]) => Promise<({id: string} & Outcome)[]>} */
  async upsertBatch(items) {
    items.forEach(item => checkOptions(item, OPTIONS.point));
    return writeBatch(this.db, path`/v1/vector/${this.name}/upsert_batch`, 'items', items);
  }

  /** Deletes any number of vectors. It sends requests and reports errors as `upsertBatch` does.
   *  @type {(ids: readonly string[]) => Promise<({id: string} & Outcome)[]>} */
  async deleteBatch(ids) { return writeBatch(this.db, path`/v1/vector/${this.name}/delete_batch`, 'ids', ids); }

  /** Deletes the vectors whose metadata matches, and returns their number. The filter must not be empty.
   *  @param {Filter} filter */
  deleteMatching(filter) { return deleteMatching(this.db, path`/v1/vector/${this.name}/delete_matching`, filter); }

  /** Returns a vector exactly as it was written, or undefined if it does not exist.
   *  @type {(id: string) => Promise<{id: string, vector: number[], meta: any} | undefined>} */
  get(id) { return orUndefined(this.db.call('GET', path`/v1/vector/${this.name}/get`, { query: { id } })); }

  /** Yields all vectors, in byte order of their ids.
   *  @returns {AsyncGenerator<{id: string, vector: number[], meta: any}, void>} */
  list() { return this.db.lines('GET', path`/v1/vector/${this.name}/list`); }

  /**
   * Yields up to `limit` points whose metadata matches, by default all, in byte order of their ids. Points are fetched
   * in pages, so the result is not a snapshot.
   * @type {(filter?: Filter, options?: {limit?: number, include_vector?: boolean})
   *   => AsyncGenerator<{id: string, meta: any, vector?: number[]}, void>}
   */
  async *find(filter = {}, options = {}) {
    const query = { ...checkOptions(options, ['limit', 'include_vector']), filter };
    const kept = new Vectors(keepUser(this.db), this.name);
    yield* findMatching(this.db, body => kept.#findPage(body), 'points', query);
  }

  /** Returns the number of points whose metadata matches.
   *  @type {(filter?: Filter) => Promise<number>} */
  async count(filter = {}) { return (await this.#findPage({ filter, count: true, limit: 1 })).count; }

  /** @type {(body: {filter?: Filter, count?: boolean, limit?: number}) => Promise<any>} */
  #findPage(body) {
    // An empty filter would skip the points without metadata.
    const filter = stringify(checkValues(body).filter) === '{}' ? undefined : body.filter;
    return explainMissingRoute(this.#post('find', { ...body, filter }, true), 'find or count vectors');
  }

  /** Returns the nearest vectors, best first.
   *  @type {(search: Input<Search>) => Promise<Hit[]>} */
  async search(search) { return (await this.#post('search', checkSearch(search), true)).hits; }

  /** Runs several searches on the same snapshot and returns the hits of each.
   *  @type {(searches: readonly Input<Search>[]) => Promise<Hit[][]>} */
  async searchBatch(searches) {
    searches.forEach(search => checkOptions(checkSearch(search), OPTIONS.search));
    // Nodes of version 0.2 would silently ignore these options within a batch. A top-level `include_vector` makes them
    // refuse the request instead.
    const guarded = searches.some(search => search.include_vector || search.language || search.in);
    const body = { searches, ...(guarded && { include_vector: false }) };
    // Newer nodes report the options that they ignore. Fail then, because the hits belong to a different search.
    let ignored = '';
    const call = { body, reads: true, onIgnored: (/** @type {string} */ names) => { ignored = names; } };
    const { results } = await this.db.call('POST', path`/v1/vector/${this.name}/search_batch`, call);
    if (ignored) throw invalid(`the node does not support ${ignored} until it is upgraded`);
    return results.map((/** @type {{hits: Hit[]}} */ result) => result.hits);
  }
}

refuseOptions(Vectors, {
  add: 1, upsert: 1, update: 1, upsertBatch: 1, deleteMatching: 1, list: 0, count: 1, search: 1, drop: 0,
});
