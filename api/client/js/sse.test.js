// Tests the parser of server-sent events.
import { deepEqual } from 'node:assert/strict';
import { IDLE_TIMEOUT, eventsOf, textOf } from './src/body.js';
import { seeded, sharedCases } from './testing.js';

/** Returns the events of a stream whose bytes arrive in parts of the sizes that `size` returns.
 *  @type {(stream: string, size: () => number) => Promise<object[]>} */
async function parse(stream, size) {
  const bytes = [...new TextEncoder().encode(stream)], events = [];
  const pull = body => (bytes.length ? body.enqueue(Uint8Array.from(bytes.splice(0, size()))) : body.close());
  const text = textOf({ body: new ReadableStream({ pull }) }, undefined, () => IDLE_TIMEOUT);
  for await (const { event, id, data } of eventsOf(text)) events.push({ event, id: id ? Number(id) : null, data });
  return events;
}

const random = seeded(1);
for (const { name, stream, events } of sharedCases('sse.json')) {
  for (const size of [() => 1, () => random(8), () => Infinity]) deepEqual(await parse(stream, size), events, name);
}

// The events of a random stream depend neither on its line endings nor on how its bytes are split.
const PIECES = ['\nevent: a', '\ndata:', 'data', 'id:', ':', ' ', '1', '\n', '\r', '\r\n', '\ufeff', '😀', '\0'];
for (let i = 0; i < 500; i++) {
  const stream = Array.from({ length: 40 }, () => PIECES[random(PIECES.length)]).join('');
  const plain = stream.replaceAll('\r\n', '\n').replaceAll('\r', '\n');
  deepEqual(await parse(stream, () => random(8)), await parse(plain, () => Infinity), JSON.stringify(stream));
}
