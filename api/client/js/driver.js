// Runs the calls of ../testdata/cases.json with this client. See ../testdata/README.md.
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { KissVDB, fragments, literal, real, storeTime } from './kissvdb.js';

let db, loop, credential;

/** Locks and pending acquisitions by name, and jobs by the name of their claim. */
const locks = {}, waiting = {}, jobs = {};

/** What `{"$native": name}` stands for. */
const natives = {
  undefined: undefined, nan: NaN, function: () => {}, set: new Set([1]), real: real(5), integer: 2n ** 53n + 1n,
  blob: Uint8Array.of(1, 2, 3), uuid: '00000000-0000-0000-0000-000000000001', time: new Date('2024-02-29T12:30Z'),
  now: storeTime(), literal_now: literal(storeTime()), decimal: '0.10', large: 'x'.repeat(16 << 20),
};

const native = value => {
  if (typeof value !== 'object' || !value) return value;
  if (value.$native) return natives[value.$native];
  for (const name of Object.keys(value)) value[name] = native(value[name]);
  return value;
};

const add = by => old => (typeof old === 'object' ? { ...old, n: old.n + by } : old + by);

/** Turns the undefined result of a get into the error that the other clients report. */
const found = async answer => {
  const item = await answer;
  if (!item) throw Object.assign(new Error('there is nothing'), { code: 'not_found' });
  return item;
};

const timeout = ms => ms && AbortSignal.timeout(ms);

const all = async items => {
  const list = [];
  for await (const item of items) list.push(item);
  return list;
};

const follow = events => {
  loop?.return();
  loop = events;
};

/** Returns the results of a batch, with each error reduced to its code. */
const outcomes = results => results.map(({ error, ...result }) => (error ? { error: error.error } : result));

const keep = async acquired => {
  const lock = await acquired;
  locks[lock.name] = lock;
  return { token: lock.token };
};

/** Returns the name under which the driver keeps a claim. */
const claimName = ({ name, id, attempts }) => name ?? `${id}/${attempts}`;

/** Converts an operation from the format of cases.json to the client's format. */
function operation(members) {
  const { op, queue, payload, delay_ms } = members;
  if (op === 'queue.ack') return jobs[claimName(members)].ackOperation();
  return op === 'queue.push' ? db.queue(queue).pushOperation(payload, { delay_ms }) : members;
}

/** Does what the payload of a job asks for. */
async function handle(queue, job, signal) {
  const documents = db.documents(queue);
  if (job.payload === 'fail') throw new Error('the job fails');
  if (job.payload === 'patch') await documents.patch(job.id, { progress: 1 });
  if (job.payload === 'ack') await db.commit([job.ackOperation()]);
  if (job.payload === 'vanish') await Promise.all([once(signal, 'abort'), documents.delete(job.id)]);
}

