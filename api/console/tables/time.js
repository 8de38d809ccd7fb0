// Compares times. SQLite has no type for them, so programs store them as texts, or as numbers in various units.

import { hasTextAffinity } from './schema.js';
import { bind, isNumber } from './value.js';

/**
 * @typedef {object} Time a time that the user has typed
 * @property {number} ms the Unix time of its beginning
 * @property {string} text its form for a comparison with texts that SQLite cannot read as times
 * @property {string} [number] what the user has typed, if that is a number other than a year
 */

/** @typedef {{fromMs: (ms: number) => number, toMs: (number: number) => number}} Unit */

const DAY = 86_400_000;
/** The ms from the beginning of the Julian days to the beginning of Unix time. */
const JULIAN_EPOCH = 210_866_760_000_000;
/** The first and the last ms of the years that have four digits. */
const FIRST = Date.UTC(1000, 0), LAST = Date.UTC(10_000, 0) - 1;

/** Matches a time in ISO 8601, which may end after any of its fields. */
const ISO = /^([1-9]\d{3})(?:-(\d\d)(?:-(\d\d)(?:[T ](\d\d)(?::(\d\d)(?::(\d\d(?:\.\d+)?))?)? ?(Z|[+-]\d\d:\d\d)?)?)?)?$/i;

/** @type {Unit} */ const SECONDS = { fromMs: ms => ms / 1e3, toMs: n => n * 1e3 };
/** @type {Unit} */ const MILLISECONDS = { fromMs: ms => ms, toMs: n => n };
/** @type {Unit} */ const MICROSECONDS = { fromMs: ms => ms * 1e3, toMs: n => n / 1e3 };
/** @type {Unit} */ const NANOSECONDS = { fromMs: ms => ms * 1e6, toMs: n => n / 1e6 };
/** @type {Unit} */ const JULIAN_DAYS = { fromMs: ms => (ms + JULIAN_EPOCH) / DAY, toMs: n => n * DAY - JULIAN_EPOCH };
/** @type {Unit} A year stands for its beginning, so each of its later times lies between two years. */
const YEARS = {
  fromMs(ms) {
    const year = new Date(ms).getUTCFullYear();
    return ms === Date.UTC(year, 0) ? year : year + 0.5;
  },
  toMs: year => Date.UTC(year, 0),
};

/** The size of a number tells its unit. Each range begins at its number, and ends where the next range begins.
 *  @type {[from: number, unit: Unit][]} */
const RANGES = [
  [-Infinity, NANOSECONDS], [-3e17, MICROSECONDS], [-3e14, MILLISECONDS], [-1e10, SECONDS],
  [1000, YEARS], [10_000, SECONDS], [JULIAN_DAYS.fromMs(FIRST), JULIAN_DAYS], [JULIAN_DAYS.fromMs(LAST), SECONDS],
  [1e10, MILLISECONDS], [3e14, MICROSECONDS], [3e17, NANOSECONDS],
];

/** Returns the time that a typed text means, if the column is declared for times. Without a zone, the text is in UTC.
 *  @type {(column: import('./schema.js').Column, text: string) => Time | undefined} */
export function readTime(column, text) {
  if (!/DATE|TIMESTAMP/i.test(column.type) || hasTextAffinity(column)) return undefined;
  const [, year, month = '01', day = '01', hour = '00', minute = '00', second = '00', zone = 'Z'] = ISO.exec(text) ?? [];
  if (year) {
    const ms = Date.parse(`${year}-${month}-${day}T${hour}:${minute}:${second}${zone.toUpperCase()}`);
    return Number.isNaN(ms) ? undefined : { ms, text };
  }
  if (!isNumber(text)) return undefined;
  const [, unit] = RANGES.filter(([from]) => from <= Number(text)).reverse()[0];
  const ms = withinYears(Math.round(unit.toMs(Number(text))));
  return { ms, text: textOf(ms), number: text };
}

/**
 * Returns an SQL condition that compares a column with a time, in whichever form a row has stored its time. Each form
 * is a range of the column, so that SQLite can use an index.
 * @param {string} c the quoted name of the column
 * @param {string} symbol `=`, `<`, `<=`, `>` or `>=`
 * @param {Time} time
 * @param {any[]} params
 */
export function compareTimes(c, symbol, time, params) {
  const number = (/** @type {number | string} */ n) => bind({ kind: 'number', text: `${n}` }, params);
  const text = (/** @type {string} */ text) => bind({ kind: 'text', text }, params);
  const takesEarlier = symbol.startsWith('<'), takesLater = symbol.startsWith('>');
  // Every number is less than the empty text.
  const atLeast = (/** @type {number} */ n) => `${c} >= ${n === -Infinity ? '-9e999' : number(n)}`;
  const below = (/** @type {number} */ n) => `${c} < ${n === Infinity ? "''" : number(n)}`;

  /** @type {(from: number, to: number, operand: number | string) => string[]} */
  function inRange(from, to, operand) {
    if (Number(operand) < from) return takesLater ? [`${atLeast(from)} AND ${below(to)}`] : [];
    if (Number(operand) > to) return takesEarlier ? [`${atLeast(from)} AND ${below(to)}`] : [];
    // The plus keeps SQLite from choosing the weaker of two bounds for an index.
    const lower = `${takesEarlier ? '' : '+'}${atLeast(from)}`, upper = `${takesLater ? '' : '+'}${below(to)}`;
    return [`${c} ${symbol} ${number(operand)} AND ${lower} AND ${upper}`];
  }

  // A typed number is compared with the stored numbers as it is, because the table shows them as they are.
  const numbers = time.number ? inRange(-Infinity, Infinity, time.number)
    : RANGES.flatMap(([from, unit], i) => inRange(from, RANGES[i + 1]?.[0] ?? Infinity, unit.fromMs(time.ms)));
  // The zone of a text moves its date by at most a day.
  const first = takesEarlier ? "''" : text(textOf(time.ms - DAY).slice(0, 10));
  const last = takesLater ? "':'" : text(`${textOf(time.ms + DAY).slice(0, 10)}~`);
  const asTime = `round(unixepoch(${c}, 'subsec') * 1000) ${symbol} ${number(time.ms)}`;
  const texts = `${c} >= ${first} AND ${c} < ${last} AND +${c} >= '0' AND ifnull(${asTime}, +${c} ${symbol} ${text(time.text)})`;
  return `(${[...numbers, texts].join(' OR ')})`;
}

/** @type {(ms: number) => number} */
const withinYears = ms => Math.min(Math.max(ms, FIRST), LAST);

/** Returns a time in the form of SQLite's datetime().
 *  @type {(ms: number) => string} */
const textOf = ms => new Date(withinYears(ms)).toISOString().slice(0, 19).replace('T', ' ');
