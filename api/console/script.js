/**
 * @typedef {object} Step
 * @property {'begin' | 'commit' | 'rollback' | 'savepoint' | 'other'} kind `savepoint` includes RELEASE and ROLLBACK TO
 * @property {string} sql one statement, or for `other` any number
 * @property {string} [mode] of `begin`
 */

/** Matches a comment, a quoted text or name, a word, or any other character but space. */
export const TOKEN = /--.*|\/\*[^]*?(?:\*\/|$)|'[^']*'?|"[^"]*"?|`[^`]*`?|\[[^\]]*\]?|[\w$\u0080-\uffff]+|\S/g;

/** Yields the statements of a text: their tokens in upper case, and their range.
 *  @type {(text: string) => Generator<{tokens: string[], start: number, end: number}, void>} */
function* statements(text) {
  /** @type {string[]} */ let tokens = [];
  let start = 0;
  // A trigger contains semicolons, and ends with "; END".
  const inTrigger = () => /^(EXPLAIN (QUERY PLAN )?)?CREATE (TEMP(ORARY)? )?TRIGGER /.test(tokens.slice(0, 7).join(' '))
    && tokens.slice(-2).join(' ') !== '; END';
  for (const { 0: token, index = 0 } of text.matchAll(TOKEN)) {
    if (token.startsWith('--') || token.startsWith('/*')) continue;
    if (!tokens.length) start = index;
    if (token !== ';' || inTrigger()) {
      tokens.push(token.toUpperCase());
    } else if (tokens.length) {
      yield { tokens, start, end: index };
      tokens = [];
    }
  }
  if (tokens.length) yield { tokens, start, end: text.length };
}

/** Splits a text at the statements that control a transaction.
 *  @param {string} text */
export function steps(text) {
  /** @type {Step[]} */ const all = [];
  let from = 0;
  for (const { tokens, start, end } of statements(text)) {
    const words = tokens.slice(0, 4).join(' '), begin = /^BEGIN( DEFERRED)?( IMMEDIATE| EXCLUSIVE)?( TRANSACTION)?$/.exec(words);
    const kind = begin ? 'begin'
      : /^(COMMIT|END)( TRANSACTION)?$/.test(words) ? 'commit'
        : /^ROLLBACK( TRANSACTION)?$/.test(words) ? 'rollback'
          : /^(SAVEPOINT|RELEASE|ROLLBACK( TRANSACTION)? TO) /.test(words) ? 'savepoint' : 'other';
    if (kind === 'other' && all.at(-1)?.kind === 'other') all.pop();
    else from = start;
    all.push({ kind, sql: text.slice(from, end), mode: begin?.[2] ? 'immediate' : 'deferred' });
  }
  return all;
}

/** Returns whether steps need no open transaction, because one request can run them: each BEGIN has its COMMIT, and
 *  nothing is rolled back.
 *  @param {Step[]} steps */
export function selfContained(steps) {
  return /^(begin,commit,)*$/.test(steps.map(({ kind }) => (kind === 'other' ? '' : `${kind},`)).join(''));
}
