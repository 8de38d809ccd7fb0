import { ask, download, notify } from './dialog.js';
import { field, h, show } from './dom.js';
import { COLLECTION } from './grants.js';
import { importCommand, needsCommand } from './importcommand.js';
import { isObject, parse, toNumber } from './json.js';
import { session } from './session.js';
import { t } from './i18n.js';

/** @typedef {{id: string, doc: any, expires_at_ms?: number}} Document */
/** @typedef {Document & {place: string}} Imported `place` names its line or element */

/** The limits of one import request: the number of documents, and the length in characters at which it is full. */
const BATCH_SIZE = 100;
const BATCH_LENGTH = 1_000_000;

/** Matches the field names that an import reserves or changes. */
const RESERVED = /^(_id|_doc|_expires_at_ms|)$|^\p{White_Space}|\p{White_Space}$/iu;

const useCommand = () => t('The console cannot read this kind of file. Use the command kissvdb import.');

/** Returns a UUIDv7, which sorts by time. */
export function newID() {
  const random = [...crypto.getRandomValues(new Uint8Array(18))].map(byte => (byte % 16).toString(16)).join('');
  const digits = `${Date.now().toString(16).padStart(12, '0')}7${random.slice(0, 3)}8${random.slice(3)}`;
  return digits.replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}

/**
 * Saves documents as JSON Lines, in the format of `kissvdb export`.
 * @param {string} collection
 * @param {AsyncIterable<Document> | Document[]} documents
 */
export async function exportDocuments(collection, documents) {
  const lines = [];
  for await (const { id, doc, expires_at_ms } of documents) {
    const plain = isObject(doc) && !Object.keys(doc).some(name => RESERVED.test(name));
    lines.push(`${JSON.stringify({ _id: id, _expires_at_ms: expires_at_ms, ...(plain ? doc : { _doc: doc }) })}\n`);
  }
  download(`${collection}.jsonl`, new Blob(lines));
  notify(t('Exported: {count}', { count: lines.length }));
}

/**
 * Asks for a file and imports its documents. It returns the collection, or undefined if nothing was sent.
 * @param {string} [collection] the collection to suggest
 */
export async function importDocuments(collection = '') {
  const name = field(t('Collection'), { name: 'collection', required: true, pattern: COLLECTION, value: collection });
  const progress = h('progress', { hidden: true });
  /** The file is read only once, so that a retry uses the same generated ids.
   *  @type {Imported[] | undefined} */ let documents;
  /** @type {string | undefined} */ let target;
  const replacing = h('input', { name: 'replace', type: 'checkbox', onchange: () => updateCommand() });
  const command = h('div', { hidden: true });
  const fileName = () => file.files?.[0]?.name ?? '';
  const updateCommand = () => show(command, importCommand(
    `doc/${name.querySelector('input')?.value || 'NAME'}`, fileName(), replacing.checked ? [] : ['--skip-existing']));
  name.addEventListener('input', updateCommand);
  const file = h('input', { type: 'file', required: true, onchange: () => {
    documents = undefined;
    command.hidden = !needsCommand(fileName());
    updateCommand();
  } });
  await ask({ title: t('Import documents'), action: t('Import'), body: [
    h('p', {},
      t('JSON Lines or a JSON array. The id is in _id or id; a row without one gets a new id. For CSV, use kissvdb import.')),
    h('label', {}, t('File'), file), name,
    h('label', { class: 'check' }, replacing, t('Replace documents that exist')), command, progress],
  run: async ({ collection, replace }, signal) => {
    documents ??= await read(/** @type {FileList} */ (file.files)[0]).catch(error => {
      command.hidden = false;
      throw error;
    });
    Object.assign(progress, { hidden: false, max: documents.length, value: 0 });
    target = collection;
    const counts = { written: 0, skipped: 0 };
    const refused = [];
    for (const batch of batches(documents)) {
      if (signal.aborted) break;
      const results = await write(collection, batch, !!replace).catch(error => {
        throw new Error(
          `${t('Imported: {written} · skipped: {skipped}', counts)}. ${batch[0].place}: ${error.message}`);
      });
      for (const { place, error } of results) {
        if (!error) counts.written++;
        else if (error.error === 'revision_mismatch' || error.error === 'expired') counts.skipped++;
        else refused.push(`${place}: ${error.message}`);
      }
      progress.value += batch.length;
    }
    const summary = t('Imported: {written} · skipped: {skipped}', counts);
    if (refused.length) {
      throw new Error([`${summary} · ${t('refused: {count}', { count: refused.length })}`,
        ...refused.slice(0, 5)].join('\n'));
    }
    notify(summary);
  } });
  return target;
}

