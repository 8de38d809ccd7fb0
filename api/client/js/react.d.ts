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
export function useLive<T extends Record<string, any> = Record<string, any>>(db: Pick<import('./kissvdb.js').KissVDB, 'live'>, sql: string, params?: import("./kissvdb.js").Params | undefined): Live<T>;
/**
 * the state of a live query
 */
export type Live<T = Record<string, any>> = {
    /**
     * the latest rows; empty while the query is loading, and after an error
     */
    rows: T[];
    /**
     * the error that has ended the query
     */
    error: (Error & Partial<import('./kissvdb.js').KissVDBError>) | undefined;
    /**
     * whether neither rows nor an error have arrived for the current arguments
     */
    loading: boolean;
};
