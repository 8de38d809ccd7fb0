// Uploads and downloads.

import { path } from './call.js';
import { checkOptions } from './check.js';
import { invalid, orUndefined } from './error.js';
import { fetchUncached, fetchWhole } from './http.js';
import { parseIntegers } from './json.js';
import { Transfer } from './transfer.js';

/** @typedef {import('./call.js').Caller} Caller */

/** @typedef {Record<string, string | number | bigint | Date>} FileParams are bound as text */

const OCTET_STREAM = 'application/octet-stream';

/** The parameters that have a meaning on all routes. */
const COMMON_PARAMS = ['consistency', 'min_offset', 'wait_ms', 'strict', 'access_token'];

/** Matches a media type in lower case, and captures it without its parameters. */
const MEDIA_TYPE = /^([\w.+-]+\/[\w.+-]+)[ \t]*(?:;[ -~]*)?$/;
/** Matches the media types that a browser renders as a document with scripts, or replaces by a guess. */
const ACTIVE_TYPE = /html|svg|xsl|\bxml\b|unknown|^multipart\/|^message\//;

/** Matches a parameter of Content-Disposition, and captures its name and its quoted or plain value. */
const DISPOSITION_PARAM = /;\s*([^\s=;]+)=(?:"((?:[^"\\]|\\.)*)"|([^\s;]*))/g;

/** Implements `KissVDB.upload`.
 *  @type {(caller: Caller, name: string, blob: Blob, params: FileParams, options: {type?: string}) => Promise<any>} */
export async function uploadFile(caller, name, blob, params, options) {
  if (typeof blob?.arrayBuffer !== 'function') throw invalid('upload takes a Blob or a File, such as new Blob([bytes])');
  const type = checkOptions(options, ['type'])?.type ?? blob.type ?? '';
  if (typeof type !== 'string' || /[^ -~]/.test(type)) throw invalid(`the type ${JSON.stringify(type)} is not printable ASCII`);
  const target = path`/v1/file/${name}`, query = fileQuery(params), credential = caller.credentialOf({});
  // The file is read once, so that all attempts send the same bytes. The user is chosen before that wait.
  const [buffer] = await Promise.all([blob.arrayBuffer(), credential.token()]);
  const file = { bytes: new Uint8Array(buffer), type: type.trim() || OCTET_STREAM };
  const call = { query, file, credential, transfer: new Transfer(true) };
  return caller.send('POST', target, call, fetchWhole, async response => parseUploadResult(await response.text()));
}

/** Parses the result of an upload. As in the result of `exec`, integers beyond 2^53 are strings.
 *  @type {(text: string) => any} */
function parseUploadResult(text) {
  const withStrings = (/** @type {object} */ members) => Object.fromEntries(
    Object.entries(members).map(([name, value]) => [name, typeof value === 'bigint' ? `${value}` : value]),
  );
  const { columns, rows, ...result } = parseIntegers(text);
  return { ...withStrings(result), ...(rows && { rows: rows.map(withStrings) }) };
}

/** Implements `KissVDB.download`.
 *  @type {(caller: Caller, name: string, params: FileParams, options: {keep_type?: boolean}) => Promise<any>} */
export async function downloadFile(caller, name, params, options) {
  const keepsType = checkOptions(options, ['keep_type'])?.keep_type === true;
  const transfer = new Transfer(false), call = { query: fileQuery(params), transfer };
  return orUndefined(caller.send('GET', path`/v1/file/${name}`, call, fetchUncached, async response => {
    const parts = await partsOf(response, transfer), stored = response.headers.get('Content-Type') ?? '';
    const type = keepsType ? stored : inertType(stored);
    const fileName = fileNameIn(response.headers.get('Content-Disposition') ?? '');
    return fileName ? new File(parts, fileName, { type }) : new Blob(parts, { type });
  }));
}

/** Implements `KissVDB.fileURL`.
 *  @type {(caller: Caller, name: string, params: FileParams) => string} */
export function urlOfFile(caller, name, params) {
  const url = caller.nodes.current.url + path`/v1/file/${name}`, search = `${new URLSearchParams(fileQuery(params))}`;
  return search ? `${url}?${search}` : url;
}

/** Returns parameters as the members of a query string. It throws if a node would not bind them as they are.
 *  @type {(params: FileParams) => Record<string, string>} */
function fileQuery(params) {
  if (Object.prototype.toString.call(params ?? {}) !== '[object Object]') {
    throw invalid('the parameters of a file must be an object, such as { id: 7 }');
  }
  return Object.fromEntries(Object.entries(params ?? {}).map(([name, value]) => {
    if (COMMON_PARAMS.includes(name)) throw invalid(`the parameter ${name} has a meaning on all routes; rename it in the statement`);
    const text = paramText(value);
    if (text === undefined || /\p{Surrogate}/u.test(`${name}=${text}`)) {
      throw invalid(`a URL cannot carry the parameter ${name}: pass Unicode text or a finite number, and a BigInt beyond 2^53`);
    }
    return [name, text];
  }));
}

/** Returns the text of an SQL parameter, or undefined if no text represents the value.
 *  @type {(value: unknown) => string | undefined} */
function paramText(value) {
  if (value instanceof Date) return value.toJSON() ?? undefined;
  if (typeof value === 'number') return Math.abs(value) <= Number.MAX_SAFE_INTEGER ? `${value}` : undefined;
  return typeof value === 'string' || typeof value === 'bigint' ? `${value}` : undefined;
}

/** Reads a body to its end. It rejects if the body breaks off.
 *  @type {(response: Response, transfer: Transfer) => Promise<Uint8Array[]>} */
async function partsOf({ body }, transfer) {
  const reader = body?.getReader(), parts = [];
  for (let part = await reader?.read(); part && !part.done; part = await reader?.read()) {
    parts.push(part.value);
    transfer.noteProgress();
  }
  return parts;
}

/** Returns a type with which an object URL cannot run scripts: the given type if it is harmless, or else OCTET_STREAM.
 *  @type {(type: string) => string} */
function inertType(type) {
  const [, essence] = MEDIA_TYPE.exec(type.toLowerCase()) ?? [];
  if (!essence || ACTIVE_TYPE.test(essence)) return OCTET_STREAM;
  return type.includes(',') ? essence : type; // A browser may take what follows a comma for a second type.
}

/** Returns the name in a Content-Disposition, or '' if there is none.
 *  @type {(disposition: string) => string} */
function fileNameIn(disposition) {
  const values = new Map([...disposition.matchAll(DISPOSITION_PARAM)].map(
    ([, name, quoted, plain]) => [name.toLowerCase(), plain ?? quoted.replace(/\\(.)/g, '$1')],
  ));
  const [, encoded] = /^utf-8'[^']*'(.*)/i.exec(values.get('filename*') ?? '') ?? [];
  if (encoded === undefined) return values.get('filename') ?? '';
  // Unlike decodeURIComponent, URLSearchParams accepts invalid UTF-8.
  return new URLSearchParams(`name=${encoded.replace(/[+&]/g, encodeURIComponent)}`).get('name') ?? '';
}
