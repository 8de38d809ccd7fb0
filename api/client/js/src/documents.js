// Collections of documents, and their ranked search.

import { path } from './call.js';
import { checkOptions, checkSearch, checkValues, refuseOptions } from './check.js';
import { keepUser } from './credential.js';
import { sendEmbed, waitUntilEmbedded } from './embedding.js';
import { orUndefined } from './error.js';
import { deleteMatching, findMatching } from './filter.js';
import { parseIntegers } from './json.js';
import { update } from './state.js';

/** @template T @typedef {import('./check.js').Input<T>} Input */
/** @typedef {import('./call.js').Call} Call */
/** @typedef {import('./client.js').KissVDB} KissVDB */
/** @template T @typedef {import('./embedding.js').AskResult<T>} AskResult */
/** @typedef {import('./embedding.js').Embedding} Embedding */
/** @typedef {import('./embedding.js').EmbeddingStatus} EmbeddingStatus */
/** @typedef {import('./embedding.js').Question} Question */
/** @typedef {import('./filter.js').Filter} Filter */
/** @typedef {import('./json.js').Integer} Integer */
/** @template T @typedef {import('./state.js').Change<T>} Change */
/** @typedef {import('./state.js').Condition} Condition */
/** @typedef {import('./state.js').PutOptions} PutOptions */
/** @typedef {import('./state.js').Written} Written */
/** @typedef {import('./wait.js').Wait} Wait */

/**
 * @template [T=any]
 * @typedef {{id: string, doc: T, revision: number, expires_at_ms?: number}} Document the result of a write has no `doc`
 *   if the token may not read it
 */

/**
 * @typedef {object} Update the changes of `updateMatching`; fields are named by paths such as `address.city`
 * @property {Record<string, any>} [set] the new value for each path; wrap untrusted data in `literal`
 * @property {string[]} [unset] paths to remove
 * @property {Record<string, Integer>} [add] the number to add for each path
 * @property {string[]} [sort] the order in which documents are chosen; by id by default
 * @property {number} [limit] the maximum number of documents to change; 1 by default, at most 1,000
 * @property {boolean} [upsert] with the filter `{$id: id}`: create the document if it is absent
 * @property {number} [expect_documents] the number of documents that must change; otherwise the error is
 *   `documents_mismatch`, and nothing is written
 */

/**
 * @typedef {object} TextSearch a ranked search of documents
 * @property {string} [text] as people type it: any word may match, `"a phrase"` must occur, `-word` must not, and
 *   `wor*` is a prefix; without a word, all documents match
 * @property {string} [language] such as `english`, for stemming and stop words
 * @property {Record<string, number>} [in] the fields to search, with their weights; by default all
 * @property {boolean} [prefix] the last word may be unfinished
 * @property {'any' | 'all'} [match] which words a document must have; `any` by default
 * @property {'plain'} [syntax] with `plain`, quotes, minus signs and stars in `text` have no meaning
 * @property {Filter} [filter]
 * @property {string[]} [sort] as for `find`, but `-$score` may be combined with other fields; best first by default
 * @property {string[]} [fields] the fields to return
 * @property {number} [limit] the maximum number of hits; 20 by default
 * @property {number} [offset] the number of hits to skip, at most 10,000
 * @property {string[]} [facets] fields whose values are counted over all matches
 * @property {boolean} [highlight] report where the words occur
 */

/**
 * @template [T=any]
 * @typedef {Document<T> & {score: number, highlights?: Record<string, [number, number][]>}} DocumentHit `highlights`
 *   count code points, which `slice` does not: use `fragments`
 */

/**
 * @template [T=any]
 * @typedef {{hits: DocumentHit<T>[], count: number,
 *   facets?: Record<string, {value: any, count: number}[]>}} SearchResult
 */

/**
 * Matches document paths that are within the nodes' default limits. A shared request reads a document as a plain key,
 * which skips the validation of its collection name and id, so only these reads are combined.
 */
const USUAL_DOCUMENT = /^\/v1\/doc\/[\w-][\w.-]{0,63}\/.{1,128}$/;

/** Converts the item of a document that was read as a plain key to a Document.
 *  @type {(item: {value: any, revision: number, expires_at_ms: number | null}, id: string) => Document} */
function documentOf({ value, revision, expires_at_ms }, id) {
  const doc = typeof value === 'bigint' ? Number(value) : value;
  return expires_at_ms === null ? { id, revision, doc } : { id, revision, doc, expires_at_ms };
}

/**
 * A collection of JSON documents.
 * @template [T=any]
 */
