// Combines concurrent calls: reads into one batch_get, and writes into one transaction.

import { Combiner, SEND_ALONE } from './combiner.js';
import { Credential } from './credential.js';
import { KissVDBError } from './error.js';
import { fetchWhole } from './http.js';
import { Literal, parseCounters, stringify } from './json.js';
import { IS_WORKERD, Shared } from './shared.js';

/** @typedef {import('./call.js').Call} Call */
/** @typedef {import('./call.js').Caller} Caller */
/** @typedef {import('./combiner.js').Offer} Offer */
/** @typedef {import('./combiner.js').SendGroup} SendGroup */
/** @typedef {import('./http.js').Answer} Answer */

/**
 * The size in bytes above which a call is sent in its own request. It keeps a shared request below 1 MiB, the usual
 * limit of proxies.
 */
const MAX_ELEMENT = 8_000;
/** The length up to which nodes do not compress a response. For a group of such results, compression would cost more
 *  time than it saves. */
const SMALL_RESULT = 1_024;
/** The response size in bytes above which a combined read may be abandoned and its calls resent separately. */
const MAX_ITEMS = 16 * 2 ** 20;
/** How many ms combining is suspended after a node has refused a shared request as a whole. */
const REFUSAL_PAUSE = 1_000;

/** One combiner for reads and one for writes. Clients that use the same instance may share requests. */
export class Combiners {
  /** @type {Shared<Combiner>} */ reads = new Shared();
  /** @type {Shared<Combiner>} */ writes = new Shared();
}

/**
 * Sends `call` in a request shared with other calls, or else by passing it to `alone`. A combined read returns the
 * item, or undefined if the key does not exist.
 * @param {Caller} caller
 * @param {Call} call
 * @param {(call: Call) => Promise<any>} alone
 */
export async function combine(caller, call, alone) {
  const { parse, idempotency_key, signal } = caller.options, { shares, query, body } = call;
  const reads = typeof shares === 'string';
  if (caller.options.combine === false || parse || idempotency_key || !mayShare(query)) return alone(call);
  if (IS_WORKERD && signal && !reads) return alone(call); // The writes of other requests could not wait for a stray.
  const combiner = (reads ? caller.combiners.reads : caller.combiners.writes).get(() => new Combiner());
  if (!combiner.busy) return combiner.track(alone(call));

  const json = stringify(body); // Encode the body now, because the caller may change it afterwards.
  const element = reads ? JSON.stringify(shares) : operationOf(call, json);
  if (!element || isLarge(element)) return alone(call);
  // Fetch the token here, because it may depend on the caller's asynchronous context.
  const credential = caller.credentialOf(call), token = await credential.token();
  signal?.throwIfAborted();
  const send = inThisContext((offer, signal) => sendGroup(caller.with({ signal }), combiner, token, reads, offer));
  /** @type {(settled: Promise<void>) => Error} */
  const stray = settled => {
    caller.strays.add(/** @type {object} */ (shares), settled);
    return abortedInDoubt(signal?.reason);
  };
  try {
    const result = await combiner.join(element, token, send, signal, reads ? undefined : stray);
    if (result !== SEND_ALONE) return result ?? undefined;
  } catch (error) {
    if (!await credential.replace(error, { writes: !reads })) throw error;
  }
  return alone({ ...call, credential, body: json === undefined ? undefined : new Literal(json) });
}

/** Binds one call of `send` to the current asynchronous context, on which the token function may depend. It relies on
 *  promise callbacks running in the context in which they were registered.
 *  @type {(send: SendGroup) => SendGroup} */
function inThisContext(send) {
  /** @type {(args: Parameters<SendGroup>) => void} */ let start;
  const results = new Promise(resolve => { start = resolve; }).then(([offer, signal]) => send(offer, signal));
  return (offer, signal) => {
    start([offer, signal]);
    return results;
  };
}

/** Returns whether an element exceeds MAX_ELEMENT in UTF-8, where a code unit takes at most three bytes.
 *  @type {(element: string) => boolean} */
function isLarge(element) {
  if (element.length > MAX_ELEMENT) return true;
  return 3 * element.length > MAX_ELEMENT && new TextEncoder().encode(element).length > MAX_ELEMENT;
}

