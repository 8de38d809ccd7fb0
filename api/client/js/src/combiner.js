// Groups of calls that wait while other requests are in flight.

/** The number of requests of a combiner at which further calls wait, and form a group. */
const MAX_IN_FLIGHT = 4;
/** With CROWD calls in flight, MAX_CROWDED takes its place, so that nearly all calls are in groups. */
const CROWD = 32, MAX_CROWDED = 2;
/** The number of calls at which a group is sent without waiting. */
const MAX_GROUP = 128;
/** The longest wait of a group, in ms. After it, the requests in flight no longer count. */
const STALL_TIME = 5;

/** The result of a call that has had no effect, and must be sent alone. */
export const SEND_ALONE = Symbol('send alone');

/** @typedef {(offer: Offer, signal: AbortSignal) => Promise<any[]>} SendGroup returns a result for each call */
/** @typedef {{element: string, resolve: (result: any) => void, reject: (error: any) => void}} SharedCall */

/**
 * @typedef {object} Group the calls that share a request
 * @property {string | undefined} credential of all its calls
 * @property {SendGroup} send
 * @property {Set<SharedCall>} calls whose callers have not left
 * @property {ReturnType<typeof setTimeout>} stall
 * @property {AbortController} controller of the request
 * @property {Offer} [offer] is set once the group is sent
 */

/** The calls that the attempts of a group carry. */
export class Offer {
  /** @type {SharedCall[]} */ calls = [];
  /** Is set while attempts may apply the calls, and resolves when that ends.
   *  @type {Promise<void> | undefined} */
  settled;
  #resolve = () => {};
  #waiting;

  /** @param {Set<SharedCall>} waiting the calls of the group whose callers have not left */
  constructor(waiting) { this.#waiting = waiting; }

  /** Chooses the calls of the next attempt, and returns whether they differ from those of the last. They stay the same
   *  until `settle` is called. */
  renew() {
    if (this.settled) return false;
    this.settled = new Promise(resolve => { this.#resolve = resolve; });
    const changed = this.calls.length !== this.#waiting.size;
    this.calls = [...this.#waiting];
    return changed;
  }

  /** Ends the offer, because no attempt has had an effect or because none will follow. */
  settle() {
    this.#resolve();
    this.settled = undefined;
  }
}

/** Collects calls into groups. */
export class Combiner {
  /** The number of calls of each request. @type {Map<Promise<unknown>, number>} */ #inFlight = new Map();
  #limit = MAX_IN_FLIGHT;
  /** @type {Group | undefined} */ #open;
  #pausedUntil = 0;
  /** The mean length of the results of the last group. */
  resultLength = Infinity;

  /** Whether the next call is to join a group. */
  get busy() { return this.#inFlight.size >= this.#limit && performance.now() >= this.#pausedUntil; }

  /** Lets all calls go alone for a while.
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

  /** Adds a call to the open group, and returns its result. If the signal aborts, the call is withdrawn from all later
   *  offers. If the current one has it, `stray` gets the end of that offer, and returns the error of the call. A
   *  request is aborted when its last caller has left.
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
