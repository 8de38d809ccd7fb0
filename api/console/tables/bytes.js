// Converts between bytes and their encodings, quickly enough for values of several megabytes.

const DIGITS = new TextEncoder().encode('0123456789abcdef');

/** The number of bytes that are passed to a function as arguments, which browsers limit. */
const CHUNK = 8192;

/** @param {Uint8Array} bytes */
export function toHex(bytes) {
  const digits = new Uint8Array(2 * bytes.length);
  for (let i = 0; i < bytes.length; i++) {
    digits[2 * i] = DIGITS[bytes[i] >> 4];
    digits[2 * i + 1] = DIGITS[bytes[i] & 15];
  }
  return new TextDecoder().decode(digits);
}

/** Returns the number that the character code of a hexadecimal digit means.
 *  @type {(code: number) => number} */
const digitValue = code => (code & 15) + 9 * (code >> 6);

/** Decodes hexadecimal digits, ignoring white space. It returns undefined if the text is malformed.
 *  @param {string} text */
export function fromHex(text) {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 || /[^\da-f]/i.test(digits)) return undefined;
  const bytes = new Uint8Array(digits.length / 2);
  for (let i = 0; i < bytes.length; i++) {
    bytes[i] = 16 * digitValue(digits.charCodeAt(2 * i)) + digitValue(digits.charCodeAt(2 * i + 1));
  }
  return bytes;
}

/** @param {Uint8Array} bytes */
export function toBase64(bytes) {
  let chars = '';
  for (let i = 0; i < bytes.length; i += CHUNK) {
    chars += String.fromCharCode.apply(null, /** @type {any} */ (bytes.subarray(i, i + CHUNK)));
  }
  return btoa(chars);
}
