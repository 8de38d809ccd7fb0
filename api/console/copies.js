import { t } from './i18n.js';
import { tableChange } from './script.js';

/** Refuses once to drop a table whose copy has failed, under any later name. Decision 62 gives the reason. */
export class FailedCopies {
  /** @type {Map<string, string>} For each held table, the table that was to get its rows, or '' after that one's drop. */
  #holds = new Map();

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
    // Holds share the object for their target, so that a change takes the same time however many there are.
    const targets = new Map([...this.#holds.values()].map(name => [name, { name }]));
    const holds = new Map([...this.#holds].map(([source, name]) => [source, { source, target: targets.get(name) }]));
    for (const { verb, name, newName, sources } of changes) {
      const hold = holds.get(name), target = targets.get(name);
      if (verb === 'drop' && hold) {
        this.#holds.delete(hold.source);
        throw new Error(t('Copying the rows has failed. Copy them first, or run DROP again to discard them.'));
      }
      for (const source of sources) {
        const awaited = holds.get(source)?.target?.name;
        if (awaited === name || awaited === '') holds.delete(source);
      }
      if (verb === 'rename' && hold) {
        holds.delete(name);
        holds.set(newName, hold);
      }
      if (['drop', 'rename'].includes(verb) && target) {
        target.name = newName;
        targets.delete(name);
        targets.set(newName, target);
      }
    }
    return new Map([...holds].map(([source, { target }]) => [source, target?.name ?? '']));
  }

  /** Records a failed copy. A table that is held already keeps its target, for as long as that target exists.
   *  @type {(sources: string[], target: string) => void} */
  #hold(sources, target) {
    for (const source of sources) this.#holds.set(source, this.#holds.get(source) || target);
  }
}