export class Documents {
  /**
   * @param {KissVDB} db
   * @param {string} name
   */
  constructor(db, name) {
    this.db = db;
    this.name = name;
  }

  /** Returns a document, or undefined if it does not exist.
   *  @type {(id: string) => Promise<Document<T> | undefined>} */
  get(id) {
    const target = path`/v1/doc/${this.name}/${id}`;
    const shares = USUAL_DOCUMENT.test(target) ? `doc:${this.name}:${id}` : undefined;
    return orUndefined(this.db.call('GET', target, { shares })).then(found => (
      found?.key === undefined ? found : documentOf(found, `${id}`)
    ));
  }

  /** Creates or replaces a document.
   *  @type {(id: string, doc: T, options?: PutOptions) => Promise<Document<T>>} */
  put(id, doc, options = {}) {
    const shares = { op: 'doc.put', collection: `${this.name}`, id: `${id}` };
    return this.db.call('PUT', path`/v1/doc/${this.name}/${id}`, { query: options, body: doc, shares });
  }

  /** Creates a document under a new id. Later documents get higher ids.
   *  @type {(doc: T, options?: {ttl_ms?: number}) => Promise<Document<T>>} */
  async insert(doc, options = {}) {
    return this.db.call('POST', path`/v1/doc/${this.name}`, { query: checkOptions(options, ['ttl_ms']), body: doc });
  }

  /** Lets a document expire `ttl_ms` from now, as `KissVDB.touch` does for a key.
   *  @type {(id: string, ttl_ms: number, options?: Condition) => Promise<Written>} */
  touch(id, ttl_ms, options = {}) { return this.db.touch(`doc:${this.name}:${id}`, ttl_ms, options); }

  /** Applies a JSON merge patch: null removes a field, and nested objects are merged.
   *  @type {(id: string, patch: any, options?: Condition) => Promise<Document<T>>} */
  patch(id, patch, options = {}) {
    return this.db.call('PATCH', path`/v1/doc/${this.name}/${id}`, { query: options, body: patch });
  }

  /** Atomically replaces a document with the result of `change`, as `KissVDB.update` does for a key.
   *  @type {(id: string, change: Change<T>, options?: PutOptions) => Promise<Document<T>>} */
  async update(id, change, options = {}) {
    const db = keepUser(this.db), { name } = this, target = path`/v1/doc/${name}/${id}`;
    // Nodes of version 0.2 report a document's expiry only if the document is read as a key.
    const key = `doc:${name}:${id}`;
    const read = (/** @type {Call} */ call) => db.call('GET', path`/v1/state/${key}`, call).catch(error => {
      if (error.code !== 'invalid_argument') throw error; // That code means that the key exceeds MAX_KEY_LEN.
      return db.call('GET', target, call).then(old => ({ ...old, value: old.doc }));
    });
    return (await update(read, change, options, (body, call) => db.call('PUT', target, { ...call, body }))).written;
  }

  /** Removes a document, and returns whether it existed.
   *  @type {(id: string, options?: Condition) => Promise<boolean>} */
  async delete(id, options = {}) {
    const call = { query: options, shares: { op: 'doc.delete', collection: `${this.name}`, id: `${id}` } };
    return (await this.db.call('DELETE', path`/v1/doc/${this.name}/${id}`, call)).deleted;
  }

  /**
   * Yields the documents that match, by default all. They are ordered by `sort`, such as `['city', '-age']`, then by
   * id. `fields` selects the fields to return, and `limit` is the maximum number of documents.
   * @type {(filter?: Filter, options?: {sort?: readonly string[], fields?: readonly string[], limit?: number})
   *   => AsyncGenerator<Document<T>, void>}
   */
  async *find(filter = {}, options = {}) {
    const query = { ...checkOptions(options, ['sort', 'fields', 'limit']), filter };
    const db = keepUser(this.db), target = path`/v1/doc/${this.name}/find`;
    const fetchPage = (/** @type {object} */ body) => db.call('POST', target, { body, reads: true });
    yield* findMatching(db, fetchPage, 'documents', checkValues(query));
  }

  /** Returns the documents that are most relevant to a text, best first, and the number of all matches.
   *  @type {(search: Input<TextSearch>) => Promise<SearchResult<T>>} */
  async search(search) {
    const body = checkValues(checkSearch(search));
    return this.db.call('POST', path`/v1/doc/${this.name}/search`, { body, reads: true });
  }

  /** Returns the number of documents that match.
   *  @type {(filter?: Filter) => Promise<number>} */
  async count(filter = {}) {
    const body = checkValues({ filter, count: true, limit: 1 });
    return (await this.db.call('POST', path`/v1/doc/${this.name}/find`, { body, reads: true })).count;
  }

