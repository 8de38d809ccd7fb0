// Ids that are ordered by time.

/**
 * Returns a UUIDv7. The nodes compare the timestamp of an idempotency key with the timestamps of evicted keys. The UUID
 * need only be unique, not unpredictable, so Math.random suffices.
 * @param {number} time in ms
 * @param {number} [fraction] 12 bits that order the UUIDs of one ms
 */
export function uuid(time, fraction = Math.floor(Math.random() * 0x1000)) {
  const hex = time.toString(16).padStart(12, '0'), order = fraction.toString(16).padStart(3, '0');
  const digit = () => Math.floor(Math.random() * 16).toString(16);
  const random = (/** @type {number} */ length) => Array.from({ length }, digit).join('');
  return `${hex.slice(0, 8)}-${hex.slice(8)}-7${order}-8${random(3)}-${random(12)}`;
}