const calls = {
  open({ endpoints, key, token = key, token_file, ...options }) {
    follow();
    credential = token;
    db = new KissVDB(endpoints, { ...options, key: () => (token_file ? readFileSync(token_file, 'utf8') : credential || undefined) });
  },
  together: ({ calls }) => Promise.all(calls.map(reply)),
  async sequence({ calls }) {
    const replies = [];
    for (const call of calls) replies.push(await reply(call));
    return replies;
  },
  token({ token }) { credential = token; },
  get: ({ key, linearizable, cancel_ms, timeout_ms = cancel_ms }) =>
    found(db.with({ consistency: linearizable && 'linearizable', signal: timeout(timeout_ms) }).get(key)),
  put: ({ key, value, idempotency_key, cancel_ms, timeout_ms = cancel_ms, ...options }) =>
    db.with({ idempotency_key, signal: timeout(timeout_ms) }).put(key, value, options),
  add: ({ key, by, ...options }) => db.update(key, add(by), options),
  delete: ({ key, ...options }) => db.delete(key, options),
  list: ({ prefix, ...options }) => all(db.list(prefix, options)),
  write: async ({ operations, atomic }) => outcomes(await db.write(operations, { atomic })),
  async commit({ operations }) {
    const results = await db.commit(operations.map(operation));
    return results.map((result, i) => (operations[i].queue ? result.documents[0] : result));
  },
  'state.add': ({ key, by, ...options }) => db.add(key, by, options),
  'state.touch': ({ key, ttl_ms, ...options }) => db.touch(key, ttl_ms, options),
  offset: () => db.offset,

  'doc.get': ({ collection, id }) => found(db.documents(collection).get(id)),
  'doc.put': ({ collection, id, doc, ...options }) => db.documents(collection).put(id, doc, options),
  'doc.add': ({ collection, id, by, ...options }) => db.documents(collection).update(id, add(by), options),
  'doc.insert': ({ collection, doc, idempotency_key, ...options }) =>
    db.with({ idempotency_key }).documents(collection).insert(doc, options),
  'doc.update': ({ collection, filter, ...update }) => db.documents(collection).updateMatching(filter, update),
  'doc.patch': ({ collection, id, patch, ...options }) => db.documents(collection).patch(id, patch, options),
  'doc.delete': ({ collection, id, ...options }) => db.documents(collection).delete(id, options),
  'doc.find': ({ collection, filter, ...options }) => all(db.documents(collection).find(filter, options)),
  async 'doc.search'({ collection, ...search }) {
    const result = await db.documents(collection).search(search);
    for (const hit of result.hits) {
      hit.fragments = Object.fromEntries(Object.keys(hit.highlights ?? {}).map(field => [field, fragments(hit, field)]));
    }
    return result;
  },
  'doc.ask': ({ collection, ...question }) => db.documents(collection).ask(question),
  'doc.set_embedding': ({ collection, ...setting }) => db.documents(collection).setEmbedding(setting),
  'doc.embedding': ({ collection }) => found(db.documents(collection).embedding()),
  'doc.wait_for_embedding': ({ collection }) => db.documents(collection).waitForEmbedding(),
  'doc.retry_embedding': ({ collection }) => db.documents(collection).retryEmbedding(),
  'doc.drop_embedding': ({ collection }) => db.documents(collection).dropEmbedding(),
  'doc.count': ({ collection, filter }) => db.documents(collection).count(filter),
  'doc.delete_matching': ({ collection, filter, idempotency_key, ...options }) =>
    db.with({ idempotency_key }).documents(collection).deleteMatching(filter, options),
  'doc.drop': ({ collection, ...options }) => db.documents(collection).drop(options),

  'vector.create': ({ collection, dim, metric, ...options }) => db.vectors(collection).create(dim, metric, options),
  'vector.find': ({ collection, filter, ...options }) => all(db.vectors(collection).find(filter, options)),
  'vector.count': ({ collection, filter }) => db.vectors(collection).count(filter),
  'vector.describe': ({ collection }) => db.vectors(collection).describe(),
  'vector.drop': ({ collection }) => db.vectors(collection).drop(),
  'vector.add': ({ collection, ...point }) => db.vectors(collection).add(point),
  'vector.upsert': ({ collection, ...point }) => db.vectors(collection).upsert(point),
  'vector.update': ({ collection, ...point }) => db.vectors(collection).update(point),
  'vector.get': ({ collection, id }) => found(db.vectors(collection).get(id)),
  'vector.delete': ({ collection, id }) => db.vectors(collection).delete(id),
  'vector.delete_matching': ({ collection, filter, idempotency_key }) =>
    db.with({ idempotency_key }).vectors(collection).deleteMatching(filter),
  'vector.list': ({ collection }) => all(db.vectors(collection).list()),
  'vector.search': ({ collection, ...search }) => db.vectors(collection).search(search),
  'vector.search_batch': ({ collection, ...search }) => db.vectors(collection).searchBatch([search]),
  'vector.upsert_batch': async ({ collection, items, idempotency_key }) =>
    outcomes(await db.with({ idempotency_key }).vectors(collection).upsertBatch(items)).map(({ error }) => error),

  lock: ({ name, ttl_ms, try: trying, timeout_ms }) =>
    keep(db.lock(name, ttl_ms, { wait_ms: trying ? 0 : undefined, signal: timeout(timeout_ms) })),
  'lock.start'({ name, ttl_ms }) { waiting[name] = db.lock(name, ttl_ms); },
  'lock.wait': ({ name }) => keep(waiting[name]),
  async 'lock.lost'({ name }) { if (!locks[name].signal.aborted) await once(locks[name].signal, 'abort'); },
  unlock: ({ name }) => locks[name].release(),

  'queue.push': async ({ queue, payload, idempotency_key, ...options }) =>
    ({ id: await db.with({ idempotency_key }).queue(queue).push(payload, options) }),
  async 'queue.claim'({ queue, name, claim_ms, max_attempts, try: trying }) {
    const job = await db.queue(queue, { max_attempts }).claim(claim_ms, { wait_ms: trying ? 0 : undefined });
    return job ? jobs[claimName({ ...job, name })] = job : { id: null };
  },
  'queue.ack': claim => jobs[claimName(claim)].ack(),
  'queue.retry': claim => jobs[claimName(claim)].retry(claim.delay_ms),
  'queue.extend': claim => jobs[claimName(claim)].extend(claim.claim_ms),
  async 'queue.work'({ queue, claim_ms, max_attempts }) {
    const handled = [], stop = new AbortController();
    await db.queue(queue, { max_attempts }).work(claim_ms, async (job, signal) => {
      handled.push(job.id);
      if (job.payload === 'stop') stop.abort();
      stop.signal.throwIfAborted();
      await handle(queue, job, signal);
    }, { signal: stop.signal }).catch(error => { if (error !== stop.signal.reason) throw error; });
    return handled;
  },

  query: ({ sql, params }) => db.query(sql, params),
  async query_rows({ sql, params }) {
    const rows = [];
    for await (const row of db.rows(sql, params)) rows.push(row);
    return rows;
  },
  exec: ({ sql, params }) => db.exec(sql, params),
  exec_all: ({ statements }) => db.execAll(statements),
  script: ({ sql }) => db.script(sql),

  upload: ({ name, hex = '', repeat = 1, type, params, idempotency_key }) =>
    db.with({ idempotency_key }).upload(name, new Blob([Buffer.from(hex.repeat(repeat), 'hex')]), params, { type }),
  async download({ name, params }) {
    const blob = await found(db.download(name, params));
    const sha256 = createHash('sha256').update(new Uint8Array(await blob.arrayBuffer())).digest('hex');
    return { size: blob.size, sha256, type: blob.type, name: blob.name ?? '' };
  },

  stream: ({ after, ...selection }) => follow(db.stream({ since: after, ...selection })),
  view: selection => follow(db.view(selection)),
  live: ({ sql, params }) => follow(db.live(sql, params)),
  live_all: ({ statements }) => follow(db.liveAll(statements)),
  async next() {
    const { value } = await loop.next();
    if (!value.keys) return { ...value.data, ...value };
    const keys = Object.fromEntries([...value.keys].map(([key, item]) => [key, item.value]));
    const ids = [...value.keys.values()].map(item => item.id);
    return { offset: value.offset, size: value.keys.size, keys, ids, changes: value.changes.length };
  },
};

const plain = (_, value) => (
  value instanceof Uint8Array ? Buffer.from(value).toString('hex') : typeof value === 'bigint' ? Number(value) : value
);

async function reply({ call, args }) {
  try {
    return { result: await calls[call](native(args)) ?? null };
  } catch (error) {
    if (!error.code) console.error(error);
    const { code, name, message, operation, status } = error;
    return { error: typeof code === 'string' ? code : name, message, operation, status };
  }
}

for await (const line of createInterface({ input: process.stdin })) {
  console.log(JSON.stringify(await reply(JSON.parse(line)), plain));
}
process.exit(); // a stream may still be open
