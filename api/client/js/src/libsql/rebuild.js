// The steps by which a client replaces a table. Decision 62 gives the reasons for the rules.

import { isRefused, refusal } from './error.js';
import { parseChange } from './syntax.js';

/** @typedef {import('./statement.js').Prepared} Prepared */

const REMEDY = 'to rebuild the table, run PRAGMA foreign_keys=OFF, create its replacement and fill it with '
  + 'INSERT ... SELECT, or use one transaction; to drop it for good, first drop or delete what refers to it';

/** @type {(error: unknown) => error is Error} */
const isKeyError = error => isRefused(error) && /foreign key (constraint failed|mismatch)/i.test(error.message);

/** Follows the writes of one client. */
export class Rebuilds {
  /** Whether the client has asked for legacy_alter_table, which the nodes refuse. */
  legacy = false;
  #creations = 0;
  /** What the client has done to each table, as in internal/sqltext/rebuild.go.
   *  @type {Record<string, {creation: number, mayBeOld?: boolean, copies?: Set<string>, formerName?: string,
   *    isCopy?: boolean, scratch?: boolean, heldFor?: string, setAside?: boolean}>} */
  #tables = Object.create(null);

  /** @param {string} name */
  #table(name) { return this.#tables[name] ??= { creation: 0 }; }

  /** Records a write and its error, if it has failed. It adds the remedy to the error of a drop.
   *  @type {(write: Prepared, keysOff: boolean, error?: unknown) => void} */
  note(write, keysOff, error = undefined) {
    const { verb, name, newName, sources, ifExists } = parseChange(write), table = this.#table(name), { heldFor } = table;
    const mayBeOld = !!error || ifExists;
    if (verb === 'CREATE') Object.assign(table, { creation: ++this.#creations, scratch: keysOff && !error, mayBeOld });
    for (const source of sources.filter(source => source !== name).map(name => this.#table(name))) {
      if ((source.mayBeOld ? 0 : source.creation) >= table.creation) continue;
      if (source.heldFor && source.heldFor !== name && this.#table(source.heldFor).creation) continue;
      source.copies = error ? undefined : (source.copies ?? new Set()).add(name);
      if (!error || (keysOff && (isKeyError(error) || !source.scratch))) source.heldFor = error ? name : '';
      table.isCopy ||= !error;
    }
    if (verb === 'DROP' && isKeyError(error) && !error.message.endsWith(REMEDY)) error.message += `: ${REMEDY}`;
    if (error || (verb !== 'DROP' && !newName)) return;
    if (newName) this.#tables[newName] = { creation: 0, formerName: table.isCopy ? '' : name, heldFor, setAside: this.legacy };
    for (const copy of table.copies ?? []) this.#table(copy).scratch = false;
    delete this.#tables[name];
  }

  /** Returns whether writes must run with foreign keys off. It refuses once to drop a table whose copy has failed.
   *  @type {(writes: Prepared[], keysOff: boolean) => boolean} */
  checkDrops(writes, keysOff) {
    const changes = writes.some(({ words }) => words[0] === 'DROP') ? writes.map(parseChange) : [];
    const drops = changes.filter(({ verb }) => verb === 'DROP').map(({ name }) => name);
    const held = drops.find(name => this.#table(name).heldFor && !changes.some(({ sources }) => sources.includes(name)));
    if (!held) return keysOff || drops.some(name => this.#table(name).setAside);
    this.#table(held).heldFor = '';
    throw refusal(`DROP TABLE ${held} was not run, because copying the table's rows has failed: `
      + 'copy them first, or repeat the statement to discard them');
  }

  /** Returns whether refused writes are steps of a rebuild, which must be repeated without the check of foreign keys.
   *  @type {(writes: Prepared[], error: unknown, hasRow: (query: string) => Promise<boolean>) => Promise<boolean>} */
  async excuses(writes, error, hasRow) {
    const changes = writes.map(parseChange);
    const keepsRows = writes.every(({ words }, i) => ['CREATE', 'DROP'].includes(words[0]) || changes[i].newName);
    if (!isKeyError(error) || !keepsRows) return false;
    for (const { name } of changes.filter(({ verb }) => verb === 'DROP')) {
      const { copies = [], formerName, setAside } = this.#table(name);
      // The references follow a rename, so they would miss a copy that has the former name.
      const candidates = [...copies].filter(copy => this.#table(copy).isCopy && copy !== formerName);
      const [original, ...filled] = [name, ...candidates].map(table => `EXISTS (SELECT 1 FROM "${table.replaceAll('"', '""')}")`);
      if (setAside || !filled.length || !await hasRow(`SELECT 1 WHERE ${original} <= (${filled.join(' OR ')})`)) return false;
    }
    return true;
  }
}
