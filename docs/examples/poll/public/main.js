// Signs the user in, connects to the cluster, and starts the poll.
import { nodes, provider } from './config.js';
import { attempt, element, onSubmit } from './dom.js';
import { clearPoll, runPoll, watchPoll } from './poll.js';

/** @typedef {{key: string | (() => Promise<string>), on_refused?: (token: string) => void}} Credentials */

const RETRY_MS = 2000;

/** Ends the calls and live queries of the current user or visitor. */
let current = new AbortController();

attempt(() => (provider ? useProvider(provider) : usePastedToken()));

/** Shows the poll to whoever is signed in at the provider.
 *  @type {(provider: import('kissvdb/signin').Provider) => Promise<void>} */
async function useProvider(provider) {
  const { Session } = await import('kissvdb/signin').catch(cause => {
    throw new Error('Cannot load the sign-in library. Run "npm install" in the folder of the poll.', { cause });
  });
  const session = new Session(provider, signedIn => {
    element('#sign-in').hidden = signedIn;
    show(signedIn ? { key: () => reportingOutage(session.token), on_refused: session.refused } : undefined);
  });
  element('#sign-in').onclick = () => attempt(() => session.signIn());
  element('#sign-out').onclick = () => attempt(() => session.signOut());
  await session.start();
}

/** Returns a token, and tells the user for as long as there is none.
 *  @type {(token: () => Promise<string>) => Promise<string>} */
async function reportingOutage(token) {
  const { signal } = current;
  let result = '';
  try {
    result = await token();
    return result;
  } finally {
    if (!signal.aborted) element('#paused').hidden = Boolean(result);
  }
}

/** Shows the poll to the user whose token was pasted into this tab, or else asks for a token.
 *  @type {() => void} */
function usePastedToken() {
  const switchTo = (/** @type {string} */ key) => {
    sessionStorage.setItem('token', key);
    element('#token').hidden = Boolean(key);
    show(key ? { key } : undefined);
  };
  onSubmit(element('#token'), switchTo);
  element('#sign-out').onclick = () => switchTo('');
  switchTo(sessionStorage.getItem('token') ?? '');
}

/** Replaces the poll with that of a user, or of a visitor if there are no credentials.
 *  @type {(credentials?: Credentials) => void} */
function show(credentials) {
  current.abort(new Error('You have been signed out.'));
  current = new AbortController();
  const { signal } = current;
  clearPoll();
  element('#poll').hidden = false;
  element('footer').hidden = !credentials;
  attempt(() => follow(credentials, signal).catch(error => {
    if (signal.aborted) return;
    element('#poll').hidden = true;
    throw error;
  }));
}

/** Keeps the poll up to date until the signal is aborted.
 *  @type {(credentials: Credentials | undefined, signal: AbortSignal) => Promise<void>} */
async function follow(credentials, signal) {
  const db = await connect(credentials, signal);
  if (!credentials) return watchPoll(db);
  for (;;) {
    try {
      return await runPoll(db);
    } catch (error) {
      // A live query waits for the provider only once it has been open.
      if (signal.aborted || element('#paused').hidden) throw error;
      await new Promise(resolve => setTimeout(resolve, RETRY_MS));
      signal.throwIfAborted();
    }
  }
}

/** Returns a client, whose module comes from the first node that answers.
 *  @type {(credentials: Credentials | undefined, signal: AbortSignal) => Promise<import('kissvdb').KissVDB>} */
async function connect(credentials, signal) {
  /** @type {typeof import('kissvdb')} */
  const { KissVDB } = await Promise.any(nodes.map(node => import(`${node}/client.js`))).catch(() => {
    throw new Error(`No node answers at ${nodes.join(', ')}. Reload the page to try again.`);
  });
  signal.throwIfAborted();
  return new KissVDB(nodes, {
    ...credentials,
    signal,
    learn: false, // Neither a visitor nor a user may list the members of the cluster.
    on_connection: connected => { if (!signal.aborted) element('#offline').hidden = connected; },
  });
}
