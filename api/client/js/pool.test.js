// Tests how live queries share the connections of a browser. The nodes are real, and fetch imitates the browser's limit.
// TestJavaScriptPool runs it: node pool.test.js KEY SEED URL URL URL
import { deepEqual, equal, match, notEqual, ok } from 'node:assert/strict';
import { createHmac } from 'node:crypto';
import { setMaxListeners } from 'node:events';
import { eventually, run, seeded } from './testing.js';

setMaxListeners(100);
const page = new EventTarget();
globalThis.addEventListener = page.addEventListener.bind(page);
globalThis.location = { origin: 'http://page.test' };
process.versions.chrome = '1'; // The client takes this process for a page in Electron.
const { KissVDB } = await import('./kissvdb.js');
const { live: liveDrizzle } = await import('./libsql.js');

const [apiKey, seed, ...urls] = process.argv.slice(2), { fetch } = globalThis;
const CELL = 'SELECT n FROM cells WHERE id = ?';
const CALLS = { me: 'SELECT :_me me', withdrawn: 'SELECT 1' };
/** The result of this query has about as many bytes as its cell says. */
const SIZED = "SELECT printf('%.*c', n, 'x') text FROM cells WHERE id = ?";

/** The requests of live queries: all that were sent, and those that still occupy a connection. */
const sent = [], open = new Set();
/** The requests for the members. */
const asked = [];
/** The URLs that refuse connections. */
const down = new Set();
/** Returns a response that replaces the node's response to a live query, if any. */
let intercept;
/** The loops of the running test. */
let loops = [];

const asksFor = ({ statements }, text) => statements.some(({ sql }) => sql === text);
const openStatements = () => [...open].flatMap(request => request.statements).length;
const openTo = url => [...open].filter(request => request.url.startsWith(url));

globalThis.fetch = async (url, init) => {
  const { origin, pathname } = new URL(url);
  await eventually(() => openTo(origin).length < 6 || init.signal.aborted);
  if (down.has(origin)) throw new TypeError('Failed to fetch');
  if (pathname !== '/v1/sql/live') {
    const answered = fetch(url, init);
    if (pathname === '/v1/cluster') asked.push({ token: init.headers.get('Authorization'), answered });
    return answered;
  }
  const { sql, statements = [{ sql }] } = JSON.parse(init.body), controller = new AbortController();
  const { headers } = init;
  const request = { url, statements, headers, token: headers.get('Authorization'), cut: () => controller.abort() };
  const release = () => open.delete(request);
  sent.push(request);
  open.add(request);
  controller.signal.addEventListener('abort', release);
  init.signal.addEventListener('abort', request.cut);
  if (init.signal.aborted) request.cut();
  const response = intercept?.(request) ?? await fetch(url, { ...init, signal: controller.signal });
  const { readable, writable } = new TransformStream();
  response.body.pipeTo(writable).then(release, request.cut);
  return new Response(readable, response);
};

