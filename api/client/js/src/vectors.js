// Collections of vectors.

import { path } from './call.js';
import { OPTIONS, checkOptions, checkValues, refuseOptions } from './check.js';
import { orUndefined } from './error.js';
import { deleteMatching } from './filter.js';

/** @typedef {import('./client.js').KissVDB} KissVDB */
/** @typedef {import('./error.js').Outcome} Outcome */
/** @typedef {import('./filter.js').Filter} Filter */

/** @typedef {number[] | Float32Array} Vector */
/** @typedef {{id: string, vector?: Vector, meta?: any, ttl_ms?: number}} Point */
/**
 * @typedef {{id: string, score: number, meta: any, vector?: number[]}} Hit `meta` is null without `include_meta`;
 *   `vector` needs `include_vector`
 */

/**
 * @typedef {{vector: Vector, text?: string, k: number, filter?: Filter, include_meta?: boolean, exact?: boolean,
 *   ef?: number, min_score?: number, group_by?: string, group_limit?: number, include_vector?: boolean,
 *   language?: string, in?: Record<string, number>, prefix?: boolean, match?: 'any' | 'all'}} Search as described in
 *   docs/VECTORS.md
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

  /** Creates the collection. If it exists, the error is `already_exists`.
   *  @type {(dim: number, metric?: 'cosine' | 'dot' | 'euclidean') => Promise<void>} */
  create(dim, metric = 'cosine') {
    return this.db.call('POST', path`/v1/vector/${this.name}`, { body: { dim, metric } });
  }

  /** Returns the collection's settings and statistics.
   *  @returns {Promise<{dim: number, metric: string, count: number, deleted: number, unindexed: number,
   *    memory: number}>} */
  describe() { return this.db.call('GET', path`/v1/vector/${this.name}`); }

  /** Removes the collection with all its vectors.
   *  @returns {Promise<void>} */
  drop() { return this.db.call('DELETE', path`/v1/vector/${this.name}`); }

  /** Inserts a vector. If its id exists, the error is `already_exists`.
   *  @type {(point: Point) => Promise<void>} */
  add(point) { return this.#post('add', point); }

  /** Inserts a vector, or replaces the one with the same id.
   *  @type {(point: Point) => Promise<void>} */
  upsert(point) { return this.#post('upsert', point); }

  /** Changes the vector or the metadata of an existing point. `meta_patch` is a JSON merge patch of the metadata.
   *  @type {(point: Point & {meta_patch?: any}) => Promise<void>} */
  update(point) { return this.#post('update', point); }

  /** Removes a vector. If it does not exist, the error is `not_found`.
   *  @type {(id: string) => Promise<void>} */
  delete(id) { return this.#post('delete', { id }); }

  /** Upserts several vectors, each independently of the others. The result of a refused one has an `error`.
   *  @type {(items: Point[]) => Promise<({id: string} & Outcome)[]>} */
  async upsertBatch(items) {
    items.forEach(item => checkOptions(item, OPTIONS.point));
    return (await this.#post('upsert_batch', { items })).results;
  }

  /** Deletes several vectors, each independently of the others.
   *  @type {(ids: string[]) => Promise<({id: string} & Outcome)[]>} */
  async deleteBatch(ids) { return (await this.#post('delete_batch', { ids })).results; }

  /** Deletes the vectors whose metadata matches, and returns their number. The filter must not be empty.
   *  @param {Filter} filter */
  deleteMatching(filter) { return deleteMatching(this.db, path`/v1/vector/${this.name}/delete_matching`, filter); }

  /** Returns a vector exactly as it was written, or undefined if it does not exist.
   *  @type {(id: string) => Promise<{id: string, vector: number[], meta: any} | undefined>} */
  get(id) { return orUndefined(this.db.call('GET', path`/v1/vector/${this.name}/get`, { query: { id } })); }

  /** Yields all vectors, in byte order of their ids.
   *  @returns {AsyncGenerator<{id: string, vector: number[], meta: any}, void>} */
  list() { return this.db.lines('GET', path`/v1/vector/${this.name}/list`); }

  /** Returns the nearest vectors, best first.
   *  @type {(search: Search) => Promise<Hit[]>} */
  async search(search) { return (await this.#post('search', search, true)).hits; }

  /** Runs several searches on the same snapshot and returns the hits of each.
   *  @type {(searches: Search[]) => Promise<Hit[][]>} */
  async searchBatch(searches) {
    searches.forEach(search => checkOptions(search, OPTIONS.search));
    // Nodes of version 0.2 ignore these options within a batch, but refuse `include_vector` beside it.
    const guarded = searches.some(search => search.include_vector || search.language || search.in);
    const { results } = await this.#post('search_batch', { searches, ...(guarded && { include_vector: false }) }, true);
    return results.map((/** @type {{hits: Hit[]}} */ result) => result.hits);
  }
}

refuseOptions(Vectors, {
  add: 1, upsert: 1, update: 1, upsertBatch: 1, deleteMatching: 1, list: 0, search: 1, drop: 0,
});
