/**
 * A client for KissVDB, for browsers and for Node 26 or later.
 *
 *     const db = new KissVDB(['http://10.0.0.1:9917', 'http://10.0.0.2:9917'], { key });
 *     await db.put('job:1', { state: 'waiting' }, { ttl_ms: 3_600_000 });
 *     const job = await db.get('job:1');
 *
 * Arguments and results have the same form as in the HTTP API, which every node documents at /docs.
 *
 * One endpoint is enough: the client discovers the other nodes from it, and fails over to one of them when its node is
 * lost. Every write carries an idempotency key, so it takes effect once however often it is retried. The client reads
 * its own writes on every node.
 *
 * @module
 */

export { KissVDB } from './client.js';
export { Documents, fragments } from './documents.js';
export { KissVDBError } from './error.js';
export { Job } from './job.js';
export { literal, real, storeTime } from './json.js';
export { Lock } from './lock.js';
export { Queue } from './queue.js';
export { Transaction } from './sql.js';
export { Vectors } from './vectors.js';
