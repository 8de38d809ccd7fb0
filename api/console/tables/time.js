// Compares times. SQLite has no type for them, so programs store them as texts, or as numbers in various units.

import { hasTextAffinity } from './schema.js';
import { bind, isNumber } from './value.js';

/**
 * @typedef {object} Time a time that the user has typed
 * @property {number} ms the Unix time of its beginning, rounded down
 * @property {bigint} ns the same time in nanoseconds
 * @property {string} text its form for a comparison with texts that SQLite cannot read as times
 * @property {string} [number] what the user has typed, if that is a number other than a year
 */

/** @typedef {{from: (time: Time) => number | string, toMs: (number: number) => number, power?: number}} Unit */

const DAY = 86_400_000;
/** The ms from the beginning of the Julian days to the beginning of Unix time. */
const JULIAN_EPOCH = 210_866_760_000_000;
/** The first and the last ms of the years that have four digits. */
const FIRST = Date.UTC(1000, 0), LAST = Date.UTC(10_000, 0) - 1;

/** Matches a time in ISO 8601, which may end after any of its fields. */
const ISO = /^([1-9]\d{3})(?:-(\d\d?)(?:-(\d\d?)(?:[T ](\d\d?)(?::(\d\d)(?::(\d\d)(?:\.(\d+))?)?)? ?(Z|[+-]\d\d:?\d\d)?)?)?)?$/i;

/** Returns the unit of Unix time that has 10 to the given power of nanoseconds.
 *  @type {(power: number) => Unit} */
const unixUnit = power => ({
  from({ ns }) {
    const size = BigInt(10 ** power), whole = ns / size;
    return ns % size === 0n && BigInt.asIntN(64, whole) === whole ? `${whole}` : Number(`${ns}e-${power}`).toExponential();
  },
  toMs: n => n * 10 ** power / 1e6,
  power,
});

/** Returns a unit whose numbers stand for the beginnings of periods. Each later time lies between two numbers.
 *  @type {(numberOf: (date: Date) => number, toMs: (number: number) => number) => Unit} */
const calendarUnit = (numberOf, toMs) => ({
  from({ ms, ns }) {
    const number = numberOf(new Date(ms));
    return ns === nanoseconds(toMs(number)) ? number : number + 0.5;
  },
  toMs,
});

const julianDay = (/** @type {number} */ ms) => (ms + JULIAN_EPOCH) / DAY;
const nanoseconds = (/** @type {number} */ ms) => BigInt(ms) * 1_000_000n;

const SECONDS = unixUnit(9), MILLISECONDS = unixUnit(6), MICROSECONDS = unixUnit(3), NANOSECONDS = unixUnit(0);
/** @type {Unit} */ const JULIAN_DAYS = { from: ({ ms }) => julianDay(ms), toMs: n => n * DAY - JULIAN_EPOCH };
const YEARS = calendarUnit(date => date.getUTCFullYear(), year => Date.UTC(year, 0));
/** The digits of a date, such as 20310501. */
const DIGITS = calendarUnit(
  date => date.getUTCFullYear() * 1e4 + (date.getUTCMonth() + 1) * 100 + date.getUTCDate(),
  n => Date.UTC(n / 1e4, Math.floor(n / 100) % 100 - 1, n % 100));

/** The size of a number tells its unit. Each range begins at its number, and ends where the next range begins.
 *  @type {[from: number, unit: Unit][]} */
const RANGES = [
  [-Infinity, NANOSECONDS], [-3e17, MICROSECONDS], [-3e14, MILLISECONDS], [-1e10, SECONDS],
  [1000, YEARS], [10_000, SECONDS], [julianDay(FIRST), JULIAN_DAYS], [julianDay(LAST), SECONDS],
  [19_000_101, DIGITS], [21_001_232, SECONDS], [1e10, MILLISECONDS], [3e14, MICROSECONDS], [3e17, NANOSECONDS],
];

/** Returns the time that a typed text means, if the column is declared for times. Without a zone, the text is in UTC.
 *  @type {(column: import('./schema.js').Column, text: string) => Time | undefined} */
