// Live queries.

import { checkOptions } from './check.js';
import { invalid } from './error.js';
import { LiveCursor } from './livecursor.js';
import { mayBundle } from './member.js';
import { followPooled } from './pool.js';
import { LIVE_PATH } from './reconnector.js';
import { isBrowser } from './sockets.js';
import { EXACT, decodeRows } from './sql.js';
import { subscribe } from './subscription.js';

/** @typedef {import('./call.js').Caller} Caller */
/** @typedef {import('./sql.js').Params} Params */

/**
 * @template [T={rows: Record<string, any>[]}]
 * @typedef {object} LiveResults the results of several live queries at one offset
 * @property {number} offset
 * @property {T[]} results one for each statement
 */

/** Implements `KissVDB.live`.
 *  @type {(caller: Caller, sql: string, params: Params) => AsyncGenerator<{offset: number, rows: any[]}, void>} */
export async function* liveQuery(caller, sql, params) {
  for await (const { offset, results } of liveRows(caller, [{ sql, params }])) yield { offset, rows: results[0].rows };
}

/** Implements `KissVDB.liveAll`.
 *  @type {(caller: Caller, statements: readonly {sql: string, params?: Params}[])
 *    => AsyncGenerator<LiveResults<any>, void>} */
export async function* liveRows(caller, statements) {
  if (!Array.isArray(statements) || statements.some(statement => typeof statement?.sql !== 'string')) {
    throw invalid('live takes the text of a statement, and liveAll takes an array of {sql, params}');
  }
  statements.forEach(statement => checkOptions(statement, ['sql', 'params']));
  for await (const { offset, results } of liveResults(caller, { statements, ...EXACT })) {
    yield { offset, results: results.map(decodeRows) };
  }
}

/** Implements `KissVDB.liveCall`.
 *  @type {(caller: Caller, body: object) => AsyncGenerator<LiveResults<any>, void>} */
export function liveResults(caller, body) {
  const shares = isBrowser() && caller.options.combine !== false && mayBundle(body);
  return shares ? followPooled(caller, body) : subscribe(caller, 'POST', LIVE_PATH, new LiveCursor(caller, body));
}
