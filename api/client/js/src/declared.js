// The types with which the declarations of `kissvdb deploy --types` check calls.
//
// The declarations add the property `~calls` to KissVDB, and a second signature to each method that takes calls. Below,
// `C` is a table that maps the name of each call to its `params` and its `row`.
// `S` is the type of an SQL text, or of a name if `Prefix` is empty.

/** @typedef {import('./file.js').FileParams} FileParams */
/** @typedef {import('./sql.js').Params} Params */
/** @template [T=Record<string, any>] @typedef {import('./sql.js').Result<T>} Result */

/**
 * @template D the client
 * @typedef {{[Name in keyof D & '~calls']: never}} DeclaredNameAndParams is empty in a program without declarations. With
 *   them, it matches no value, so that a mistyped call cannot fall back on a method's unchecked signature. Its name is all
 *   that TypeScript 7 reports about such a call.
 */

/**
 * @typedef {string | number | bigint | boolean | null | Date | Uint8Array | readonly unknown[] | {blob: string}
 *   | {valueOf(): number}} CallValue the value of a parameter of a call
 */

/**
 * @template C, S
 * @template {string} [Prefix='CALL ']
 * @typedef {S extends `${Prefix}${infer Name}` ? Name extends keyof C ? C[Name] : undefined : undefined
 * } DeclaredCall the entry of the call that `S` names, or undefined
 */

/**
 * @template C, S
 * @template {string} [Prefix='CALL ']
 * @typedef {S extends `${Prefix}${string}`
 *   ? {} extends Record<S, 0> ? S : DeclaredCall<C, S, Prefix> extends undefined ? `${Prefix}${keyof C & string}` : S
 *   : S} CheckedText is `S`, unless that is a literal that calls an unknown name; then it lists the known calls
 */

/**
 * @template P, None
 * @template {unknown[]} Rest
 * @typedef {{} extends P ? [params?: P | None, ...rest: Rest] : [params: P, ...rest: Rest]
 * } ParamsFirst arguments that begin with the parameters `P`, which may be omitted or `None` if `P` requires nothing
 */

/**
 * @template C, S
 * @template {unknown[]} [Rest=[]]
 * @typedef {DeclaredCall<C, S> extends {params: infer P} ? ParamsFirst<P, readonly [], Rest> : [params?: Params, ...rest: Rest]
 * } CallArguments the arguments that follow the text
 */

/**
 * @template C, S
 * @template [T=Record<string, any>]
 * @typedef {DeclaredCall<C, S> extends {row: infer Row} ? Row : T} CallRow a row of a call, or `T` for other SQL
 */

/**
 * @template Row
 * @typedef {{} extends Row ? Result<Row> : Omit<Result, 'rows'> & {rows: Row[]}
 * } ResultWith the result of a write, which always has `rows` if a row has columns
 */

/**
 * @template C, S
 * @template [T=Record<string, any>]
 * @typedef {DeclaredCall<C, S> extends {row: infer Row} ? ResultWith<Row> : Result<T>} CallResult the result of a write
 */

/**
 * @template C, S
 * @typedef {DeclaredCall<C, S> extends {params: infer P} ? {} extends P ? {params?: P | readonly []} : {params: P}
 *   : {params?: Params}} StatementParams
 */

/**
 * @template C
 * @template {readonly string[]} Texts
 * @template [Further=unknown]
 * @typedef {readonly [...{[I in keyof Texts]: {sql: CheckedText<C, Texts[I]>} & StatementParams<C, Texts[I]> & Further}]
 * } CallStatements a statement for each text
 */

/**
 * @template P, Filled
 * @typedef {P extends unknown ? string extends keyof P ? P : keyof P extends Filled ? Record<string, never>
 *   : {[Name in Exclude<keyof P, Filled>]: FileParams[string]} : never
 * } InQueryString the parameters `P` as a URL carries them, without those that the request fills in another way
 */

/**
 * @template C, S, Filled
 * @template {unknown[]} [Rest=[]]
 * @typedef {DeclaredCall<C, S, ''> extends {params: infer P} ? ParamsFirst<InQueryString<P, Filled>, never, Rest>
 *   : [params?: FileParams, ...rest: Rest]} FileArguments the arguments that follow the name and the blob of a file
 */

/**
 * @template V
 * @typedef {V extends Uint8Array ? string : V} UploadedValue a value in the result of an upload, where a blob is base64
 */

/**
 * @template C, S, T
 * @typedef {DeclaredCall<C, S, ''> extends {row: infer Row} ? ResultWith<{[Name in keyof Row]: UploadedValue<Row[Name]>}>
 *   : Result<T>} UploadResult the result of an upload
 */

export {};
