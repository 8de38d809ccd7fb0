// Questions to a collection of documents, and the status of its embedding.

import { keepUser } from './credential.js';
import { KissVDBError, explainMissingRoute } from './error.js';
import { sleep, waitOptions } from './wait.js';

/** @typedef {import('./call.js').Call} Call */
/** @typedef {import('./client.js').KissVDB} KissVDB */
/** @typedef {import('./filter.js').Filter} Filter */
/** @typedef {import('./wait.js').Wait} Wait */

/**
 * @typedef {object} Question
 * @property {string} text up to 4 KiB
 * @property {Filter} [filter] may use only `$id` and the `filter_fields` of the collection's embedding
 * @property {number} [limit] the maximum number of hits; 5 by default
 * @property {number} [per_document] the maximum number of hits from one document; 1 by default
 * @property {string[]} [fields] the fields to return in `doc`; none by default
 * @property {string} [language] such as `german`, for stemming and stop words, or `none`; `english` by default if the
 *   answer is `semantic`
 * @property {number} [text_weight] the share of the words in the score, from 0 to 1; 0.5 by default, and 0 ranks by
 *   meaning alone; ignored if the answer is not `semantic`
 */

/**
 * @template [T=any]
 * @typedef {{id: string, field: string, passage: string, score: number, similarity?: number, doc?: Partial<T>,
 *   revision: number}} PassageHit `similarity` is the cosine between the passage and the question; it is missing if the
 *   answer is not `semantic`, or if the node is of version 0.8
 */

/**
 * @template [T=any]
 * @typedef {{hits: PassageHit<T>[], semantic: boolean}} AskResult `semantic` is false if the question could not be
 *   embedded, so that the hits are ranked by their words alone
 */

/**
 * @typedef {object} Embedding how the cluster splits documents into passages and embeds them
 * @property {string} model the provider's name for the embedding model
 * @property {string[]} fields the paths of the texts; each leads to a string or to an array of strings
 * @property {string} [title_field] the path of a title whose first 200 bytes precede each passage, for the model and
 *   for the words
 * @property {string[]} [filter_fields] the fields that the filter of a question and the rules of a token may use
 * @property {number} [dimensions] asks the provider for vectors of this length
 * @property {number} [passage_bytes] the maximum size of a passage; 1,000 by default
 * @property {number} [max_passages] the number of passages above which a document is set aside; 2,000 by default
 * @property {string} [passage_prefix] precedes each passage that is sent to the provider
 * @property {string} [question_prefix] precedes each question that is sent to the provider
 */

/**
 * @typedef {Embedding & {passages: number, queued: number, failed: number, failures?: {id: string, error: string}[],
 *   error?: string, held?: boolean}} EmbeddingProgress `queued` counts the documents that wait, and `failed` counts the
 *   passages and documents that were set aside. `held` is true if the cluster does not switch to this setting, because
 *   answers would be lost; `error` says why
 */

/**
 * @typedef {EmbeddingProgress & {next?: EmbeddingProgress, ready: boolean}} EmbeddingStatus `ready` is true if no
 *   switch to `next` is pending, and every change that the client has seen is embedded or set aside
 */

/** The shortest and the longest pause between two requests for the status, in ms. */
const MIN_STATUS_PAUSE = 20;
const MAX_STATUS_PAUSE = 500;

/** Sends a request to a route below /v1/embed.
 *  @type {(db: KissVDB, method: string, target: string, call?: Call) => Promise<any>} */
export const sendEmbed = (db, method, target, call) =>
  explainMissingRoute(db.call(method, target, call), 'embed documents');

/** Repeats the request for the status at `target` until it is ready, a switch is held, or the wait is over.
 *  @type {(client: KissVDB, target: string, options: Wait) => Promise<EmbeddingStatus>} */
export async function waitUntilEmbedded(client, target, options) {
  const { signal, deadline } = waitOptions(options, {});
  const db = keepUser(signal ? client.with({ signal }) : client);
  await sendEmbed(db, 'GET', target);
  // Keep asking about the offset of that response, because a busy collection is never ready at the latest offset.
  const query = { consistency: 'local', min_offset: db.offset };
  for (let pause = MIN_STATUS_PAUSE; ; pause = Math.min(2 * pause, MAX_STATUS_PAUSE)) {
    const status = await sendEmbed(db, 'GET', target, { query });
    if (status.next?.held) throw new KissVDBError({ error: 'switch_held', message: status.next.error });
    const left = deadline - performance.now();
    if (status.ready || left <= 0) return status;
    await sleep(Math.min(pause, left), signal);
  }
}
