// Puts or gets through a library for Node; see the type script in ../libraries.go.

/** @type {any} */
const { process, Buffer } = globalThis;
/** @type {string[]} */
const [product, address, operation, ...numbers] = process.argv.slice(2);
const [callers, keys, warmUp, duration] = numbers.map(Number);

/** @typedef {Record<string, (key: string) => Promise<unknown>>} Calls the put and the get of a client */

/** @type {(specifier: string) => Promise<any>} */
const load = specifier => import(specifier);

/** @type {() => string} */
const value = () => Buffer.from(crypto.getRandomValues(new Uint8Array(192))).toString('base64url');

/** @type {() => Promise<Calls>} */
async function kissvdb() {
  const { KissVDB } = await load('../../../../api/client/js/kissvdb.js');
  const db = new KissVDB([`http://${address}`]);
  return { put: key => db.put(key, value()), get: key => db.get(key) };
}

/** @type {() => Promise<Calls>} */
async function redis() {
  const { createRequire } = await load('node:module'); // unlike import, it searches NODE_PATH
  const client = createRequire(import.meta.url)('redis').createClient({ url: `redis://${address}` });
  await client.connect();
  return { put: key => client.set(key, value()).then(() => client.wait(1, 0)), get: key => client.get(key) };
}

const call = (await (product === 'redis' ? redis() : kissvdb()))[operation];
const start = performance.now() + 1_000 * warmUp, end = start + 1_000 * duration;
let done = 0;

async function caller() {
  for (let now = performance.now(); now < end;) {
    const key = `peers-${String(Math.floor(Math.random() * keys)).padStart(8, '0')}`;
    if (!await call(key)) throw new Error(`${key}: no result`);
    now = performance.now();
    if (now > start && now < end) done++;
  }
}

await Promise.all(Array.from({ length: callers }, caller));
console.log(Math.round(done / duration));
process.exit();

export {};
