// Tests what only the JavaScript client does with files: the types of blobs, URLs, and uploads through fetch.
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { buffer } from 'node:stream/consumers';
import { setTimeout as delay } from 'node:timers/promises';
import { KissVDB } from './kissvdb.js';

/** Longer than the timeout of an ordinary probe, in ms. */
const PROBE_DELAY = 1_500;
let uploads = 0;

// The server sends the headers that the query string names. While it receives an upload, it is slow to answer probes.
const server = createServer(async (request, response) => {
  const { pathname, searchParams } = new URL(request.url, 'http://node');
  response.setHeader('Kiss-Node', 'n1');
  if (!pathname.startsWith('/v1/file/')) await delay(PROBE_DELAY);
  if (request.method === 'POST') {
    uploads++;
    await delay(2 * PROBE_DELAY);
    const row = `{"id":9007199254740993,"type":"${request.headers['content-type']}","body":"${await buffer(request)}"}`;
    response.end(`{"rows_affected":1,"last_insert_id":1,"rows":[${row}]}`);
    return;
  }
  for (const name of ['Content-Type', 'Content-Disposition']) {
    if (searchParams.get(name)) response.setHeader(name, searchParams.get(name));
  }
  response.end('<script>alert(1)</script>');
});
await once(server.listen(0, '127.0.0.1'), 'listening');
const url = `http://127.0.0.1:${server.address().port}`, db = new KissVDB(url, { key: 'secret', learn: false });

const typeOf = async (type, options) => (await db.download('f', { 'Content-Type': type }, options)).type;
for (const type of [
  'text/html', 'TEXT/Html ; charset=utf-8', 'image/svg+xml', 'image/svg', 'application/xhtml+xml', 'text/xml', 'application/XML',
  'application/atom+xml;a=b', 'text/xsl', 'text/plain, text/html', 'multipart/x-mixed-replace;boundary=a', 'message/rfc822',
  '', 'png', '*/*', 'unknown/unknown', 'application/unknown', 'application/x-unknown-content-type',
  'image/png;a=é', 'image/png;\ta=b',
]) {
  assert.equal(await typeOf(type), 'application/octet-stream', type);
}
for (const type of [
  'image/png', 'text/plain;charset=utf-8', 'application/pdf',
  'application/vnd.openxmlformats-officedocument.wordprocessingml.document',
]) {
  assert.equal(await typeOf(type), type);
}
assert.equal(await typeOf('text/plain;a=b,text/html'), 'text/plain');
assert.equal(await typeOf('image/svg+xml', { keep_type: true }), 'image/svg+xml');
await assert.rejects(typeOf('text/html', { keepType: true }), /unknown option/);

const named = await db.download('f', { 'Content-Disposition': "inline; filename*=UTF-8''a+b&%C3%B1%FF" });
assert.ok(named instanceof Blob);
assert.equal(named.name, 'a+b&ñ\ufffd');

assert.equal(db.fileURL('photo'), `${url}/v1/file/photo`);
assert.equal(db.fileURL('a/b', { id: 7, q: 'a&b=+ñ' }), `${url}/v1/file/a%2Fb?id=7&q=a%26b%3D%2B%C3%B1`);
for (const params of [{ strict: 1 }, { id: 2 ** 53 }, { id: '\ud800' }, { id: new Date(NaN) }, [7], new Map([['id', 7]]), 'id=7']) {
  assert.throws(() => db.fileURL('photo', params), { code: 'invalid_argument' });
}
await assert.rejects(db.upload('f', 'text'), /takes a Blob/);

// fetch does not report the progress of an upload, which outlasts the retry period here.
const { fetch } = globalThis;
globalThis.fetch = (...args) => fetch(...args);
const { rows } = await db.with({ retry_ms: 100 }).upload('f', new Blob(['abc'], { type: 'text/plain' }));
assert.deepEqual(rows, [{ id: '9007199254740993', type: 'text/plain', body: 'abc' }]);
assert.equal(uploads, 1);
process.exit(); // A probe may still be pending.
