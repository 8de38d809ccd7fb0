// Batches of vectors, which may take several requests.

import { keepUser } from './credential.js';
import { KissVDBError, invalid } from './error.js';
import { Literal, stringify } from './json.js';

/** @typedef {import('./client.js').KissVDB} KissVDB */
/** @typedef {import('./error.js').Outcome} Outcome */

/** These are the nodes' default values of MAX_VECTOR_BATCH and MAX_BODY_BYTES. */
const MAX_BATCH_ITEMS = 256, MAX_BATCH_BYTES = 16 << 20;

/** Sends items in parts, and returns the result of each. The size of the parts is halved whenever a part is too large.
 *  @type {(db: KissVDB, path: string, member: string, list: readonly unknown[])
 *    => Promise<({id: string} & Outcome)[]>} */
export async function writeBatch(db, path, member, list) {
  if (!Array.isArray(list)) throw invalid(`${member} must be an array`);
  const items = [...list], results = []; // The caller may reuse its array during the call.
  const kept = keepUser(db);
  for (let size = MAX_BATCH_ITEMS, start = 0; start < items.length;) {
    size = Math.min(size, items.length - start);
    try {
      const json = stringify({ [member]: items.slice(start, start + size) });
      if (size > 1 && new TextEncoder().encode(json).length > MAX_BATCH_BYTES) {
        throw new KissVDBError({ error: 'payload_too_large', message: 'the batch is too large' });
      }
      results.push(...(await kept.call('POST', path, { body: new Literal(json), round: start })).results);
      start += size;
    } catch (error) {
      if (!(error instanceof KissVDBError)) throw error;
      if (size === 1 || !batchTooLarge(error)) {
        error.results = results;
        if (error.operation !== undefined) error.operation += start;
        throw error;
      }
      size >>= 1;
    }
  }
  return results;
}

/** Reports whether a batch was refused for its size and certainly had no effect.
 *  @type {(error: KissVDBError) => boolean} */
function batchTooLarge({ code, message }) {
  return code === 'payload_too_large' || (code === 'invalid_argument' && message.includes('(MAX_VECTOR_BATCH)'));
}
