// What the test programs share.
import { readFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';

/** How many ms a test may take. */
export const DEADLINE = 60_000;

/** Waits until a condition holds.
 *  @type {(holds: () => unknown) => Promise<void>} */
export async function eventually(holds) { while (!await holds()) await pause(10); }

/** Runs a test. If the test fails or takes too long, it prints the error and sets the exit code.
 *  @type {(entry: [string, () => unknown]) => Promise<void>} */
export async function run([name, test]) {
  const late = pause(DEADLINE).then(() => Promise.reject(new Error('the test takes too long')));
  await Promise.race([test(), late]).catch(error => {
    console.error(name, error);
    process.exitCode = 1;
  });
}

/** Returns the cases in a file that the clients of all languages share.
 *  @type {(file: string) => any[]} */
export function sharedCases(file) { return JSON.parse(readFileSync(new URL(`../testdata/${file}`, import.meta.url))); }

/** Returns a function that draws whole numbers below its argument. Equal seeds yield equal numbers.
 *  @type {(seed: number) => (limit: number) => number} */
export function seeded(seed) {
  let state = seed;
  return limit => {
    state = (Math.imul(state, 1_664_525) + 1_013_904_223) >>> 0;
    return Math.floor(state / 2 ** 32 * limit);
  };
}
