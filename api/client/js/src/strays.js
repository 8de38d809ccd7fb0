// Writes whose calls have returned while their groups may still apply them.

import { aborted, until } from './wait.js';

/** @typedef {{key: string, isPrefix?: boolean}} Target a key that a request may write, or the prefix of such keys */

/** Holds the strays of a client and of those derived from it. A later write to the key of a stray waits, because the
 *  group could otherwise overwrite it. */
export class Strays {
  /** @type {Set<{key: string, settled: Promise<void>}>} */ #all = new Set();

  get isEmpty() { return this.#all.size === 0; }

  /** Records an operation. `settled` resolves when its group has ended, or goes on without it.
   *  @type {(operation: object, settled: Promise<void>) => void} */
  add(operation, settled) {
    const stray = { key: targetOfOperation(operation).key, settled };
    this.#all.add(stray);
    settled.then(() => this.#all.delete(stray));
  }

  /** Resolves when the strays of the targets are settled, or rejects when the signal aborts.
   *  @type {(targets: Target[], signal?: AbortSignal) => Promise<void>} */
  async wait(targets, signal) {
    const earlier = [...this.#all].filter(({ key }) => targets.some(target => covers(target, key)));
    const wait = until(Infinity, signal);
    await Promise.race([Promise.all(earlier.map(stray => stray.settled)), aborted(wait.signal)]);
    wait.abort();
    signal?.throwIfAborted();
  }
}

/** Returns the targets of a write. It reads them from the request, so that it covers `KissVDB.call` too.
 *  @type {(method: string, path: string, body: any) => Target[]} */
export function targetsOf(method, path, body) {
  const posts = method.toUpperCase() === 'POST';
  if (posts && ['/v1/tx', '/v1/state/batch_put'].includes(path)) {
    return Array.isArray(body?.operations) ? body.operations.map(targetOfOperation) : [];
  }
  const [model, name, id] = path.split('/').slice(2).map(decodeURIComponent);
  if (model === 'state') return [{ key: name }];
  return model === 'doc' ? [documentTarget(name, posts ? '' : id)] : [];
}

/** @type {(operation: any) => Target} */
function targetOfOperation(operation) {
  const { op, key, collection, id } = operation ?? {};
  return `${op}`.startsWith('doc.') ? documentTarget(collection, id) : { key };
}

/** Returns the target of a document, or that of the whole collection if there is no id.
 *  @type {(collection: string, id?: string) => Target} */
function documentTarget(collection, id = '') { return { key: `doc:${collection}:${id}`, isPrefix: id === '' }; }

/** @type {(target: Target, key: string) => boolean} */
function covers(target, key) { return target.isPrefix ? key.startsWith(target.key) : key === target.key; }
