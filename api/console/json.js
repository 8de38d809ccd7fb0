import { t } from './i18n.js';

/** JSON.rawJSON preserves numbers that JavaScript would round. Browsers have supported it since 2025. */
const { rawJSON, isRawJSON } = /** @type {any} */ (JSON);

/**
 * Parses JSON and preserves the text of numbers such as 12345678901234567890 and 1.0. In a browser that cannot,
 * it throws for an integer that may have been rounded.
 * @param {string} text
 * @returns {any}
 */
export function parse(text) {
  /** @type {any} */
  const exact = (/** @type {string} */ _, /** @type {any} */ value,
    /** @type {{source: string}} */ { source } = { source: '' }) => {
    if (typeof value !== 'number') return value;
    if (source) return `${value}` === source ? value : rawJSON(source);
    if (Math.abs(value) > Number.MAX_SAFE_INTEGER) {
      throw new Error(t('This browser would round a large number. Use a newer one.'));
    }
    return value;
  };
  return JSON.parse(text, exact);
}

/** Converts a losslessly parsed number to an ordinary one.
 *  @type {(exact: any) => number} */
export const toNumber = exact => Number(JSON.stringify(exact));

/** Returns whether a parsed value is a JSON object.
 *  @type {(value: any) => boolean} */
export const isObject = value => Object(value) === value && !Array.isArray(value) && !isRawJSON?.(value);

/** Indents JSON. An array of numbers, such as a vector, stays on one line.
 *  @type {(value: any) => string} */
export const pretty = value => (JSON.stringify(value, null, 2) ?? '')
  .replace(/\[\n([\s\d.,eE+-]+)\]/g, (_, numbers) => `[${numbers.trim().replace(/\s+/g, ' ')}]`);

/** Returns a value as one line of JSON, truncated for a list.
 *  @type {(value: any) => string} */
export const brief = value => (JSON.stringify(value) ?? '').slice(0, 300);
