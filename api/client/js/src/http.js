// Single HTTP requests.

/** How long a connection may take to open, and may stay idle, in ms. */
const SOCKET_TIMEOUT = 10_000;

/** The size of the largest response that node:http reads, in bytes. */
const MAX_RESPONSE = 2 ** 30;
/** The size of the parts in which node:http sends a file, in bytes. */
const SEND_SIZE = 2 ** 16;
/** The headers that Node's fetch adds to a request for an `http:` URL. */
const FETCH_HEADERS = {
  accept: '*/*',
  'accept-encoding': 'gzip, deflate',
  'accept-language': '*',
  'sec-fetch-mode': 'cors',
  'user-agent': 'node',
};

/** @type {any} */
const host = globalThis;
const http = host.process?.getBuiltinModule?.('node:http');
const zlib = host.process?.getBuiltinModule?.('node:zlib');
const agent = http && new http.Agent({ keepAlive: true, timeout: SOCKET_TIMEOUT });

/**
 * @typedef {{method: string, headers: Headers, body?: string | Uint8Array, signal: AbortSignal, onSent?: () => void}} Init
 *   Only node:http calls `onSent`, each time that the socket has taken a part of the body.
 */
/**
 * @typedef {Pick<Response, 'status' | 'ok' | 'text'> & {headers: Pick<Headers, 'get'>, body?: Response['body']}} Answer
 */

/** Returns once the headers have arrived. Redirects are not followed: a write would become a read.
 *  @type {(url: string, init: Init) => Promise<Response>} */
export function fetchStream(url, { onSent, ...init }) { return fetch(url, { ...init, redirect: 'manual' }); }

/** Like `fetchStream`, but bypasses a browser's cache, whose responses have old data and old news of their node.
 *  @type {(url: string, init: Init) => Promise<Response>} */
export function fetchUncached(url, init) { return fetchStream(url, Object.assign({ cache: 'no-store' }, init)); }

/** Sends a request and reads the whole response. Where possible it uses node:http, which is several times as fast as
 *  Node's fetch. With node:http, `text()` rejects if the body exceeds `limit` bytes or is too long for a string.
 *  @type {(url: string, init: Init, limit?: number) => Promise<Answer>} */
export function fetchWhole(url, init, limit = MAX_RESPONSE) {
  if (!http || !url.startsWith('http:') || !isUsual(init) || isCustomized()) return fetchStream(url, init);
  return new Promise((resolve, reject) => {
    const { method, signal } = init;
    signal.throwIfAborted();
    /** @type {Record<string, string>} */
    const headers = Object.assign({}, FETCH_HEADERS);
    for (const [name, value] of init.headers) headers[name] = value;
    // With a string as the body, node:http would encode the headers in UTF-8 too. fetch encodes them in Latin-1.
    const body = init.body === undefined ? undefined : host.Buffer.from(init.body);
    // node:http adds Content-Length only for some methods. Without it, the server assumes that there is no body.
    if (body !== undefined) headers['content-length'] = `${body.length}`;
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
      /** @type {Uint8Array[]} */ const parts = [];
      const answer = () => resolve(answerOf(response, parts, limit));
      let size = 0;
      response.on('error', fail);
      response.on('end', answer);
      response.on('data', (/** @type {Uint8Array} */ part) => {
        parts.push(part);
        size += part.length;
        if (size <= limit) return;
        answer();
        response.destroy();
      });
    });
    if (body && init.onSent) sendInParts(request, body, init.onSent);
    else request.end(body);
  });
}

/** Writes the body of a node:http request, and ends the request.
 *  @type {(request: any, body: Uint8Array, onSent: () => void) => void} */
function sendInParts(request, body, onSent) {
  if (body.length === 0) {
    request.end();
    return;
  }
  request.write(body.subarray(0, SEND_SIZE), (/** @type {unknown} */ error) => {
    if (error) return; // The request reports the error too.
    onSent();
    sendInParts(request, body.subarray(SEND_SIZE), onSent);
  });
}

/** Returns whether node:http and fetch treat the method and the body of a request alike.
 *  @type {(init: Init) => boolean} */
function isUsual({ method, body }) {
  if (method === 'GET') return body === undefined;
  return ['PUT', 'POST', 'PATCH', 'DELETE'].includes(method);
}

/** Returns whether the program has replaced fetch or configured its dispatcher, for example for a mock or a proxy. */
function isCustomized() {
  // If both dispatchers exist, fetch uses the second version, and the first version only wraps it.
  const dispatcher = host[Symbol.for('undici.globalDispatcher.2')] ?? host[Symbol.for('undici.globalDispatcher.1')];
  return !String(fetch).includes('internal/deps/undici') || (dispatcher !== undefined && !isDefaultAgent(dispatcher));
}

/** Returns whether a dispatcher is an Agent of undici without options, interceptors or listeners. undici has no public
 *  way to tell, so an Agent with unknown internals counts as configured.
 *  @type {(dispatcher: any) => boolean} */
function isDefaultAgent(dispatcher) {
  const { constructor, dispatch } = dispatcher;
  if (constructor?.name !== 'Agent' || dispatch !== constructor.prototype.dispatch) return false;
  const symbols = Object.getOwnPropertySymbols(dispatcher);
  const field = (/** @type {string} */ name) => dispatcher[symbols.find(symbol => symbol.description === name) ?? name];
  const options = field('options');
  if (!options || field('factory')?.name !== 'defaultFactory' || dispatcher.eventNames().length > 0) return false;
  return Object.values(options).every(value => value === undefined || value === Infinity);
}

/** Wraps a node:http response to look like a fetch response. `text()` rejects if the body cannot be decoded.
 *  @type {(response: {statusCode: number, headers: Record<string, string>}, parts: Uint8Array[], limit: number)
 *    => Answer} */
function answerOf({ statusCode: status, headers }, parts, limit) {
  const get = (/** @type {string} */ name) => headers[name.toLowerCase()] ?? null;
  const text = async () => {
    const body = parts.length === 1 ? parts[0] : host.Buffer.concat(parts);
    if (body.length > limit) throw new RangeError(`the response exceeds ${limit} bytes`);
    const compressed = /gzip|deflate/i.test(headers['content-encoding'] ?? '');
    return (compressed ? zlib.unzipSync(body, { maxOutputLength: limit }) : body).toString();
  };
  return { status, ok: status >= 200 && status < 300, headers: { get }, text };
}
