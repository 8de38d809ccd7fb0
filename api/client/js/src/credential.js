// The renewal of a token between the attempts of a request.

/**
 * Returns the token function for a shared request. That function returns `token` first, and then renewed tokens with
 * the same subject and permissions. Any other token has a different namespace of idempotency keys, so a write retried
 * with it could take effect twice.
 * @param {string} token
 * @param {() => string | Promise<string>} key is called in the asynchronous context in which `renewing` was called
 */
export function renewing(token, key) {
  const fresh = inThisContext(async () => key());
  let calls = 0;
  return async () => {
    if (calls++ === 0) return token;
    const next = await fresh().catch(() => token); // One caller's failing token function must not fail the other calls.
    if (sameBearer(next, token)) token = next;
    return token;
  };
}

/** Binds `work` to the current asynchronous context. It relies on promise callbacks running in the context in which
 *  they were registered.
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

/** Returns whether credentials `a` and `b` have the same namespace of idempotency keys.
 *  @type {(a: string, b: string) => boolean} */
export function sameBearer(a, b) { return bearerOf(a) === bearerOf(b); }

/** Returns a string that is equal for credentials with the same subject and permissions.
 *  @type {(credential: string) => string} */
function bearerOf(credential) {
  try {
    const { sub, read, write, rules } = JSON.parse(atob(credential.split('.')[1].replace(/-/g, '+').replace(/_/g, '/')));
    return JSON.stringify([sub, read, write, rules]);
  } catch {
    return ''; // All API keys count as the same identity.
  }
}
