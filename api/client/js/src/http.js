// Single HTTP requests.

/** How long a connection may take to open, and may stay idle, in ms. */
const SOCKET_TIMEOUT = 10_000;

/** @type {any} */
const host = globalThis;
const http = host.process?.getBuiltinModule?.('node:http');
const agent = http && new http.Agent({ keepAlive: true, timeout: SOCKET_TIMEOUT });

/** @typedef {{method: string, headers: Headers, body?: string, signal: AbortSignal}} Init */
/** @typedef {Pick<Response, 'status' | 'ok' | 'text'> & {headers: Pick<Headers, 'get'>}} Answer */

/** Returns once the headers have arrived. Redirects are not followed: a write would become a read.
 *  @type {(url: string, init: Init) => Promise<Response>} */
export function fetchStream(url, init) { return fetch(url, { ...init, redirect: 'manual' }); }

/** Reads the whole response. Where it can, it uses node:http, which is several times as fast as Node's fetch.
 *  @type {(url: string, init: Init) => Promise<Answer>} */
export function fetchWhole(url, init) {
  if (!http || !url.startsWith('http:') || isCustomized()) return fetchStream(url, init);
  return new Promise((resolve, reject) => {
    const { method, body, signal } = init;
    signal.throwIfAborted();
    const headers = Object.fromEntries(init.headers);
    // node:http adds the length only for some methods. Without it, a node takes the request for one without a body.
    if (body !== undefined) headers['content-length'] = `${host.Buffer.byteLength(body)}`;
    const request = http.request(url, { method, agent, headers });
    const fail = (/** @type {Error} */ cause) => {
      reject(signal.aborted ? signal.reason : new TypeError('fetch failed', { cause }));
    };
    const abort = () => request.destroy(new Error('aborted'));
    signal.addEventListener('abort', abort);
    request.on('close', () => signal.removeEventListener('abort', abort));
    request.on('error', fail);
    request.on('timeout', () => {
      if (!request.socket.connecting) return;
      request.destroy(Object.assign(new Error('connecting timed out'), { code: 'UND_ERR_CONNECT_TIMEOUT' }));
    });
    request.on('response', (/** @type {any} */ response) => {
      let text = '';
      response.setEncoding('utf8');
      response.on('error', fail);
      response.on('data', (/** @type {string} */ part) => { text += part; });
      response.on('end', () => resolve(answerOf(response, text)));
    });
    request.end(body);
  });
}

/** Returns whether the program has replaced fetch or its dispatcher, for example by a mock or for a proxy. */
function isCustomized() {
  const dispatcher = host[Symbol.for('undici.globalDispatcher.1')];
  return !/undici/i.test(String(fetch)) || (dispatcher !== undefined && dispatcher.constructor.name !== 'Agent');
}

/** @type {(response: {statusCode: number, headers: Record<string, string>}, text: string) => Answer} */
function answerOf({ statusCode: status, headers }, text) {
  const get = (/** @type {string} */ name) => headers[name.toLowerCase()] ?? null;
  return { status, ok: status >= 200 && status < 300, headers: { get }, text: async () => text };
}
