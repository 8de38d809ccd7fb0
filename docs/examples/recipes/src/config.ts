// These are the addresses that "kissvdb dev --app" prints. Everybody can read this file, so it never holds a key.
export const nodes = ['http://127.0.0.1:9917', 'http://127.0.0.1:9927', 'http://127.0.0.1:9937'];
export const provider = { issuer: 'http://127.0.0.1:9919', client_id: 'kissvdb-dev', scope: 'openid profile' };
