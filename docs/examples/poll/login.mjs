// Serves the poll and signs its tokens: RUSTKISS_API_KEY=... node login.mjs
//
// This stands in for a real login. It accepts any name, whereas an application would check a password or a session. It
// never sees a vote: the page talks to the cluster, which runs only the statements of the token.
import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';

const key = process.env.RUSTKISS_API_KEY || process.env.KISSVDB_API_KEY || '';
const port = process.env.PORT ?? 8080;
if (key.length < 32) throw new Error('set RUSTKISS_API_KEY to the key of the cluster, which needs 32 bytes to sign tokens');

const statements = {
  totals: 'SELECT id, label, count(choice) votes FROM choices LEFT JOIN votes ON choice = id GROUP BY id ORDER BY id',
  mine: 'SELECT choice FROM votes WHERE voter = :_me',
  vote: 'INSERT INTO votes (voter, choice) VALUES (:_me, :choice)',
};

/** Returns a JWT with which a user votes and reads the totals, but cannot list the votes of other people.
 *  @type {(user: string) => string} */
function sign(user) {
  const claims = {
    sub: user,
    exp: Math.floor(Date.now() / 1000) + 12 * 3600,
    sql: { params: { _me: user }, statements },
    rate: { requests: 20, bytes: 100_000, streams: 10 },
  };
  const parts = [{ alg: 'HS256', typ: 'JWT' }, claims];
  const text = parts.map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${text}.${createHmac('sha256', key).update(text).digest('base64url')}`;
}

const page = readFileSync(new URL('index.html', import.meta.url));
const server = createServer(({ url = '' }, response) => {
  const user = new URLSearchParams(url.split('?')[1]).get('user')?.trim();
  if (user) response.writeHead(303, { Location: `/#${sign(user)}` }).end();
  else response.writeHead(200, { 'Content-Type': 'text/html; charset=utf-8' }).end(page);
}).listen(Number(port), '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port}`));
