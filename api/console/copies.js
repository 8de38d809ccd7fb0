import { t } from './i18n.js';
import { tableChange } from './script.js';

/**
 * @typedef {object} Hold a table whose rows could not be copied
 * @property {string} source the table, or an empty string once the hold has ended
 * @property {string} target the table that was to get the rows, or an empty string if it has been dropped
 */

/** Refuses once to drop a table whose copy has failed, under any later name. Decision 62 gives the reason. */
export class FailedCopies {
  /** @type {Hold[]} */ #holds = [];

  /**
   * Calls `send`, which runs all statements or none, unless they drop a table that is held.
   * @template T
   * @param {string[][]} statements the tokens of each statement
   * @param {() => Promise<T>} send
   */
  async guard(statements, send) {
    const changes = statements.map(tableChange);
    const afterSuccess = this.#foresee(changes);
    try {
      const result = await send();
      this.#holds = afterSuccess;
      return result;
    } catch (error) {
      for (const { name, sources } of changes) this.#hold(sources, name);
      throw error;
    }
  }

  /** Returns the holds that remain if the changes succeed. If they drop a table that is held, it ends that hold and throws.
   *  @param {import('./script.js').TableChange[]} changes */
  #foresee(changes) {
    const holds = this.#holds.map(hold => ({ ...hold }));
    for (const { verb, name, newName, sources } of changes) {
      for (const [i, hold] of holds.entries()) {
        if (verb === 'drop' && hold.source === name) {
          this.#holds.splice(i, 1);
          throw new Error(t('Copying the rows has failed. Copy them first, or run DROP again to discard them.'));
        }
        if (sources.includes(hold.source) && [name, ''].includes(hold.target)) hold.source = '';
        if (verb === 'rename' && hold.source === name) hold.source = newName;
        if (['drop', 'rename'].includes(verb) && hold.target === name) hold.target = newName;
      }
    }
    return holds.filter(hold => hold.source);
  }

  /** Records a failed copy. A table that is held already keeps its target, for as long as that target exists.
   *  @type {(sources: string[], target: string) => void} */
  #hold(sources, target) {
    for (const source of sources) {
      const hold = this.#holds.find(hold => hold.source === source);
      if (hold) hold.target ||= target;
      else this.#holds.push({ source, target });
    }
  }
}
