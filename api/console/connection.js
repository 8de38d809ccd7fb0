import { FailedCopies } from './copies.js';
import { h } from './dom.js';
import { t } from './i18n.js';
import { control, setting, statements, tableChange } from './script.js';

const KEYS_OFF = 'PRAGMA foreign_keys=OFF';

/** The holds outlast a view, because a user may look at the tables between a failed copy and the drop. */
const failedCopies = new FailedCopies();

/**
 * What a connection to SQLite would keep from one statement to the next, and the notice that foreign keys are off. The
 * nodes forget pragmas at each commit, so they are sent again. Decision 62 gives the reasons for the rules.
 */
export class Connection {
  element = h('p', { class: 'news', role: 'status', hidden: !this.#off },
    t('Foreign keys are off until you run PRAGMA foreign_keys=ON.'));
  /** Whether PRAGMA defer_foreign_keys waits for the next write or transaction. */
  #deferred = false;
  /** Whether the user has asked for legacy_alter_table, after which DROP TABLE must not cascade. */
  #legacy = false;

  /** Whether foreign keys are off. The setting lasts until the tab closes. */
  get #off() { return sessionStorage.getItem('keys-off') === 'true'; }

  set #off(off) {
    sessionStorage.setItem('keys-off', String(off));
    this.element.hidden = !off;
  }

  /** Returns the pragmas with which the next transaction must begin. */
  takePragmas() {
    const pragmas = this.#off ? [KEYS_OFF] : [];
    if (this.#deferred) pragmas.push('PRAGMA defer_foreign_keys=ON');
    this.#deferred = false;
    return pragmas;
  }

  /** Applies a text that is only a pragma for foreign keys, outside a transaction. Returns false for any other text.
   *  @param {string} text */
  set(text) {
    const [first, second] = statements(text);
    const { name, on } = setting(first && !second ? first.tokens : []);
    if (name === 'foreign_keys') this.#off = !on;
    else if (name === 'defer_foreign_keys') this.#deferred = on;
    else return false;
    return true;
  }

  /**
   * Runs a script.
   * @template T
   * @param {string} text
   * @param {boolean} open whether a transaction is open
   * @param {(script: string) => Promise<T>} send
   */
  async run(text, open, send) {
    const all = [...statements(text)].map(({ tokens, start, end }) => ({ tokens, sql: text.slice(start, end) }));
    return failedCopies.guard(all.map(({ tokens }) => tokens), async () => {
      const { script, numbers, off } = this.#plan(all, open);
      try {
        const result = await send(script.join('\n;')); // A statement may end with a comment.
        this.#off = off;
        return result;
      } catch (/** @type {any} */ error) {
        const number = numbers[error.operation];
        if (number) error.message = error.message.replace(/^statement \d+/, `statement ${number}`);
        throw error;
      }
    });
  }

  /**
   * Returns a script whose drops keep the rows that SQLite keeps, the number that each of its statements has for the
   * user, and whether foreign keys end up off.
   * OFF takes effect at once, because if the script fails, SQLite might have stopped before the next ON.
   * @param {{tokens: string[], sql: string}[]} all
   * @param {boolean} open
   */
  #plan(all, open) {
    let off = this.#off;
    const script = open ? [] : this.takePragmas();
    const numbers = script.map(() => 1);
    for (const [i, { tokens, sql }] of all.entries()) {
      const { verb } = control(tokens);
      const { name, on } = setting(tokens);
      if (verb === 'begin' || verb === 'commit') open = verb === 'begin';
      if (name === 'legacy_alter_table') this.#legacy ||= on;
      if (name === 'foreign_keys' && !open) {
        off = !on;
        this.#off ||= off;
      }
      const guarded = tableChange(tokens).verb === 'drop' && (off || this.#legacy);
      const sent = guarded ? [KEYS_OFF, sql] : [sql];
      if (guarded && !off) sent.push('PRAGMA foreign_keys=ON');
      script.push(...sent);
      numbers.push(...sent.map(() => i + 1));
    }
    return { script, numbers, off };
  }
}
