/** The signed-in user. All tabs share the tokens through localStorage, where they stay until the user signs out. */
export class Session {
    /**
     * @param {Provider} provider
     * @param {(signedIn: boolean) => void} onChange is called by `start`, and whenever the user changes in any tab. It
     *   must end the live queries of the previous user.
     */
    constructor({ issuer, redirect_uri, ...settings }: Provider, onChange: (signedIn: boolean) => void);
    /** Completes the sign-in if the provider has just sent the user back, and begins to announce the user.
     *  @returns {Promise<void>} */
    start(): Promise<void>;
    /** Sends the user to the provider, which sends them back to this page, with its query and fragment.
     *  @returns {Promise<void>} */
    signIn(): Promise<void>;
    /** Signs the user out of all tabs, and then out of the provider if it offers that.
     *  @returns {Promise<void>} */
    signOut(): Promise<void>;
    /** Returns a token for the cluster. This is the client's option `key`. It fails while a token is due and the provider
     *  is unavailable, which makes an open live query wait.
     *  @type {() => Promise<string>} */
    token: () => Promise<string>;
    /** Notes that the cluster has refused a token. This is the client's option `on_refused`.
     *  @type {(token: string) => void} */
    refused: (token: string) => void;
    #private;
}
export type Registration = {
    /**
     * the cluster's OIDC_ISSUER
     */
    issuer: string;
    /**
     * the cluster's OIDC_AUDIENCE
     */
    client_id: string;
    /**
     * "openid email" by default; some providers need "offline_access" for a refresh token
     */
    scope?: string | undefined;
    /**
     * where the provider sends the user back after signing in or out; by default the
     * address of the page when the session is created, without its query; it must be registered at the provider
     */
    redirect_uri?: string | undefined;
};
export type Provider = Registration & Partial<import('oidc-client-ts').UserManagerSettings>;