/** Returns the error for an aborted write whose shared request may still take effect. The error takes its name and
 *  message from `reason`, so that programs still recognize it as an abort.
 *  @type {(reason: any) => KissVDBError} */
function abortedInDoubt(reason) {
  const message = reason?.message ?? 'the write was aborted, and may take effect';
  const error = new KissVDBError({ error: 'unknown_outcome', message }, { cause: reason });
  error.name = reason?.name ?? error.name;
  return error;
}

/** Returns whether a write with these options may share a request. A write with a precondition may not, because its
 *  refusal would fail the whole transaction.
 *  @type {(options: any) => boolean} */
export function mayShare(options) {
  const { ttl_ms = 0, keep_ttl = false, ...others } = options ?? {};
  const valid = Number.isSafeInteger(ttl_ms) && typeof keep_ttl === 'boolean';
  return valid && Object.values(others).every(value => value === undefined);
}

/** Encodes a write with the body `json` as an operation of a transaction. Returns undefined if that is not possible.
 *  @type {(call: Call, json: string | undefined) => string | undefined} */
function operationOf({ shares, query }, json) {
  const operation = { ...query, .../** @type {{op: string}} */ (shares) };
  const start = JSON.stringify(operation).slice(0, -1);
  if (operation.op === 'doc.put') return json && `${start},"doc":${json}}`;
  if (operation.op === 'state.put') return json === '{}' ? undefined : `${start},${json?.slice(1)}`;
  return Object.keys(query ?? {}).length ? undefined : `${start}}`;
}

/** @type {(caller: Caller, combiner: Combiner, token: string, reads: boolean, offer: Offer) => Promise<any[]>} */
async function sendGroup(caller, combiner, token, reads, offer) {
  const credential = new Credential(caller.options, { token: Promise.resolve(token) });
  const [path, name] = reads ? ['/v1/state/batch_get', 'keys'] : ['/v1/tx', 'operations'];
  const group = {
    body: () => (offer.renew() ? new Literal(`{"${name}":[${offer.calls.map(call => call.element)}]}`) : undefined),
    retract: () => offer.settle(),
  };
  const call = { reads, group, credential, uncompressed: combiner.resultLength <= SMALL_RESULT };
  /** @type {typeof fetchWhole} */
  const fetcher = (url, init) => fetchWhole(url, init, reads ? MAX_ITEMS : undefined);
  try {
    const results = await caller.send('POST', path, call, fetcher, answer => resultsOf(answer, combiner, reads));
    if (results.length === offer.calls.length) return results;
    const message = `${offer.calls.length} calls have ${results.length} results`;
    throw new KissVDBError({ error: 'unknown_outcome', message });
  } catch (error) {
    const refused = refusalOfGroup(error);
    if (!refused) throw error;
    // If no operation is named, the request was refused as a whole, for example by an older node.
    if (refused.operation === undefined) combiner.pause(REFUSAL_PAUSE);
    return offer.calls.map(() => SEND_ALONE);
  }
}

/** Returns the results of a shared request. The response to combined reads may exceed MAX_ITEMS or the maximum string
 *  length. JavaScript engines report that in different ways, so any failure to read that response counts as a refusal.
 *  @type {(answer: Answer, combiner: Combiner, reads: boolean) => Promise<any[]>} */
async function resultsOf(answer, combiner, reads) {
  try {
    const text = await answer.text();
    const { results } = parseCounters(text);
    combiner.resultLength = text.length / results.length;
    return results;
  } catch (cause) {
    if (!reads) throw cause;
    throw new KissVDBError({ error: 'payload_too_large', message: 'the response cannot be read' }, { cause });
  }
}

/** Returns the node's refusal if the shared request certainly had no effect and its calls may succeed when sent
 *  separately with the same token. Otherwise it returns undefined.
 *  @type {(error: any) => KissVDBError | undefined} */
function refusalOfGroup(error) {
  if (!(error instanceof KissVDBError) || error.code === 'unauthorized') return undefined;
  if (error.code === 'unknown_outcome') {
    // All attempts had the same permissions, so a forbidden operation was refused every time and nothing was written.
    const { cause } = error, forbidden = cause instanceof KissVDBError && cause.code === 'forbidden';
    return forbidden && cause.operation !== undefined ? cause : undefined;
  }
  return !error.retryable || error.code === 'insufficient_storage' ? error : undefined;
}
