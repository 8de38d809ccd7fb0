// A browser's limit on connections. Over plain HTTP, all its tabs share six connections to each host and port, and
// every stream occupies one of them.

/** @typedef {import('./call.js').Caller} Caller */
/** @typedef {import('./nodes.js').Node} Node */
/** @typedef {import('./route.js').Connection} Connection */

export const SOCKETS_PER_NODE = 6;

/** @type {Map<Connection, Caller>} The open streams of all clients of this page. Those of other tabs are unknown. */
const openStreams = new Map();
/** @type {Set<() => void>} The functions to call when a stream occupies a connection. */
export const socketWatchers = new Set();

/** Returns whether a browser sends the requests. Deno, and Node with jsdom, may have a location too. A page in Electron or
 *  NW.js has both Node and a browser. A page's polyfill of `process` may name a version of Node, but lacks its tag. */
export function isBrowser() {
  const { location, Deno, process } = /** @type {any} */ (globalThis);
  const isNode = process?.[Symbol.toStringTag] === 'process', { chrome, chromium } = process?.versions ?? {};
  return Boolean(location && !Deno && (!isNode || chrome || chromium));
}

/** Returns whether the limit applies to a node.
 *  @type {(node: Node) => boolean} */
export function hasFewSockets({ url }) { return isBrowser() && url.startsWith('http:'); }

/** Returns how many of a node's limited connections the streams of this page occupy.
 *  @type {(node: Node) => number} */
export function occupiedSockets(node) {
  return hasFewSockets(node) ? [...openStreams.keys()].filter(stream => stream.node.url === node.url).length : 0;
}

/** Returns the Caller of each stream that occupies a limited connection to one of `urls`.
 *  @type {(urls: string[]) => Caller[]} */
export function socketOwners(urls) {
  const streams = [...openStreams].filter(([{ node, signal }]) => urls.includes(node.url) && !signal.aborted);
  return streams.map(([, owner]) => owner);
}

/** Counts the connection of a stream until the returned connection is closed.
 *  @type {(connection: Connection, owner: Caller) => Connection} */
export function occupySocket(connection, owner) {
  if (hasFewSockets(connection.node)) {
    openStreams.set(connection, owner);
    socketWatchers.forEach(watcher => watcher());
  }
  const close = () => {
    openStreams.delete(connection);
    connection.close();
  };
  return { ...connection, close };
}

/** The error of a request that the client has ended itself, although its connection has not failed. */
export class Abandonment extends Error {}

/** Returns the reason for abandoning a request. A page cannot tell a silent node from a lack of connections.
 *  @type {(node: Node) => Error} */
export function abandonment(node) {
  if (!hasFewSockets(node)) return new Abandonment('the node does not work any more');
  return new Abandonment('the node does not work any more, or the browser has no free connection to it: '
    + 'over plain HTTP, all tabs share six, and views, streams and live queries hold theirs '
    + `(${occupiedSockets(node)} in this tab); close some, or use HTTPS`);
}
