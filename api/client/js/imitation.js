// Servers that imitate a cluster, for stale.test.js.
import { once } from 'node:events';
import { createServer } from 'node:http';
import { setTimeout } from 'node:timers/promises';

/** How many ms a stale node keeps a stream open. Real nodes wait longer, which would hide a tight loop. */
const BREAK_AFTER = 20;

/** Starts a server, and returns its URL. */
export async function listen(handle) {
  const server = createServer(handle).listen(0, '127.0.0.1');
  await once(server, 'listening');
  return `http://127.0.0.1:${server.address().port}`;
}

/** Starts a proxy that sends each request to the next of `nodes`, and returns its URL. */
export function roundRobin(nodes) {
  let turn = 0;
  return listen((request, response) => nodes[turn++ % nodes.length].handle(request, response));
}

/** Starts `size` nodes. They share nothing but the list of members. */
export async function startNodes(size) {
  const nodes = Array.from({ length: size }, (_, i) => new Imitation(`n${i + 1}`));
  for (const node of nodes) {
    node.url = await listen((request, response) => node.handle(request, response));
    node.members = () => nodes.map(({ id, url }) => ({ id, url }));
  }
  return nodes;
}

/** A node whose keys all have its id as their value. The key "missing" exists unless the node is stale. */
class Imitation {
  cluster = 'c';
  /** The offset of the last event. */
  head = 0;
  stale = false;
  /** Whether /readyz succeeds. A stale node may be ready. */
  ready = true;
  /** A node that is `down` drops connections, and a `frozen` one does not respond. */
  down = false;
  frozen = false;
  /** The ms before each response. */
  delay = 0;
  /** Replaces the response to reads and writes. */
  reply;
  /** Whether `reply` answers requests for streams too. */
  repliesToStreams = false;
  /** The requests so far, and the number of writes that have taken effect. */
  received = [];
  writes = 0;
  #streams = new Set();

  constructor(id) { this.id = id; }

  /** Returns the requests so far whose path starts with `prefix`. */
  requests(prefix) { return this.received.filter(({ url }) => url.pathname.startsWith(prefix)); }

  /** Makes the node stale, which breaks off its streams. */
  fallBehind() {
    this.stale = true;
    this.breakStreams();
  }

  breakStreams() { for (const stream of this.#streams) stream.destroy(); }

  async handle({ method, url: target, headers }, response) {
    const url = new URL(target, 'http://node'), request = { method, url, headers };
    this.received.push(request);
    if (this.delay) await setTimeout(this.delay);
    if (this.frozen) return;
    if (this.down) return response.destroy();
    response.setHeader('Kiss-Node', this.id).setHeader('Kiss-Offset', this.head);
    if (this.cluster) response.setHeader('Kiss-Cluster', this.cluster);
    if (this.stale) response.setHeader('Kiss-Stale', 12_000);
    if (url.pathname === '/v1/stream' && !this.repliesToStreams) return this.#stream(url.searchParams, response);
    const [status, body] = this.#answer(request, response) ?? [];
    if (status) response.writeHead(status).end(JSON.stringify(body));
  }

  #answer({ method, url: { pathname }, headers }, response) {
    if (pathname === '/readyz') return [this.ready ? 200 : 503, {}];
    if (['/livez', '/v1/health'].includes(pathname)) return [200, {}];
    if (pathname === '/v1/cluster') return [200, { cluster: this.cluster, node: this.id, members: this.members() }];
    if (this.stale && headers['kiss-max-stale']) return [503, { error: 'stale_read', retryable: true }];
    if (this.reply) return this.reply(response);
    if (this.stale && pathname === '/v1/state/missing') return [404, { error: 'not_found' }];
    if (method !== 'GET') this.writes++;
    return [200, { value: this.id }];
  }

  #stream(query, response) {
    const since = query.get('since') ?? query.get('lastEventId'), { cluster, head } = this;
    response.write(frame('hello', { cluster, oldest: 1 }));
    if (since === null) response.write(frame('snapshot', { offset: head }) + frame('caught_up', { head }));
    const after = since === null || since === 'now' ? head : Number(since);
    for (let offset = after + 1; offset <= head; offset++) response.write(change(offset));
    if (after <= head) response.write(frame('progress', { offset: head }));
    this.#streams.add(response);
    response.on('close', () => this.#streams.delete(response));
    if (this.stale) setTimeout(BREAK_AFTER).then(() => response.destroy());
  }
}

const frame = (type, data) => `event: ${type}\ndata: ${JSON.stringify(data)}\n\n`;

function change(offset) {
  return `id: ${offset}\n${frame('state_updated', { type: 'state_updated', offset, data: { key: `k${offset}` } })}`;
}
