import { isObject } from './json.js';
import { session } from './session.js';

const DOCUMENTS = 100;
/** The length up to which a string can be a category. */
const CATEGORY_LENGTH = 40;

/** Describes the top-level fields of a collection, based on its first documents, which it reads on first use. */
export class Sample {
  #collection;
  /** @type {Promise<Map<string, any[]>> | undefined} */ #values;

  /** @param {string} collection */
  constructor(collection) { this.#collection = collection; }

  /** Returns the fields whose values are repeating short strings or booleans, the most repetitive field first. Numbers
   *  are left out, because most are measurements. */
  async categories() {
    const ranked = [];
    for (const [field, values] of await this.#read()) {
      const all = values.flat().filter(value => value !== null && value !== '');
      const distinct = new Set(all).size;
      const words = all.every(value =>
        typeof value === 'boolean' || (typeof value === 'string' && value.length <= CATEGORY_LENGTH));
      if (/^[^$]/.test(field) && words && distinct > 1 && distinct <= all.length * 2 / 3) {
        ranked.push({ field, variety: distinct / all.length });
      }
    }
    return ranked.sort((a, b) => a.variety - b.variety).map(({ field }) => field);
  }

  #read() { return this.#values ??= valuesByField(this.#collection); }
}

/** Returns the non-null values of each field in the first documents of the collection.
 *  @param {string} collection */
async function valuesByField(collection) {
  /** @type {Map<string, any[]>} */ const values = new Map();
  try {
    for await (const { doc } of session.background.documents(collection).find(undefined, { limit: DOCUMENTS })) {
      for (const [field, value] of Object.entries(isObject(doc) ? doc : {})) {
        if (value !== null) values.set(field, [...values.get(field) ?? [], value]);
      }
    }
  } catch { // Ignore the error, because the next request reports it.
  }
  return values;
}
