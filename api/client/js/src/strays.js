// A stray is an aborted write that may still take effect, because it is part of a shared request in flight.

import { abortable } from './wait.js';

/** @typedef {{key: string, isPrefix?: boolean}} Target a key that a request may write, or the prefix of such keys */

/**
 * Tracks the aborted writes that may still take effect, for a client and all clients derived from it. A later write to
 * the same key must wait, or the aborted write could overwrite it.
 */
export class Strays {
  /** @type {Set<{key: string, settled: Promise<void>}>} */ #all = new Set();

  get isEmpty() { return this.#all.size === 0; }

  /** Records an aborted write. `settled` resolves when its shared request has ended or will be retried without it.
   *  @type {(operation: object, settled: Promise<void>) => void} */
  add(operation, settled) {
    const stray = { key: targetOfOperation(operation).key, settled };
    this.#all.add(stray);
    settled.then(() => this.#all.delete(stray));
  }

  /** Resolves when no aborted write to any of `targets` is in flight, or rejects when `signal` aborts.
   *  @type {(targets: Target[], signal?: AbortSignal) => Promise<void>} */
  async wait(targets, signal) {
    const earlier = [...this.#all].filter(({ key }) => targets.some(target => covers(target, key)));
    await abortable(Promise.all(earlier.map(stray => stray.settled)), signal);
  }
}

/** Returns the keys and key prefixes that a request may write. It parses the HTTP request, so that it works for
 *  `KissVDB.call` too.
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

/** Returns a target that covers one document, or the whole collection if there is no id.
 *  @type {(collection: string, id?: string) => Target} */
function documentTarget(collection, id = '') { return { key: `doc:${collection}:${id}`, isPrefix: id === '' }; }

/** @type {(target: Target, key: string) => boolean} */
function covers(target, key) { return target.isPrefix ? key.startsWith(target.key) : key === target.key; }
