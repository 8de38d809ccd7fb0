// Deadlines and abort signals.

import { OPTIONS, checkOptions } from './check.js';
import { invalid } from './error.js';

/** @typedef {import('./call.js').Options} Options */

/** The longest delay that `setTimeout` accepts. */
const MAX_TIMER = 2 ** 31 - 1;

/**
 * @typedef {object} Wait
 * @property {number} [wait_ms] how long to wait; unlimited by default
 * @property {AbortSignal} [signal] ends the wait, in place of the client's signal
 */

/** Returns the abort signal and the deadline for a call that waits. The deadline is a `performance.now` time.
 *  @type {(options: Wait, client: Options) => {signal?: AbortSignal, deadline: number}} */
export function waitOptions(options, client) {
  if (client.idempotency_key) throw invalid('idempotency_key is for a single write, not for a lock or a claim');
  const { wait_ms = Infinity, signal = client.signal } = checkOptions(options, OPTIONS.wait);
  if (typeof wait_ms !== 'number' || !(wait_ms >= 0)) throw invalid('wait_ms must be a number that is not negative');
  return { signal, deadline: performance.now() + wait_ms };
}

/** Returns a controller that aborts when one of `signals` does, or at `deadline`, a `performance.now` time. It holds a
 *  timer until it is aborted.
 *  @type {(deadline: number, ...signals: (AbortSignal | undefined)[]) => AbortController} */
export function until(deadline, ...signals) {
  const controller = new AbortController();
  /** @type {ReturnType<typeof setTimeout> | undefined} */ let timer;
  const check = () => {
    const left = deadline - performance.now(), cause = signals.find(signal => signal?.aborted);
    if (cause || !(left > 0)) controller.abort(cause?.reason);
    else timer = setTimeout(check, Math.min(Math.ceil(left), MAX_TIMER));
  };
  signals.forEach(signal => signal?.addEventListener('abort', check));
  controller.signal.addEventListener('abort', () => {
    clearTimeout(timer);
    signals.forEach(signal => signal?.removeEventListener('abort', check));
  });
  check();
  return controller;
}

/** Resolves when a signal has aborted.
 *  @type {(signal: AbortSignal) => Promise<unknown>} */
export const aborted = async signal => signal.aborted
  || new Promise(resolve => signal.addEventListener('abort', resolve));

/** Waits for ms, or rejects when the signal aborts.
 *  @type {(ms: number, signal?: AbortSignal) => Promise<void>} */
export async function sleep(ms, signal) {
  await aborted(until(performance.now() + ms, signal).signal);
  signal?.throwIfAborted();
}

/** Resolves after `ms`, but does not keep a program alive that has nothing else to do. */
export function unlessExiting(ms = 0) {
  return new Promise(resolve => { /** @type {any} */ (setTimeout(resolve, ms)).unref?.(); });
}

/** Returns `result`, or rejects as soon as the signal aborts.
 *  @type {<T>(result: Promise<T>, signal?: AbortSignal) => Promise<T>} */
export function abortable(result, signal) {
  if (!signal) return result;
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    if (signal.aborted) abort();
    signal.addEventListener('abort', abort);
    result.finally(() => signal.removeEventListener('abort', abort)).then(resolve, reject);
  });
}

/** Returns the result of `work`. If `signal` aborts first, it rejects at once, lets `work` finish in the background,
 *  and passes the result to `undo`.
 *  @type {<T>(work: () => Promise<T>, undo: (result: T) => Promise<unknown>, signal?: AbortSignal) => Promise<T>} */
export async function shielded(work, undo, signal) {
  signal?.throwIfAborted();
  const result = work(), wait = until(Infinity, signal);
  await Promise.race([result, aborted(wait.signal)]).finally(() => wait.abort());
  if (signal?.aborted) result.then(undo).catch(() => {});
  signal?.throwIfAborted();
  return result;
}
