/**
 * The interface of libSQL's client on top of a KissVDB client, for Drizzle, Kysely, Prisma and other libraries.
 *
 *     const db = new KissVDB('http://10.0.0.1:9917', { key });
 *     const orm = drizzle({ client: libsql(db) });
 *     for await (const { rows } of live(db, orm.select().from(schema.orders))) show(rows);
 *
 * Statements fail over, take effect once and read their own writes, as all calls of that client do.
 *
 * @module
 */

export { LibsqlClient, LibsqlTransaction, libsql } from './client.js';
export { LibsqlBatchError, LibsqlError } from './error.js';
export { live } from './live.js';
