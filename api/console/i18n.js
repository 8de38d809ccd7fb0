import { spanish } from './spanish.js';

/** @type {Record<string, Record<string, string>>} */
const LANGUAGES = { en: {}, es: spanish };

/** The language of the page: the user's choice, or the browser's first supported one. */
export const language = [localStorage.getItem('language'), ...navigator.languages]
  .map(name => name?.slice(0, 2) ?? '').find(name => name in LANGUAGES) ?? 'en';

/**
 * Translates a text to the page's language, and replaces `{name}` placeholders with values.
 * @param {string} english
 * @param {Record<string, string | number>} [values]
 */
export function t(english, values = {}) {
  const text = LANGUAGES[language][english] ?? english;
  return text.replace(/\{(\w+)\}/g, (_, name) => {
    const value = values[name];
    return typeof value === 'number' ? number(value) : value;
  });
}

// Cached, because lists format thousands of values.
const numbers = new Intl.NumberFormat(language);
const times = new Intl.DateTimeFormat(language, { timeStyle: 'medium', hourCycle: 'h23' });

/** @type {(value: number) => string} */
export const number = value => numbers.format(value);

/** @type {(value: number) => string} */
export function bytes(value) {
  const unit = value < 1 ? 0 : Math.min(Math.floor(Math.log2(value) / 10), 4);
  const amount = value / 1024 ** unit;
  const digits = { maximumFractionDigits: amount < 10 && unit ? 1 : 0 };
  return `${amount.toLocaleString(language, digits)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][unit]}`;
}

/** Returns a duration in its largest unit, such as "5 min".
 *  @type {(ms: number) => string} */
export function duration(ms) {
  /** @type {[number, string][]} */ const units = [
    [86_400_000, 'day'], [3_600_000, 'hour'], [60_000, 'minute'], [0, 'second'],
  ];
  const [size, unit] = units.find(([size]) => ms >= size) ?? units[3];
  return Math.floor(ms / (size || 1000)).toLocaleString(language, { style: 'unit', unit, unitDisplay: 'short' });
}

/** @type {(ms: number) => string} */
export const time = ms => times.format(ms);

/** Formats an ISO 8601 timestamp as a local date and time.
 *  @type {(iso: string) => string} */
export const dateTime = iso =>
  new Date(iso).toLocaleString(language, { dateStyle: 'medium', timeStyle: 'medium', hourCycle: 'h23' });
