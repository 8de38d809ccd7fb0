// State that concurrent calls share, and that depends on the I/O of one of them.

/** Whether this is workerd, the runtime of Cloudflare Workers. There, timers and connections belong to the incoming request
 *  that has created them, and end with it. Any other request that waits for them hangs. */
export const IS_WORKERD = 'WebSocketPair' in globalThis;

/**
 * A value that the first call creates, and that later calls share. On workerd, they share it only until the next
 * microtask, because nothing else shows that they belong to the same incoming request.
 * @template T
 */
export class Shared {
  /** @type {T | undefined} */ value;

  /** Returns the value, which it creates if there is none.
   *  @param {() => T} create */
  get(create) {
    if (this.value === undefined && IS_WORKERD) queueMicrotask(this.forget);
    this.value ??= create();
    return this.value;
  }

  forget = () => { this.value = undefined; };
}
