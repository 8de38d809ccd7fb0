/**
 * Live queries for React 18 or later.
 *
 *     const { rows, error, loading } = useLive(db, 'SELECT id, title FROM tasks WHERE list = ?', [list]);
 *
 * @module
 */

import { useEffect, useMemo, useRef, useState } from 'react';

/** How many results in a row may arrive only to find that their own render has changed the arguments. */
const MAX_UNSHOWN = 20;

/**
 * @template [T=Record<string, any>]
 * @typedef {object} Live the state of a live query
 * @property {T[]} rows the latest rows; empty while the query is loading, and after an error
 * @property {(Error & Partial<import('./kissvdb.js').KissVDBError>) | undefined} error the error that has ended the query
 * @property {boolean} loading whether neither rows nor an error have arrived for the current arguments
 */

/**
 * Follows a live query for as long as the component is mounted, and renders the component again when the rows change.
 * The query starts again when `db`, `sql` or a value in `params` changes. On a server, it is loading and sends nothing.
 * @template {Record<string, any>} [T=Record<string, any>]
 * @param {Pick<import('./kissvdb.js').KissVDB, 'live'>} db must be the same object in every render
 * @param {string} sql
 * @param {import('./kissvdb.js').Params} [params]
 * @returns {Live<T>}
 */
export function useLive(db, sql, params = []) {
  if (typeof db?.live !== 'function') throw new TypeError('useLive takes a client first, as in useLive(db, sql, params)');
  // This object also identifies the arguments, so that the state of earlier arguments is never returned.
  const initial = useMemo(() => ({ rows: [], error: undefined, loading: true }), [db, sql, fingerprint(params)]);
  const [latest, setLatest] = useState({ initial, live: /** @type {Live<any>} */ (initial) });
  const live = latest.initial === initial ? latest.live : initial;
  const unshown = useRef(0);
  if (!live.loading) unshown.current = 0; // An effect would miss a render that sets other arguments and is discarded.
  useEffect(() => {
    if (unshown.current > MAX_UNSHOWN) {
      throw new Error('the arguments of useLive change in every render, so it would load forever: create the client, also '
        + 'one from db.with(), and values such as Date.now() outside the component or in useMemo');
    }
    const changes = db.live(sql, params);
    let mounted = true, answered = false;
    /** @type {(rows: object[], error: Error | undefined) => void} */
    const show = (rows, error) => {
      answered = true;
      if (mounted) setLatest({ initial, live: { rows, error, loading: false } });
    };
    const follow = async () => { for await (const { rows } of changes) show(rows, undefined); };
    follow().catch(error => show([], error));
    return () => {
      mounted = false;
      unshown.current = answered ? unshown.current + 1 : 0;
      changes.return();
    };
  }, [initial]);
  return live;
}

/** Returns a string that is equal for parameters of equal types and values. The order of their names does not matter.
 *  @type {(params: unknown) => string} */
function fingerprint(params) {
  const named = Object.entries(params ?? {}).sort(([a], [b]) => (a < b ? -1 : 1));
  return JSON.stringify([Array.isArray(params), named], /** @this {any} */ function (name, value) {
    const own = this[name]; // This is the value before its toJSON method was applied, such as a Date or `real(5)`.
    if (ArrayBuffer.isView(own)) return `${own.constructor.name} ${Array.prototype.join.call(own)}`;
    return typeof value === 'object' ? value : `${typeof own} ${String(value)}`;
  });
}
