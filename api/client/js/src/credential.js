// The renewal of a token between the attempts of a request.

/**
 * Returns the token function of a group. It returns `token` first, and then the fresh tokens of the same bearer.
 * Idempotency keys belong to a bearer, so a write that another bearer repeats could take effect twice.
 * @param {string} token
 * @param {() => string | Promise<string>} key is called in the asynchronous context in which `renewing` was called
 */
export function renewing(token, key) {
  const fresh = inThisContext(async () => key());
  let calls = 0;
  return async () => {
    if (calls++ === 0) return token;
    const next = await fresh().catch(() => token); // The failure of one caller must not end the other calls.
    if (sameBearer(next, token)) token = next;
    return token;
  };
}

/** Binds a function to the current asynchronous context, which the callbacks of a promise keep.
 *  @type {(work: () => Promise<string>) => () => Promise<string>} */
function inThisContext(work) {
  let start = () => {};
  /** @type {() => Promise<string>} */
  const prepare = () => new Promise(resolve => { start = () => resolve(undefined); }).then(() => {
    result = prepare();
    return work();
  });
  let result = prepare();
  return () => {
    start();
    return result;
  };
}

/** Returns whether two credentials share their idempotency keys.
 *  @type {(a: string, b: string) => boolean} */
export function sameBearer(a, b) { return bearerOf(a) === bearerOf(b); }

/** Returns a string that is equal for credentials that the nodes take for the same bearer.
 *  @type {(credential: string) => string} */
function bearerOf(credential) {
  try {
    const { sub, read, write, rules } = JSON.parse(atob(credential.split('.')[1].replace(/-/g, '+').replace(/_/g, '/')));
    return JSON.stringify([sub, read, write, rules]);
  } catch {
    return ''; // All API keys are one bearer.
  }
}
