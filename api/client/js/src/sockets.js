// A browser's limit on connections. Over plain HTTP, all its tabs share six connections to each host and port, and
// every stream occupies one of them.

/** @typedef {import('./nodes.js').Node} Node */
/** @typedef {import('./route.js').Connection} Connection */

/** @type {Set<Connection>} The open streams of all clients of this page. Those of other tabs are unknown. */
const openStreams = new Set();

/** Returns whether the limit applies to a node.
 *  @type {(node: Node) => boolean} */
function hasFewSockets({ url }) { return globalThis.location !== undefined && url.startsWith('http:'); }

/** Returns how many of a node's limited connections the streams of this page occupy.
 *  @type {(node: Node) => number} */
export function occupiedSockets(node) {
  return hasFewSockets(node) ? [...openStreams].filter(stream => stream.node.url === node.url).length : 0;
}

/** Counts the connection of a stream until the returned connection is closed.
 *  @type {(connection: Connection) => Connection} */
export function occupySocket(connection) {
  if (hasFewSockets(connection.node)) openStreams.add(connection);
  const close = () => {
    openStreams.delete(connection);
    connection.close();
  };
  return { ...connection, close };
}

/** Returns the reason for abandoning a request. A page cannot tell a silent node from a lack of connections.
 *  @type {(node: Node) => Error} */
export function abandonment(node) {
  if (!hasFewSockets(node)) return new Error('the node does not work any more');
  return new Error('the node does not work any more, or the browser has no free connection to it: over plain HTTP, '
    + `all tabs share six, and each live view or stream takes one (${occupiedSockets(node)} in this tab); `
    + 'close some, or use HTTPS');
}