function sign(claims) {
  const parts = [{ alg: 'HS256', typ: 'JWT' }, { exp: Math.floor(Date.now() / 1_000) + 3_600, ...claims }];
  const text = parts.map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${text}.${createHmac('sha256', apiKey).update(text).digest('base64url')}`;
}

const refuse = (status, error) => Response.json({ error, message: error }, { status, headers: { 'Kiss-Node': 'n1' } });
const tokenOf = sub => sign({ sub, sql: { params: { _me: sub }, statements: CALLS } });
const connect = (options, endpoints = urls[0]) => new KissVDB(endpoints, { key: apiKey, learn: false, ...options });
const times = (length, make) => Array.from({ length }, (_, i) => make(i));
const setCell = (db, id, n) => db.exec('UPDATE cells SET n = ? WHERE id = ?', [n, id]);

/** Loops over a live query, and records its items and its error. */
function watch(items) {
  const loop = { items: [], stop: () => items.return(), get rows() { return this.items.at(-1)?.rows; } };
  (async () => { for await (const item of items) loop.items.push(item); })().catch(error => { loop.error = error; });
  loops.push(loop);
  return loop;
}

const watchCells = (db, count) => times(count, id => watch(db.live(CELL, [id])));
const started = all => eventually(() => all.every(loop => loop.items.length || loop.error));

/** Changes all cells, and waits until the loops of `watchCells` have seen that. */
async function expectUpdates(db, cells) {
  const { rows: [{ n }] } = await db.exec('UPDATE cells SET n = (SELECT max(n) + 1 FROM cells) WHERE id < 100 RETURNING n');
  await eventually(() => cells.every(loop => loop.error || loop.rows?.[0].n === n));
  deepEqual(cells.filter(loop => loop.error), []);
}

/** Checks that a loop has failed as its live query does on a connection of its own. */
async function expectOwnError(loop, alone) {
  const want = await alone.next().catch(error => error);
  await eventually(() => loop.error);
  for (const name of ['code', 'message', 'status', 'operation', 'sqlite_code']) equal(loop.error[name], want[name], name);
}

const tests = {
  async 'forty queries take four requests, and a change wakes only its own loop'() {
    const db = connect(), cells = watchCells(db, 40);
    await started(cells);
    equal(sent.length, 4);
    await setCell(db, 7, 1);
    await eventually(() => cells[7].rows[0].n === 1);
    await expectUpdates(db, cells);
    deepEqual(cells.map(loop => loop.items.length), times(40, id => (id === 7 ? 3 : 2)));
  },

  async 'queries share nothing while connections are plentiful, or if the client forbids it'() {
    for (const [db, count] of [[connect(), 5], [connect({}, urls), 10], [connect({ combine: false }), 6]]) {
      const cells = watchCells(db, count);
      await started(cells);
      equal(open.size, count);
      await Promise.all(cells.map(loop => loop.stop()));
      await eventually(() => open.size === 0);
    }
  },

  async 'the nodes that a client has yet to discover count too'() {
    const db = connect({ learn: true }), cells = watchCells(db, 10);
    await started(cells);
    equal(open.size, 10);
  },

  async 'queries share nothing in a runtime that has a location but no limit'() {
    delete process.versions.chrome;
    await started(watchCells(connect(), 6));
    process.versions.chrome = '1';
    equal(open.size, 6);
  },

  async 'queries share connections on a page whose polyfill of process names a version of Node'() {
    const real = process;
    globalThis.process = { versions: { node: '22.14.0' } };
    const cells = watchCells(connect(), 6);
    await started(cells).finally(() => { globalThis.process = real; });
    equal(open.size, 4);
  },

  async 'a query that comes or goes reopens one connection, and repeats no result'() {
    const db = connect(), cells = watchCells(db, 40);
    await started(cells);
    await setCell(db, 100, 5);
    const late = watch(db.live(CELL, [100]));
    await started([late]);
    deepEqual([late.items[0].rows, sent.length], [[{ n: 5 }], 5]);
    await late.stop();
    await eventually(() => openStatements() === 40);
    await expectUpdates(db, cells);
    deepEqual([cells.map(loop => loop.items.length), sent.length], [times(40, () => 2), 6]);
  },

  async 'a query that keeps changing leaves large and slow queries alone'() {
    const db = connect(), SLOW = 'SELECT 0';
    await db.exec('UPDATE cells SET n = 450000 WHERE id >= 100');
    let now = performance.now(); // Time passes only while the slow query is on its way.
    performance.now = () => now;
    intercept = request => { if (asksFor(request, SLOW)) now += 500; };
    await started([watch(db.live(SLOW))]);
    await started([watch(db.live(SIZED, [100])), watch(db.live(SIZED, [101])), ...watchCells(db, 2)]);
    sent.length = 0;
    for (let id = 0; id < 5; id++) {
      const search = watch(db.live(CELL, [id]));
      await started([search]);
      await search.stop();
    }
    delete performance.now;
    deepEqual(sent.filter(request => asksFor(request, SLOW) || asksFor(request, SIZED)), []);
  },

  async 'if too many queries have different options, the newest fail'() {
    const db = connect(), cells = times(12, id => watch(db.with({ key: () => apiKey }).live(CELL, [id])));
    await started(cells);
    deepEqual(cells.map(loop => loop.error?.sqlite_code), [...Array(5), ...times(7, () => 'SQLITE_TOOBIG')]);
    await expectUpdates(db, cells.slice(0, 5));
  },

  async 'a refused query of a visitor ends alone, at the start or later'() {
    await admin.script(`CREATE TABLE kissvdb_statements (set_name, name, sql); INSERT INTO kissvdb_statements VALUES
      ('public', 'cell', 'SELECT n FROM cells WHERE id = :id'), ('public', 'withdrawn', 'SELECT 1')`);
    const db = new KissVDB(urls[0], { offset: admin.offset });
    const [unknown, plain, withdrawn] = ['CALL unknown', 'SELECT 1', 'CALL withdrawn'].map(sql => watch(db.live(sql)));
    const cells = times(37, id => watch(db.live('CALL cell', { id })));
    await started([...cells, withdrawn]);
    await expectOwnError(unknown, db.with({ combine: false }).live('CALL unknown'));
    await expectOwnError(plain, db.with({ combine: false }).live('SELECT 1'));
    await expectUpdates(admin, cells);
    equal(withdrawn.error, undefined);
    await admin.exec("DELETE FROM kissvdb_statements WHERE name = 'withdrawn'");
    await eventually(() => withdrawn.error);
    for (const { error } of [unknown, plain, withdrawn]) deepEqual([error.code, error.status], ['unauthorized', 401]);
    await expectUpdates(admin, cells);
    deepEqual(sent.filter(request => request.token !== null), []);
    await admin.exec('DROP TABLE kissvdb_statements');
  },

  async 'a visitor asks for the members once, and again after signing in'() {
    const { now } = Date;
    let key, skipped = 0;
    Date.now = () => now() + skipped;
    asked.length = 0;
    const db = new KissVDB(urls[0], { key: () => key, parse: text => text });
    const later = () => {
      skipped += 60_000;
      return db.call('GET', '/v1/health');
    };
    await later();
    await eventually(() => asked.length);
    await asked[0].answered;
    await db.call('GET', '/v1/health'); // The client reads the refusal meanwhile.
    for (let i = 0; i < 5; i++) await later();
    key = apiKey;
    await eventually(async () => await later() && asked.length > 1);
    Date.now = now;
    deepEqual(asked.slice(0, 2).map(request => request.token), [null, `Bearer ${apiKey}`]);
  },

  async 'a view makes the queries move together'() {
    const db = connect();
    await started(watchCells(db, 5));
    watch(db.view({ key_prefix: 'k' }));
    await eventually(() => open.size === 3);
  },

  async 'a loop that has fallen behind gets only the latest result, in objects of its own'() {
    const db = connect(), cells = watchCells(db, 20), body = { sql: CELL, params: [0] };
    const [slow, twin] = [db.liveCall(body), db.liveCall(body)];
    const [first, second] = await Promise.all([slow.next(), twin.next()]);
    notEqual(first.value.results[0].rows, second.value.results[0].rows);
    for (let i = 0; i < 3; i++) await expectUpdates(db, cells);
    while ((await twin.next()).value.results[0].rows[0].n !== 3);
    deepEqual((await slow.next()).value.results[0].rows, [{ n: 3 }]);
    await Promise.all([slow.return(), twin.return()]);
  },

  async 'each query keeps its format and its parser'() {
    const db = connect(), sql = `SELECT 9007199254740993 "results", ']}null"\\' "{", NULL "null"`;
    const drizzle = { getQuery: () => ({ sql, params: [] }), mapResult: ({ rows }) => rows[0][0] };
    const all = times(10, () => [
      watch(db.live(sql)), watch(db.liveCall({ sql: 'SELECT 1 n' })), watch(liveDrizzle(db, drizzle, { intMode: 'bigint' })),
      watch(liveDrizzle(db, drizzle, { intMode: 'string' })),
    ]);
    await started(all.flat());
    for (const [exact, plain, big, text] of all) {
      deepEqual(exact.rows, [{ results: '9007199254740993', '{': ']}null"\\', null: null }]);
      deepEqual([plain.items[0].results[0].rows, big.rows, text.rows], [[{ n: 1 }], 9007199254740993n, '9007199254740993']);
    }
  },

  async 'an error of the first run ends only its own query'() {
    const db = connect(), cells = watchCells(db, 30), faulty = [
      db => db.live('SELEC 1'),
      db => db.live('SELECT ?', [1, 2]),
      db => db.live('SELECT ?', 'text'),
      db => db.live('DELETE FROM cells'),
      db => db.live(`SELECT printf('%.*c', 2000000, 'x')`),
      db => db.liveAll([{ sql: 'SELECT 1' }, { sql: 'SELECT * FROM missing' }]),
      db => db.liveCall({ statements: [null] }),
      db => db.liveAll([]),
    ];
    const failing = faulty.map(follow => watch(follow(db)));
    for (const [i, follow] of faulty.entries()) await expectOwnError(failing[i], follow(db.with({ combine: false })));
    await expectUpdates(db, cells);
  },

  async 'an error of a later run ends only its own query'() {
    const db = connect(), statements = [{ sql: 'SELECT 1' }, { sql: 'SELECT * FROM doomed' }];
    await db.exec('CREATE TABLE doomed (n)');
    const cells = watchCells(db, 39), doomed = watch(db.liveAll(statements));
    await started(loops);
    await db.exec('DROP TABLE doomed');
    await expectOwnError(doomed, db.with({ combine: false }).liveAll(statements));
    await expectUpdates(db, cells);
    deepEqual(cells.map(loop => loop.items.length), times(39, () => 2));
  },

  async 'an error without an operation ends only its own query, and a list that is refused as a whole is divided'() {
    intercept = ({ statements }) => {
      if (statements.some(({ sql }) => sql === 'SELECT 0')) return refuse(401, 'unauthorized');
      return statements.length > 10 ? refuse(413, 'payload_too_large') : undefined;
    };
    const db = connect(), cells = watchCells(db, 30), refused = watch(db.live('SELECT 0'));
    await eventually(() => refused.error && openStatements() === 30);
    equal(refused.error.code, 'unauthorized');
    await expectUpdates(db, cells);
  },

  async 'each query keeps its user when others come, and when one is forbidden'() {
    let token = tokenOf('ann');
    const db = connect({ key: async () => token }), watchMe = () => watch(db.live('CALL me'));
    const anns = times(10, watchMe);
    await started(anns);
    const forbidden = watch(db.live('CALL other'));
    await eventually(() => sent.some(request => asksFor(request, 'CALL other')));
    token = tokenOf('bob');
    const bobs = times(10, watchMe);
    const others = ['cy', 'di', 'ed'].map(tokenOf).map(key => times(10, () => watch(db.with({ key }).live('CALL me'))));
    await started(loops);
    await eventually(() => open.size === 5 && openStatements() === 50);
    equal(forbidden.error.code, 'forbidden');
    const seen = [anns, bobs, ...others].map(all => all.flatMap(loop => loop.items.map(({ rows }) => rows[0].me)));
    deepEqual(seen, ['ann', 'bob', 'cy', 'di', 'ed'].map(sub => times(10, () => sub)));
  },

  async 'a query that becomes forbidden does not pass the next user to its neighbors'() {
    let token = tokenOf('ann');
    const db = connect({ key: () => token }), anns = times(10, i => watch(db.live('CALL me', { i })));
    await started(loops);
    const withdrawn = watch(db.live('CALL withdrawn'));
    await started([withdrawn]);
    token = tokenOf('bob');
    intercept = request => (asksFor(request, 'CALL withdrawn') ? refuse(403, 'forbidden') : undefined);
    // The query has joined whichever connection was quickest to open. It is reopened when a neighbor leaves.
    const { statements } = [...open].find(request => asksFor(request, 'CALL withdrawn'));
    await anns[statements.find(({ sql }) => sql === 'CALL me').params.i].stop();
    await eventually(() => withdrawn.error && openStatements() === anns.length - 1);
    deepEqual(sent.filter(request => request.token === `Bearer ${token}` && request.statements.length > 1), []);
  },

  async 'a rearrangement needs no further stream of a rate'() {
    const db = connect({ key: sign({ sub: 'rated', write: ['sql'], rate: { streams: 4 } }) }), cells = watchCells(db, 38);
    await started(cells);
    const faulty = watch(db.live('SELEC 1'));
    await started([faulty]);
    equal(faulty.error.code, 'sqlite_error');
    await expectUpdates(db, cells);
  },

  async 'queries move together when a rate refuses their streams'() {
    const db = connect({ key: sign({ sub: 'scarce', write: ['sql'], rate: { streams: 2 } }) }), cells = watchCells(db, 5);
    await expectUpdates(db, cells);
    cells.push(...watchCells(db, 20));
    await expectUpdates(db, cells);
  },

  async 'a query that moves keeps its offset, even if its reads are local'() {
    const db = connect({ consistency: 'local' }), cells = watchCells(db, 10);
    await expectUpdates(db, cells);
    await started([watch(db.live('SELECT 1'))]);
    equal(sent.at(-1).headers.get('Kiss-Min-Offset'), `${cells[0].items.at(-1).offset}`);
  },

  async 'results that grow are rearranged, and only the largest fail if they do not fit'() {
    const db = connect(), cells = watchCells(db, 33), large = times(7, i => watch(db.live(SIZED, [100 + i])));
    await started(loops);
    await db.exec('UPDATE cells SET n = 700000 - id WHERE id BETWEEN 100 AND 104');
    await eventually(() => large.slice(0, 5).every(loop => loop.rows[0].text.length > 1));
    await expectUpdates(db, cells);
    deepEqual(large.filter(loop => loop.error), []);
    await db.exec('UPDATE cells SET n = 600000 WHERE id > 104');
    await eventually(() => large.filter(loop => loop.error).length >= 2);
    await expectUpdates(db, cells);
    deepEqual(large.map(loop => loop.error?.sqlite_code), ['SQLITE_TOOBIG', 'SQLITE_TOOBIG', ...Array(5)]);
    match(large[0].error.message, /browser's connections.*LIMIT.*HTTPS/);
  },

  async 'large results work wherever each could have a connection of its own'() {
    await connect().exec('UPDATE cells SET n = 600000 WHERE id = 100');
    for (const [endpoints, count] of [[urls[0], 6], [urls, 12]]) {
      const db = connect({}, endpoints), large = times(count, () => watch(db.live(SIZED, [100])));
      await started(large);
      await eventually(() => open.size === count || large.some(loop => loop.error));
      deepEqual(large.filter(loop => loop.error), []);
      await Promise.all(large.map(loop => loop.stop()));
    }
  },

  async 'a further query takes no connection from large results'() {
    const db = connect();
    await setCell(db, 100, 600_000);
    await started(times(6, () => watch(db.live(SIZED, [100]))));
    await eventually(() => open.size === 6 && openStatements() === 6);
    await started([watch(db.live('SELECT 1'))]);
    await eventually(() => openStatements() === 7 || loops.some(loop => loop.error));
    deepEqual(loops.filter(loop => loop.error), []);
  },

  async 'a query beyond eighty statements fails, and leaves the others as they are'() {
    const db = connect(), cells = watchCells(db, 80);
    await started(cells);
    const extra = watch(db.live('SELECT 1'));
    await started([extra]);
    match(extra.error.message, /16 statements/);
    await expectUpdates(db, cells);
    equal(sent.length, 5);
  },

  async 'the queries move together when nodes are lost'() {
    const db = connect({}, urls), cells = watchCells(db, 40);
    await started(cells);
    for (const url of urls.slice(1)) {
      down.add(url);
      openTo(url).forEach(request => request.cut());
      await expectUpdates(db, cells);
    }
    await eventually(() => open.size <= 4);
  },

  async 'an outage ends a new query, but not the queries that it has joined'() {
    const db = connect({ retry_ms: 100 }), cells = watchCells(db, 10);
    await started(cells);
    down.add(urls[0]);
    const late = watch(db.live('SELECT 1'));
    await started([late]);
    equal(late.error.code, 'unreachable');
    down.clear();
    await expectUpdates(db.with({ retry_ms: 60_000 }), cells);
  },

  async 'a call that waits for the leader does not hold up the queries on its connection'() {
    const PUBLIC = 'SELECT ? public';
    intercept = ({ statements }) => {
      const operation = statements.findIndex(({ sql }) => sql === PUBLIC);
      const body = { error: 'no_leader', message: 'no leader', retryable: true, operation };
      return operation < 0 ? undefined : Response.json(body, { status: 503, headers: { 'Kiss-Node': 'n1' } });
    };
    const db = connect(), pairs = times(20, id => [watch(db.live(CELL, [id])), watch(db.live(PUBLIC, [id]))]);
    await expectUpdates(db, pairs.map(([own]) => own));
    intercept = undefined;
    await started(loops);
    deepEqual(loops.filter(loop => loop.error), []);
  },

  async 'connections close with the page and with a signal, and a reconnect repeats the results'() {
    const session = new AbortController(), cells = watchCells(connect({ signal: session.signal }), 40);
    await started(cells);
    page.dispatchEvent(new Event('pagehide'));
    await eventually(() => open.size === 0);
    page.dispatchEvent(new Event('pageshow'));
    await eventually(() => cells.every(loop => loop.items.length === 2));
    session.abort(new Error('signed out'));
    await eventually(() => open.size === 0 && cells.every(loop => loop.error === session.signal.reason));
  },

  async 'random queries come and go'() {
    const random = seeded(Number(seed)), db = connect({}, urls), active = [];
    const history = [{ offset: 0, cells: times(8, () => 0) }];
    const join = () => {
      const ids = times(1 + random(3), () => random(8)), faulty = random(12) === 0, since = db.offset;
      const statements = [...ids.map(id => ({ sql: CELL, params: [id] })), ...(faulty ? [{ sql: 'SELEC' }] : [])];
      const loop = Object.assign(watch(db.liveAll(statements)), { ids, faulty, since });
      if (!faulty) active.push(loop);
    };
    for (let n = 1; n <= 100; n++) {
      times(active.length < 25 ? random(5) : 0, join);
      active.splice(random(active.length), random(3)).forEach(loop => loop.stop());
      if (random(10) === 0) [...open][random(open.size)]?.cut();
      const id = random(8), writer = db.with({ offset: 0 }), cells = [...history.at(-1).cells];
      await setCell(writer, id, cells[id] = n);
      history.push({ offset: writer.offset, cells });
      await db.with({ consistency: 'linearizable' }).query('SELECT 1');
    }
    const valuesOf = item => item?.results.map(({ rows }) => rows[0].n);
    const isCurrent = ({ ids, items }) => `${valuesOf(items.at(-1))}` === `${ids.map(id => history.at(-1).cells[id])}`;
    await eventually(() => active.every(loop => loop.error || isCurrent(loop)));
    await eventually(() => loops.every(loop => loop.error || !loop.faulty));
    for (const { ids, faulty, since, items, error } of loops) {
      deepEqual([error?.code, error?.operation], faulty ? ['sqlite_error', ids.length] : [undefined, undefined]);
      for (const [i, item] of items.entries()) {
        ok(item.offset >= (items[i - 1]?.offset ?? since));
        const { cells } = history.findLast(({ offset }) => offset <= item.offset);
        deepEqual(valuesOf(item), ids.map(id => cells[id]));
      }
    }
  },
};

const admin = connect();
await admin.script(`DROP TABLE IF EXISTS cells; CREATE TABLE cells (id INTEGER PRIMARY KEY, n);
  INSERT INTO cells SELECT value, 0 FROM generate_series(0, 106)`);
for (const [name, test] of Object.entries(tests)) {
  await run([name, async () => {
    await admin.exec('UPDATE cells SET n = 0');
    for (const url of urls) await connect({ offset: admin.offset }, url).query('SELECT 1');
    await test();
    await Promise.all(loops.map(loop => loop.stop()));
    await eventually(() => open.size === 0);
  }]);
  if (process.exitCode) break;
  [loops, sent.length, intercept] = [[], 0, undefined];
  down.clear();
}
process.exit();