/**
 * Reads all documents of a file, so that a malformed file is rejected before anything is written.
 * @param {File} file
 * @returns {Promise<Imported[]>}
 */
async function read(file) {
  if (needsCommand(file.name)) throw new Error(useCommand());
  const bytes = await file.arrayBuffer();
  const text = at(t('The file is not UTF-8'), () => new TextDecoder('utf-8', { fatal: true }).decode(bytes));
  if (isOneObjectOfRecords(text)) throw new Error(useCommand());
  /** @type {[place: string, row: any][]} */
  const rows = text.trimStart().startsWith('[')
    ? at(file.name, () => parse(text))
      .map((/** @type {any} */ row, /** @type {number} */ i) => [t('Element {number}', { number: i + 1 }), row])
    : text.split('\n').flatMap((line, i) => {
      const place = t('Line {number}', { number: i + 1 });
      return line.trim() ? [[place, at(place, () => parse(line))]] : [];
    });
  if (!rows.length) throw new Error(t('The file has no documents'));
  return rows.map(([place, row]) => ({ place, ...at(place, () => toDocument(row)) }));
}

/** Returns whether `text` is a single JSON object that has no id and seems to wrap many records or columns.
 *  @param {string} text */
function isOneObjectOfRecords(text) {
  let whole;
  try {
    whole = JSON.parse(text);
  } catch {
    return false;
  }
  if (!isObject(whole) || '_id' in whole || (whole.id !== undefined && !isObject(whole.id))) return false;
  return Object.values(whole).some(value => isObject(value) || (Array.isArray(value) && typeof value[0] === 'object'));
}

/** Calls `work`. If it throws, `place` is prepended to the error message.
 *  @type {<T>(place: string, work: () => T) => T} */
function at(place, work) {
  try {
    return work();
  } catch (/** @type {any} */ error) {
    throw new Error(`${place}: ${error.message}`);
  }
}

/** @type {(row: any) => Document} */
function toDocument(row) {
  if (!isObject(row)) throw new Error(t('It is not an object.'));
  if (isObject(row._id)) throw new Error(useCommand()); // The file comes from mongoexport.
  const { _id, _doc, _expires_at_ms, ...fields } = row;
  const given = _id ?? fields.id ?? newID();
  const id = typeof given === 'string' ? given : JSON.stringify(given);
  if (!id || (typeof given !== 'string' && !/^-?\d/.test(id))) {
    throw new Error(t('The id must be a number or a text that is not empty.'));
  }
  if (_doc !== undefined && Object.keys(fields).length) {
    throw new Error(t('It has other members beside _doc, which is the whole document.'));
  }
  const expires_at_ms = _expires_at_ms === undefined || _expires_at_ms === null ? undefined : toNumber(_expires_at_ms);
  if (Number.isNaN(expires_at_ms)) throw new Error(t('_expires_at_ms must be a number.'));
  return { id, doc: _doc === undefined ? fields : _doc, expires_at_ms };
}

/** @type {(documents: Imported[]) => Generator<Imported[], void>} */
function* batches(documents) {
  /** @type {Imported[]} */ let batch = [];
  let length = 0;
  for (const document of documents) {
    length += JSON.stringify(document.doc).length;
    if (batch.push(document) < BATCH_SIZE && length < BATCH_LENGTH) continue;
    yield batch;
    [batch, length] = [[], 0];
  }
  if (batch.length) yield batch;
}

/**
 * Writes the documents that have not expired, and returns the outcome of each.
 * @param {string} collection
 * @param {Imported[]} batch
 * @param {boolean} replace
 */
async function write(collection, batch, replace) {
  const now = Date.now();
  const live = batch.filter(({ expires_at_ms = Infinity }) => expires_at_ms > now);
  const results = !live.length ? [] : await session.db.write(live.map(({ id, doc, expires_at_ms }) => ({
    key: `doc:${collection}:${id}`,
    value: doc,
    ttl_ms: expires_at_ms && Math.ceil(expires_at_ms - now),
    if_revision: replace ? undefined : 0,
  })));
  return batch.map(document => ({
    place: document.place,
    error: live.includes(document) ? results[live.indexOf(document)].error : { error: 'expired', message: '' },
  }));
}
