// Keys, and the read-modify-write cycle that documents share with them.

import { OPTIONS, checkOptions } from './check.js';
import { invalid, orUndefined } from './error.js';
import { Literal, parseExactly, stringify } from './json.js';

/** @typedef {import('./call.js').Call} Call */

/** The largest page of keys that nodes return. */
export const MAX_PAGE = 1_000;

/**
 * @template [T=any]
 * @typedef {{key: string, value: T, revision: number, expires_at_ms: number | null}} Item
 */

/** @typedef {{key: string, revision: number, expires_at_ms: number | null}} Written */
/** @typedef {{if_revision?: number}} Condition `if_revision: 0` requires that the item does not exist */
/** @typedef {Condition & {ttl_ms?: number, keep_ttl?: boolean}} PutOptions by default, a put clears the expiry */
/** @typedef {PutOptions & {key: string, value: any}} Put */
/**
 * @template T
 * @typedef {(old: T | undefined) => T | Promise<T>} Change computes the new value from the current one
 */

/**
 * Repeats a read-modify-write cycle until its conditional write succeeds.
 * @param {(call: Call) => Promise<Item>} read
 * @param {Change<any>} change
 * @param {PutOptions} options
 * @param {(value: any, call: Call) => Promise<any>} write
 */
export async function update(read, change, options, write) {
  const { ttl_ms } = checkOptions(options, OPTIONS.put), keep_ttl = options.keep_ttl ?? ttl_ms === undefined;
  if (keep_ttl && ttl_ms !== undefined) throw invalid('keep_ttl and ttl_ms exclude each other');
  for (;;) {
    /** @type {{value?: Item, exact?: boolean}} */ let parsed = {};
    const old = await orUndefined(read({ parse: text => (parsed = parseExactly(text)).value }));
    const value = await change(old?.value), text = parsed.exact && stringify(value, true);
    const body = text ? new Literal(text) : value, if_revision = old?.revision ?? 0;
    try {
      const written = await (keep_ttl && old?.expires_at_ms ? keepExpiry(old, body, write)
        : write(body, { query: { if_revision, ttl_ms: ttl_ms ?? undefined } }));
      return { written, value: text ? JSON.parse(text) : value };
    } catch (/** @type {any} */ error) {
      if (error.code !== 'revision_mismatch') throw error;
    }
  }
}

/** Replaces an item and keeps its expiry. If some node does not support `keep_ttl` yet, it writes the remaining time as
 *  a TTL.
 *  @type {(old: Item, value: any, write: (value: any, call: Call) => Promise<any>) => Promise<any>} */
async function keepExpiry({ revision: if_revision, expires_at_ms }, value, write) {
  try {
    return await write(value, { query: { if_revision, keep_ttl: true }, tentative: true });
  } catch (/** @type {any} */ error) {
    if (error.code !== 'invalid_argument' && error.code !== 'overloaded') throw error;
    const now = Math.min(Math.max(Date.now(), error.date), error.date + 1_000);
    return write(value, { query: { if_revision, ttl_ms: Math.max(Number(expires_at_ms) - now, 0) } });
  }
}
