/**
 * Live queries for React 18 or later.
 *
 *     const { rows, error, loading } = useLive(db, 'SELECT id, title FROM tasks WHERE list = ?', [list]);
 *
 * @module
 */

import { useCallback, useEffect, useMemo, useRef, useState } from 'react';

/** How many results in a row may arrive only to find that their own render has changed the arguments. */
const MAX_UNSHOWN = 20;
/** The first and the longest pause before a query starts again after the client has given up, in ms. They have no
 *  jitter, so that queries that have failed together start together, and share their connections at once. */
const MIN_PAUSE = 250, MAX_PAUSE = 2_000;
/** The member of a live query that the client calls while it cannot connect. See `stoppable` in kissvdb.js. */
const ON_OUTAGE = Symbol.for('kissvdb.onOutage');

/**
 * @template [T=Record<string, any>]
 * @typedef {object} Live the state of a live query
 * @property {T[]} rows the latest rows; empty before the first result, and after an error that has ended the query
 * @property {number} offset the offset of `rows`, or 0 if there is no result
 * @property {(Error & Partial<import('./kissvdb.js').KissVDBError>) | undefined} error the error that has ended the query,
 *   or the reason why it cannot connect yet
 * @property {boolean} loading whether neither rows nor an error have arrived for the current arguments
 * @property {() => void} retry starts the query again
 */

/**
 * @typedef {object} LiveOptions
 * @property {boolean} [enabled] if false, the hook sends nothing, has no rows and is not loading; true by default
 * @property {boolean} [keep_previous] keep the rows and the offset of the same client until the next result arrives
 */

/**
 * @template C, S
 * @typedef {import('./kissvdb.js').DeclaredCall<C, S> extends {params: infer P}
 *   ? import('./kissvdb.js').CallArguments<C, S, [options?: LiveOptions]>
 *     | [params: {[Name in keyof P]: P[Name] | undefined}, options: LiveOptions & {enabled: boolean}]
 *   : [params?: import('./kissvdb.js').Params, options?: LiveOptions]
 * } LiveArguments the arguments that follow the text; a hook that may be disabled may lack the values of its parameters
 */

/**
 * @template {import('./kissvdb.js').KissVDB} D
 * @typedef {Required<D> extends {'~calls': {queries: infer C}}
 *   ? <T extends Record<string, any> = Record<string, any>, S extends string = string>(
 *     db: Pick<D, 'live'>, sql: import('./kissvdb.js').CheckedText<C, S>, ...args: LiveArguments<C, S>)
 *     => Live<import('./kissvdb.js').CallRow<C, S, T>>
 *   : <T extends Record<string, any> = Record<string, any>>(
 *     db: Pick<D, 'live'>, sql: string, params?: import('./kissvdb.js').Params, options?: LiveOptions) => Live<T>
 * } LiveHook the type of `useLive`, with and without the declarations of `kissvdb deploy --types`
 */

/**
 * Follows a live query for as long as the component is mounted, and renders the component again when the rows change.
 * The query starts again when `db`, `sql` or a value in `params` changes. On a server, it is loading and sends nothing.
 * `db` must be the same object in every render.
 * @type {LiveHook<import('./kissvdb.js').KissVDB>}
 */
export const useLive = (db, sql, params = [], options = {}) => {
  const { enabled = true, keep_previous = false, ...others } = options ?? {}, [unknown] = Object.keys(others);
  if (unknown) throw new TypeError(`useLive has the options enabled and keep_previous, but not ${unknown}`);
  if (enabled && typeof db?.live !== 'function') throw new TypeError('useLive takes a client first, as in useLive(db, sql, params)');
  const [attempt, setAttempt] = useState(0);
  const retry = useCallback(() => setAttempt(previous => previous + 1), []);
  // These objects stand for the arguments. A result is never returned for another source than its own.
  const source = useMemo(() => ({}), [db, Boolean(enabled)]);
  const query = useMemo(() => ({ source, none: { rows: [], offset: 0 } }), [source, sql, fingerprint(params), attempt]);
  const [result, setResult] = useState({ query: { source: {} }, rows: /** @type {any[]} */ ([]), offset: 0 });
  const [failure, setFailure] = useState({ query: {}, error: /** @type {Error | undefined} */ (undefined) });
  const isCurrent = result.query === query, isKept = keep_previous && result.query.source === source;
  const { rows, offset } = isCurrent || isKept ? result : query.none;
  const error = failure.query === query ? failure.error : undefined;
  const loading = Boolean(enabled) && !isCurrent && !error;
  const unshown = useRef(0);
  if (!loading) unshown.current = 0; // An effect would miss a render that sets other arguments and is discarded.
  useEffect(() => {
    if (!enabled) return undefined;
    if (unshown.current > MAX_UNSHOWN) {
      throw new Error('the arguments of useLive change in every render, so it would load forever: create the client, also '
        + 'one from db.with(), and values such as Date.now() outside the component or in useMemo');
    }
    let answered = false;
    const stop = follow(() => db.live(sql, params), (next, error) => {
      answered = true;
      if (next) setResult({ ...next, query });
      setFailure({ query, error });
    });
    return () => {
      unshown.current = answered ? unshown.current + 1 : 0;
      stop();
    };
  }, [query]);
  return useMemo(() => ({ rows, offset, error, loading, retry }), [rows, offset, error, loading]);
};

/**
 * Follows a live query until the returned function is called. `show` receives each result. It receives an error without
 * a result while the query cannot connect, and an error with an empty result when the query has ended.
 * @type {(open: () => AsyncGenerator<{rows: any[], offset: number}, void>,
 *   show: (result: {rows: any[], offset: number} | undefined, error?: Error) => void) => () => void}
 */
function follow(open, show) {
  /** @type {ReturnType<typeof open>} */ let changes;
  /** @type {ReturnType<typeof setTimeout> | undefined} */ let timer;
  let stopped = false;

  /** @param {number} pause */
  async function run(pause) {
    /** @type {Error | undefined} */ let outage;
    let connected = false;
    const onOutage = (/** @type {Error} */ error) => {
      outage = error;
      if (!connected && !stopped) show(undefined, error);
    };
    try {
      changes = Object.assign(open(), { [ON_OUTAGE]: onOutage });
      for await (const result of changes) {
        connected = true;
        if (!stopped) show(result);
      }
    } catch (/** @type {any} */ error) {
      if (stopped) return;
      const mayPass = error === outage || error?.retryable || error?.code === 'unreachable';
      show(mayPass ? undefined : { rows: [], offset: 0 }, error);
      if (mayPass) timer = setTimeout(() => run(Math.min(2 * pause, MAX_PAUSE)), pause);
    }
  }

  run(MIN_PAUSE);
  return () => {
    stopped = true;
    clearTimeout(timer);
    changes?.return();
  };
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
