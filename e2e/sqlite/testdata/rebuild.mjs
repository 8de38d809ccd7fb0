// Runs the requests of TestTableRebuildsInJavaScript. See programWay for the protocol.

import { createInterface } from 'node:readline';
import { KissVDB } from '../../../api/client/js/kissvdb.js';
import { libsql } from '../../../api/client/js/libsql.js';

/** @import { LibsqlTransaction } from '../../../api/client/js/libsql.js' */

/** An adapter that is used like a connection, although its `execute` cannot begin a transaction. */
class Program {
  /** @type {LibsqlTransaction | undefined} */ #tx;
  /** The statement that ends the transaction. */
  #end = '';

  /** @param {string} url */
  constructor(url) { this.client = libsql(new KissVDB(url), { transaction_timeout_ms: 60_000 }); }

  /** @param {string[]} statements */
  async send(statements) {
    const [sql] = statements;
    if (statements.length === 0) return this.client.close();
    if (statements.length > 1) return this.client.executeMultiple(statements.join(';'));
    if (!this.#tx && /^(BEGIN|SAVEPOINT)/.test(sql)) {
      this.#tx = await this.client.transaction();
      this.#end = sql.replace('BEGIN', 'COMMIT').replace('SAVEPOINT', 'RELEASE');
      if (sql === 'BEGIN') return undefined;
    }
    const tx = this.#tx;
    if (!tx || (sql !== this.#end && sql !== 'ROLLBACK')) return (tx ?? this.client).execute(sql);
    this.#tx = undefined;
    return sql === 'ROLLBACK' ? tx.rollback() : tx.commit();
  }
}

/** @type {Program[]} */ const programs = [];
for await (const line of createInterface({ input: process.stdin })) {
  const [number, url, statements] = JSON.parse(line);
  programs[number] ??= new Program(url);
  console.log(JSON.stringify(await programs[number].send(statements).then(() => '', String)));
}
