// Whether an endpoint responds, and whether it is stale.

/** How many ms it takes until a response, or the lack of one, no longer tells anything about an endpoint. */
const STANDING_LIFETIME = 10_000;

/** Returns whether a response comes from a stale node.
 *  @type {(headers: Pick<Headers, 'get'>) => boolean} */
export function isStale(headers) { return headers.get('Kiss-Stale') !== null; }

/** What the latest responses of an endpoint have shown. The endpoint may be a proxy in front of several nodes. */
export class Standing {
  /** The node that has responded last. */
  #name = '';
  #lastWasStale = false;
  /** The last node that was not stale when it responded, unless it has been stale since. */
  #freshName = '';
  #freshAt = -Infinity;
  #checkedAt = -Infinity;
  /** Whether different nodes have responded. */
  isProxy = false;
  /** Whether the latest ping got no response, and no other request has got one since. */
  silent = false;

  /** Whether the latest response was stale. A proxy is not stale while another node behind it is known not to be. */
  get stale() { return this.#lastWasStale && performance.now() - this.#freshAt > STANDING_LIFETIME; }

  /** Whether the endpoint was stale or silent when it was last tried. */
  get unfit() { return this.silent || this.stale; }

  /** Whether the endpoint is worth trying in place of a stale node. */
  get mayBeFresh() { return !this.unfit || performance.now() - this.#checkedAt > STANDING_LIFETIME; }

  /** Records the response of a node.
   *  @param {Pick<Headers, 'get'>} headers */
  noteResponse(headers) {
    const name = headers.get('Kiss-Node') ?? '';
    this.isProxy ||= this.#name !== '' && name !== this.#name;
    this.#name = name;
    this.#lastWasStale = isStale(headers);
    this.#checkedAt = performance.now();
    this.silent = false;
    if (!this.#lastWasStale) {
      this.#freshName = name;
      this.#freshAt = this.#checkedAt;
    } else if (name === this.#freshName) {
      this.forgetFresh();
    }
  }

  /** Records a ping that no node has answered. */
  noteSilence() {
    this.#checkedAt = performance.now();
    this.silent = true;
  }

  /** Stops expecting that a proxy leads to a node that is not stale. */
  forgetFresh() { this.#freshAt = -Infinity; }
}
