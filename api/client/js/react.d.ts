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
export const useLive: LiveHook<import('./kissvdb.js').KissVDB>;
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
/**
 * the arguments that follow the text; a hook that may be disabled may lack the values of its parameters
 */
export type LiveArguments<C, S> = import("./kissvdb.js").DeclaredCall<C, S, "CALL "> extends {
    params: infer P;
} ? import("./kissvdb.js").CallArguments<C, S, [options?: LiveOptions | undefined]> | [params: { [Name in keyof P]: P[Name] | undefined; }, options: LiveOptions & {
    enabled: boolean;
}] : [params?: import("./kissvdb.js").Params | undefined, options?: LiveOptions | undefined];
/**
 * the type of `useLive`, with and without the declarations of `kissvdb deploy --types`
 */
export type LiveHook<D extends import("./kissvdb.js").KissVDB> = Required<D> extends {
    '~calls': {
        queries: infer C;
    };
} ? <T extends Record<string, any> = Record<string, any>, S extends string = string>(db: Pick<D, 'live'>, sql: import("./kissvdb.js").CheckedText<C, S, "CALL ">, ...args: LiveArguments<C, S>) => Live<import("./kissvdb.js").CallRow<C, S, T>> : <T_1 extends Record<string, any> = Record<string, any>>(db: Pick<D, 'live'>, sql: string, params?: import('./kissvdb.js').Params, options?: LiveOptions) => Live<T_1>;
