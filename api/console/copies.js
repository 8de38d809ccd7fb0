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
    const [dropped] = this.#simulate(changes).dropped;
    if (dropped) {
      this.#holds.delete(dropped);
      throw new Error(t('Copying the rows has failed. Copy them first, or run DROP again to discard them.'));
    }
    try {
      const result = await send();
      this.#holds = this.#simulate(changes).holds; // Another request may have changed the holds meanwhile.
      return result;
    } catch (error) {
      for (const { name, sources } of changes) this.#hold(sources, name);
      throw error;
    }
  }

  /** Returns the holds that remain if the changes succeed, and the current names of the held tables that they drop.
   *  @param {import('./script.js').TableChange[]} changes */
  #simulate(changes) {
    // Holds share the object for their target, so that a change takes the same time however many there are.
    const targets = new Map([...this.#holds.values()].map(name => [name, { name }]));
    const holds = new Map([...this.#holds].map(([source, name]) => [source, { source, target: targets.get(name) }]));
    const dropped = [];
    for (const { verb, name, newName, sources } of changes) {
      const hold = holds.get(name), target = targets.get(name);
      if (verb === 'drop' && hold) {
        dropped.push(hold.source);
        holds.delete(name);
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
    return { holds: new Map([...holds].map(([source, { target }]) => [source, target?.name ?? ''])), dropped };
  }

  /** Records a failed copy. A table that is held already keeps its target, for as long as that target exists.
   *  @type {(sources: string[], target: string) => void} */
  #hold(sources, target) {
    for (const source of sources) this.#holds.set(source, this.#holds.get(source) || target);
  }
}
