// Groups of calls that wait while other requests are in flight.

/** The limit on a combiner's requests in flight. Further calls wait, and are combined into a group. */
const MAX_IN_FLIGHT = 4;
/**
 * With CROWD or more calls in flight, the limit drops to MAX_CROWDED requests, so that nearly all calls are combined.
 */
const CROWD = 32, MAX_CROWDED = 2;
/** The number of calls at which a group is sent without waiting. */
const MAX_GROUP = 128;
/** How many ms a group waits at most. After that, the requests in flight no longer count toward the limit. */
const STALL_TIME = 5;

/** The result that tells a call that it had no effect and must be sent in its own request. */
export const SEND_ALONE = Symbol('send alone');

/** @typedef {(offer: Offer, signal: AbortSignal) => Promise<any[]>} SendGroup returns a result for each call */
/** @typedef {{element: string, resolve: (result: any) => void, reject: (error: any) => void}} SharedCall */

/**
 * @typedef {object} Group the calls that share a request
 * @property {string | undefined} credential the API key or token that all its calls use
 * @property {SendGroup} send
 * @property {Set<SharedCall>} calls the calls that have not been aborted
 * @property {ReturnType<typeof setTimeout>} stall
 * @property {AbortController} controller aborts the shared request
 * @property {Offer} [offer] is set once the group is sent
 */

/** The calls that are included in a group's request. They can change only while no attempt may have taken effect. */
export class Offer {
  /** @type {SharedCall[]} */ calls = [];
  /** Exists while a request with these calls may still take effect, and resolves when it no longer can.
   *  @type {Promise<void> | undefined} */
  settled;
  #resolve = () => {};
  #waiting;

  /** @param {Set<SharedCall>} waiting the calls of the group that have not been aborted */
  constructor(waiting) { this.#waiting = waiting; }

  /**
   * Drops aborted calls before the next attempt, and returns whether the set of calls has changed. The set then stays
   * fixed until `settle` is called.
   */
  renew() {
    if (this.settled) return false;
    this.settled = new Promise(resolve => { this.#resolve = resolve; });
    const changed = this.calls.length !== this.#waiting.size;
    this.calls = [...this.#waiting];
    return changed;
  }

  /** Resolves `settled`, because no attempt has taken effect or because the request has ended. */
  settle() {
    this.#resolve();
    this.settled = undefined;
  }
}

/** Collects calls into groups. */
export class Combiner {
  /** Maps each request to its number of calls. @type {Map<Promise<unknown>, number>} */ #inFlight = new Map();
  #limit = MAX_IN_FLIGHT;
  /** @type {Group | undefined} */ #open;
  #pausedUntil = 0;
  /** The mean length of the results of the last group. */
  resultLength = Infinity;

  /** Whether the next call should join a group instead of being sent at once. */
  get busy() { return this.#inFlight.size >= this.#limit && performance.now() >= this.#pausedUntil; }

  /** Suspends combining for `ms` milliseconds.
   *  @param {number} ms */
  pause(ms) { this.#pausedUntil = performance.now() + ms; }

  /** Counts a request as in flight, and returns its result.
   *  @type {<T>(request: Promise<T>, calls?: number) => Promise<T>} */
  track(request, calls = 1) {
    this.#inFlight.set(request, calls);
    return request.finally(() => {
      this.#inFlight.delete(request);
      this.#sendIfDue();
    });
  }

  /** Adds a call to the open group, and returns its result. If `signal` aborts, the call is removed from the group. If
   *  it has already been sent and may still take effect, `stray` is called with a promise for the end of that request,
   *  and returns the call's error. The request itself is aborted when its last call is removed.
   *  @type {(element: string, credential: string | undefined, send: SendGroup, signal?: AbortSignal,
   *    stray?: (settled: Promise<void>) => Error) => Promise<any>} */
  join(element, credential, send, signal, stray) {
    const group = this.#open ??= this.#newGroup(credential, send);
    if (group.credential !== credential) return Promise.resolve(SEND_ALONE);
    let leave = () => {};
    const result = new Promise((resolve, reject) => {
      const call = { element, resolve, reject };
      group.calls.add(call);
      leave = () => {
        const settled = group.offer?.settled;
        reject(stray && settled ? stray(settled) : signal?.reason);
        group.calls.delete(call);
        if (!group.calls.size) this.#abandon(group);
      };
    });
    signal?.addEventListener('abort', leave);
    this.#sendIfDue();
    return signal ? result.finally(() => signal.removeEventListener('abort', leave)) : result;
  }

  /** @type {(credential: string | undefined, send: SendGroup) => Group} */
  #newGroup(credential, send) {
    const stall = setTimeout(() => {
      this.#inFlight.clear();
      this.#sendIfDue();
    }, STALL_TIME);
    return { credential, send, calls: new Set(), stall, controller: new AbortController() };
  }

  /** @param {Group} group */
  #abandon(group) {
    clearTimeout(group.stall);
    group.controller.abort();
    if (group === this.#open) this.#open = undefined;
  }

  #sendIfDue() {
    const group = this.#open;
    if (!group || (this.#inFlight.size >= this.#limit && group.calls.size < MAX_GROUP)) return;
    clearTimeout(group.stall);
    this.#open = undefined;
    const offer = new Offer(group.calls);
    group.offer = offer;
    this.track(group.send(offer, group.controller.signal), group.calls.size).then(
      results => offer.calls.forEach((call, i) => call.resolve(results[i])),
      error => group.calls.forEach(call => call.reject(error)),
    ).finally(() => offer.settle());
    const inFlight = [...this.#inFlight.values()].reduce((sum, calls) => sum + calls);
    this.#limit = inFlight >= CROWD ? MAX_CROWDED : MAX_IN_FLIGHT;
  }
}