export function readTime(column, text) {
  if (!holdsTimes(column)) return undefined;
  const fields = ISO.exec(text);
  if (fields) return readFields(fields);
  if (!isNumber(text)) return undefined;
  const [, unit] = RANGES.filter(([from]) => from <= Number(text)).reverse()[0];
  const rounded = Math.round(unit.toMs(Number(text)));
  const [, whole, fraction = ''] = /^(-?\d+)(?:\.(\d*))?$/.exec(text) ?? [];
  if (unit.power === undefined || !whole || rounded !== withinYears(rounded)) {
    return { ...timeAt(nanoseconds(withinYears(rounded))), number: text };
  }
  return { ...timeAt(BigInt(whole + fraction.padEnd(unit.power, '0').slice(0, unit.power))), number: text };
}

/** Returns whether a typed text has the form of a time that the calendar lacks, such as 30 February.
 *  @type {(column: import('./schema.js').Column, text: string) => boolean} */
export const isImpossibleTime = (column, text) => holdsTimes(column) && ISO.test(text) && !readTime(column, text);

/** @type {(column: import('./schema.js').Column) => boolean} */
const holdsTimes = column => /DATE|TIMESTAMP/i.test(column.type) && !hasTextAffinity(column);

/** @type {(ns: bigint) => Time} */
function timeAt(ns) {
  const ms = Number(ns / 1_000_000n) - (ns % 1_000_000n < 0n ? 1 : 0);
  const rest = ns - nanoseconds(Math.floor(ms / 1e3) * 1e3);
  return { ms, ns, text: textOf(ms) + `.${`${rest}`.padStart(9, '0')}`.replace(/\.?0+$/, '') };
}

/** Returns the time in a match of ISO, or undefined if the calendar has no such time.
 *  @type {(match: string[]) => Time | undefined} */
function readFields([, year, month = '1', day = '1', hour = '0', minute = '00', second = '00', fraction = '', zone = 'Z']) {
  const two = (/** @type {string} */ digits) => digits.padStart(2, '0');
  const local = `${year}-${two(month)}-${two(day)}T${two(hour)}:${minute}:${second}`;
  const whole = Date.parse(local + zone.toUpperCase().replace(/:?(\d\d)$/, ':$1'));
  if (Number.isNaN(whole) || !new Date(`${local}Z`).toISOString().startsWith(local)) return undefined;
  return timeAt(nanoseconds(whole) + BigInt(fraction.padEnd(9, '0').slice(0, 9)));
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
    : RANGES.flatMap(([from, unit], i) => inRange(from, RANGES[i + 1]?.[0] ?? Infinity, unit.from(time)));
  // The zone of a text moves its date by at most a day.
  const first = takesEarlier ? "''" : text(textOf(time.ms - DAY).slice(0, 10));
  const last = takesLater ? "':'" : text(`${textOf(time.ms + DAY).slice(0, 10)}~`);
  // SQLite keeps only milliseconds, so the fraction of a second is read from the text.
  const seconds = Math.floor(time.ms / 1e3), fraction = `iif(substr(${c}, 20, 1) = '.', substr(${c}, 20), 0)`;
  // SQLite reads a zone only if it has a colon.
  const withColon = `substr(${c}, 1, length(${c}) - 2) || ':' || substr(${c}, -2)`;
  const stored = `unixepoch(iif(${c} GLOB '*:*[+-][0-9][0-9][0-9][0-9]', ${withColon}, ${c}))`;
  const asTime = `(${stored}, round(${fraction} * 1e9)) ${symbol} `
    + `(${number(seconds)}, ${number(`${time.ns - nanoseconds(seconds * 1e3)}`)})`;
  const compared = `iif(${stored} IS NULL, replace(${c}, 'T', ' ') ${symbol} ${text(time.text)}, ${asTime})`;
  const texts = `${c} >= ${first} AND ${c} < ${last} AND +${c} >= '0' AND ${compared}`;
  return `(${[...numbers, texts].join(' OR ')})`;
}

/** @type {(ms: number) => number} */
const withinYears = ms => Math.min(Math.max(ms, FIRST), LAST);

/** Returns a time in the form of SQLite's datetime().
 *  @type {(ms: number) => string} */
const textOf = ms => new Date(withinYears(ms)).toISOString().slice(0, 19).replace('T', ' ');