  /** Atomically changes the first documents that match, and returns the updated documents, with BigInts for integers
   *  beyond 2^53. The filter and `set` may contain `storeTime()`.
   *  @type {(filter: Filter, update: Input<Update>) => Promise<Document<T>[]>} */
  async updateMatching(filter, update) {
    const body = checkValues({ ...update, filter });
    return (await this.db.call('POST', path`/v1/doc/${this.name}/update`, { body, parse: parseIntegers })).documents;
  }

  /** Deletes the documents that match, 10,000 per request, and returns their number. The filter must not be empty.
   *  @param {Filter} filter */
  deleteMatching(filter) { return deleteMatching(this.db, path`/v1/doc/${this.name}/delete`, filter); }

  /** Deletes all documents, and returns their number.
   *  @returns {Promise<number>} */
  async drop() { return (await this.db.call('DELETE', path`/v1/doc/${this.name}`)).deleted; }

  /** Returns the passages that best match a question, by meaning and by words. It fails with `not_found` unless the
   *  collection has a setting from `setEmbedding`.
   *  @type {(question: Input<Question> | string) => Promise<AskResult<T>>} */
  async ask(question) {
    const body = typeof question === 'string' ? { text: question } : checkValues(question);
    return this.db.call('POST', path`/v1/doc/${this.name}/ask`, { body, reads: true });
  }

  /** Makes the cluster embed the documents in the background, and follow their changes. An earlier setting keeps
   *  answering questions until its successor is complete. The same setting again changes nothing.
   *  @type {(setting: Input<Embedding>) => Promise<EmbeddingStatus>} */
  async setEmbedding(setting) { return sendEmbed(this.db, 'PUT', path`/v1/embed/${this.name}`, { body: setting }); }

  /** Returns the collection's setting and its progress, or undefined if it has no setting.
   *  @returns {Promise<EmbeddingStatus | undefined>} */
  async embedding() { return orUndefined(sendEmbed(this.db, 'GET', path`/v1/embed/${this.name}`)); }

  /** Waits until no switch is pending, and the changes from before the call are embedded or set aside. An outage of
   *  the provider does not end the wait, but a held switch makes it fail with `switch_held`. After `wait_ms`, the
   *  result is a status that is not `ready`.
   *  @type {(options?: Wait) => Promise<EmbeddingStatus>} */
  async waitForEmbedding(options = {}) { return waitUntilEmbedded(this.db, path`/v1/embed/${this.name}`, options); }

  /** Queues the passages and documents that were set aside again.
   *  @returns {Promise<EmbeddingStatus>} */
  async retryEmbedding() { return sendEmbed(this.db, 'POST', path`/v1/embed/${this.name}/retry`); }

  /** Deletes the setting and the passages, but no document, and returns whether there was a setting.
   *  @returns {Promise<boolean>} */
  async dropEmbedding() { return (await sendEmbed(this.db, 'DELETE', path`/v1/embed/${this.name}`)).deleted; }
}

refuseOptions(Documents, {
  get: 1, search: 1, count: 1, updateMatching: 2, deleteMatching: 1, drop: 0,
  ask: 1, setEmbedding: 1, embedding: 0, retryEmbedding: 0, dropEmbedding: 0,
});

/**
 * Splits the string in a field of a hit at the boundaries of its highlights. `field` has the form of the keys of
 * `highlights`. The result is empty if the document has no such string. The fragments are plain text, not HTML.
 * @type {(hit: DocumentHit, field: string) => {text: string, match: boolean}[]}
 */
export function fragments({ id, doc, highlights }, field) {
  const characters = [...field === '$id' ? id : typeof doc === 'string' && !field ? doc : stringAt(doc, `.${field}`)];
  const ranges = Object.entries(highlights ?? {}).find(([name]) => name === field)?.[1] ?? [];
  const bounds = [0, ...ranges.flat()];
  return bounds.map((from, i) => ({ text: characters.slice(from, bounds[i + 1]).join(''), match: i % 2 === 1 }))
    .filter(({ text }) => text);
}

/** Returns the string at `path` within `value`, or ''. In `path`, a dot precedes each field name or array index. Field
 *  names may themselves contain dots.
 *  @type {(value: any, path: string) => string} */
function stringAt(value, path) {
  if (!path || typeof value !== 'object' || !value) return !path && typeof value === 'string' ? value : '';
  let text = '';
  for (let end = path.length; end > 0 && !text; end = path.lastIndexOf('.', end - 1)) {
    text = stringAt(value[path.slice(1, end)], path.slice(end));
  }
  return text;
}
