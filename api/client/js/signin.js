/**
 * Signs the user of a web page in at an OpenID provider, and supplies the ID token for the cluster. It needs the
 * package oidc-client-ts.
 *
 * @module
 */

import { ErrorResponse, InMemoryWebStorage, User, UserManager, WebStorageStateStore } from 'oidc-client-ts';

/**
 * @typedef {object} Registration
 * @property {string} issuer the cluster's OIDC_ISSUER
 * @property {string} client_id the cluster's OIDC_AUDIENCE
 * @property {string} [scope] "openid email" by default; some providers need "offline_access" for a refresh token
 * @property {string} [redirect_uri] where the provider sends the user back after signing in or out; by default the
 *   address of the page when the session is created, without its query; it must be registered at the provider
 */

/** @typedef {Registration & Partial<import('oidc-client-ts').UserManagerSettings>} Provider */

/** The lock that a tab holds while it replaces the tokens, because a refresh token may be valid only once. */
const LOCK = 'signin';
/** The errors of RFC 6749 and OpenID Connect with which a provider refuses a renewal. They end the session, and any other
 *  error is an outage. */
const REFUSALS = [
  'invalid_request', 'invalid_client', 'invalid_grant', 'unauthorized_client', 'unsupported_grant_type', 'invalid_scope',
  'access_denied', 'login_required', 'interaction_required', 'consent_required', 'account_selection_required',
];
/** The time that a change of localStorage gets to reach the other tabs. A lock alone can overtake it. */
const SPREAD_MS = 250;
/** A token that is refused earlier than this before its expiry is kept, so that the page shows the cluster's reason. */
const CLOCK_SKEW_MS = 60_000;
const UNAVAILABLE = 'The sign-in service is not available';

/** The signed-in user. All tabs share the tokens through localStorage, where they stay until the user signs out. */
export class Session {
  #settings;
  #manager;
  #onChange;
  /** The user whom #onChange has last announced, or '' for a visitor.
   *  @type {string | undefined} */
  #subject;
  #refused = '';

  /**
   * @param {Provider} provider
   * @param {(signedIn: boolean) => void} onChange is called by `start`, and whenever the user changes in any tab. It
   *   must end the live queries of the previous user.
   */
  constructor({ issuer, redirect_uri = location.origin + location.pathname, ...settings }, onChange) {
    this.#settings = {
      authority: issuer, scope: 'openid email', redirect_uri, post_logout_redirect_uri: redirect_uri,
      userStore: new WebStorageStateStore({ store: localStorage }), requestTimeoutInSeconds: 10,
      automaticSilentRenew: false, // It would renew in all tabs at once, without the lock.
      ...settings,
    };
    this.#manager = new UserManager(this.#settings);
    this.#onChange = onChange;
  }

  /** Completes the sign-in if the provider has just sent the user back, and begins to announce the user.
   *  @returns {Promise<void>} */
  async start() {
    const { href, origin, pathname, searchParams: answer } = new URL(location.href);
    try {
      if (!answer.has('state') || !(answer.has('code') || answer.has('error'))) return;
      history.replaceState(null, '', origin + pathname);
      const user = await this.#manager.signinRedirectCallback(href).catch(failure('The sign-in has failed'));
      history.replaceState(null, '', String(user.state));
    } finally {
      for (const event of ['storage', 'pageshow']) addEventListener(event, () => this.#user());
      await this.#user();
    }
  }

  /** Sends the user to the provider, which sends them back to this page, with its query and fragment.
   *  @returns {Promise<void>} */
  async signIn() {
    // A fresh manager contacts the provider first, so the user stays on this page during an outage.
    await new UserManager(this.#settings).signinRedirect({ state: location.href }).catch(failure(UNAVAILABLE));
  }

  /** Signs the user out of all tabs, and then out of the provider if it offers that.
   *  @returns {Promise<void>} */
  async signOut() {
    const id_token_hint = (await this.#user())?.id_token;
    await this.#forget();
    const manager = new UserManager(this.#settings);
    const endpoint = await manager.metadataService.getEndSessionEndpoint()
      .catch(failure('You are signed out of this page, but not of the sign-in service'));
    // Amazon Cognito needs these parameters in place of the standard ones.
    const extraQueryParams = { client_id: this.#settings.client_id, logout_uri: this.#settings.post_logout_redirect_uri };
    if (endpoint) await manager.signoutRedirect({ id_token_hint, extraQueryParams });
  }

  /** Returns a token for the cluster. This is the client's option `key`. It fails while a token is due and the provider
   *  is unavailable, which makes an open live query wait.
   *  @type {() => Promise<string>} */
  token = async () => {
    if (this.#isDue(await this.#user())) await navigator.locks.request(LOCK, () => this.#renew());
    const user = await this.#user();
    if (!user?.id_token) throw new Error('You are not signed in.');
    return user.id_token;
  };

  /** Notes that the cluster has refused a token. This is the client's option `on_refused`.
   *  @type {(token: string) => void} */
  refused = token => { this.#refused = token; };

  /** @param {User | null} user */
  #isDue(user) { return user?.expired || user?.id_token === this.#refused; }

  /** Replaces the tokens unless another tab has done so, or removes them if the user's session is over. */
  async #renew() {
    const user = await this.#user();
    if (!user || !this.#isDue(user)) return;
    const renewed = user.refresh_token ? await this.#refresh(user) : user;
    const hasExpired = renewed?.id_token === user.id_token && user.profile.exp * 1000 < Date.now() + CLOCK_SKEW_MS;
    // A sign-out or a sign-in may have happened meanwhile, and must not be undone.
    if ((await this.#user())?.id_token !== user.id_token) return;
    if (!renewed || hasExpired) await this.#forget();
    else await this.#manager.storeUser(renewed);
    await new Promise(resolve => setTimeout(resolve, SPREAD_MS));
  }

  /** Returns the user with fresh tokens, or null if the provider refuses them. It leaves the stored user as it is.
   *  @type {(user: User) => Promise<User | null>} */
  async #refresh(user) {
    const userStore = new WebStorageStateStore({ store: new InMemoryWebStorage() });
    const manager = new UserManager({ ...this.#settings, userStore });
    await manager.storeUser(user);
    return manager.signinSilent().catch((/** @type {any} */ error) => {
      const isRefusal = error instanceof ErrorResponse && REFUSALS.includes(error.error ?? '');
      return isRefusal ? null : failure(UNAVAILABLE)(error);
    });
  }

  async #forget() {
    await this.#manager.removeUser();
    await this.#user();
  }

  /** Returns the stored user, and announces a change.
   *  @returns {Promise<User | null>} */
  async #user() {
    const user = await this.#manager.getUser(), previous = this.#subject;
    this.#subject = user?.profile.sub ?? '';
    if (this.#subject !== previous) this.#onChange(Boolean(user));
    return user;
  }
}

/** Returns a function that throws an error of the library again, with words for the user in front.
 *  @type {(what: string) => (cause: Error) => never} */
function failure(what) {
  return cause => { throw new Error(`${what}: ${cause.message}`, { cause }); };
}
