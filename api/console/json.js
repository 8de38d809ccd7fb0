/** In browsers since 2024: preserves numbers that JavaScript would round. */
const { rawJSON } = /** @type {any} */ (JSON);

/**
 * Parses JSON and preserves the text of numbers such as 12345678901234567890 and 1.0.
 * @param {string} text
 * @returns {any}
 */
export function parse(text) {
  /** @type {any} */
  const exact = (/** @type {string} */ _, /** @type {any} */ value, /** @type {{source: string}} */ { source } = { source: '' }) => (
    typeof value === 'number' && source && `${value}` !== source ? rawJSON(source) : value
  );
  return JSON.parse(text, rawJSON && exact);
}

/** Converts a losslessly parsed number to an ordinary one.
 *  @type {(exact: any) => number} */
export const toNumber = exact => Number(JSON.stringify(exact));

/** @type {(value: any) => string} */
export const pretty = value => JSON.stringify(value, null, 2) ?? '';

/** Returns a value as one line of JSON, truncated for a list.
 *  @type {(value: any) => string} */
export const brief = value => (JSON.stringify(value) ?? '').slice(0, 300);
