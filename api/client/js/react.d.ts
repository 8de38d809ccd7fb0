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
 * Follows a live query for as long as the component is mounted, and renders the component again when the rows change.
 * The query starts again when `db`, `sql` or a value in `params` changes. On a server, it is loading and sends nothing.
 * @template {Record<string, any>} [T=Record<string, any>]
 * @param {Pick<import('./kissvdb.js').KissVDB, 'live'>} db must be the same object in every render
 * @param {string} sql
 * @param {import('./kissvdb.js').Params} [params]
 * @param {LiveOptions} [options]
 * @returns {Live<T>}
 */
export function useLive<T extends Record<string, any> = Record<string, any>>(db: Pick<import('./kissvdb.js').KissVDB, 'live'>, sql: string, params?: import("./kissvdb.js").Params | undefined, options?: LiveOptions | undefined): Live<T>;
/**
 * the state of a live query
 */
export type Live<T = Record<string, any>> = {
    /**
     * the latest rows; empty before the first result, and after an error that has ended the query
     */
    rows: T[];
    /**
     * the offset of `rows`, or 0 if there is no result
     */
    offset: number;
    /**
     * the error that has ended the query,
     * or the reason why it cannot connect yet
     */
    error: (Error & Partial<import('./kissvdb.js').KissVDBError>) | undefined;
    /**
     * whether neither rows nor an error have arrived for the current arguments
     */
    loading: boolean;
    /**
     * starts the query again
     */
    retry: () => void;
};
export type LiveOptions = {
    /**
     * if false, the hook sends nothing, has no rows and is not loading; true by default
     */
    enabled?: boolean | undefined;
    /**
     * keep the rows and the offset of the same client until the next result arrives
     */
    keep_previous?: boolean | undefined;
};
