/** The URLs of the nodes, or the URL of a proxy in front of them. */
export const nodes = ['http://localhost:9917', 'http://localhost:9927', 'http://localhost:9937'];

/** The OpenID provider, such as { issuer: 'https://login.example.com', client_id: 'poll' }. Without a provider, the
 *  page asks for a token.
 *  @type {import('kissvdb/signin').Provider | undefined} */
export const provider = undefined;
