// Serves the board and signs its tokens: RUSTKISS_API_KEY=... node login.mjs
//
// This stands in for a real login. It accepts any name and team, whereas an application would check a password or a
// session. It never sees a task: the page talks to the cluster, which enforces the rules of the token.
import { createHmac } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';

const key = process.env.RUSTKISS_API_KEY || process.env.KISSVDB_API_KEY || '';
const port = process.env.PORT ?? 8080;
if (key.length < 32) throw new Error('set RUSTKISS_API_KEY to the key of the cluster, which needs 32 bytes to sign tokens');

/** Returns a JWT with which a user reads the tasks of a team, and changes only their own.
 *  @type {(user: string, team: string) => string} */
function sign(user, team) {
  const claims = {
    sub: user,
    team, // Only the page reads this claim.
    exp: Math.floor(Date.now() / 1000) + 12 * 3600,
    rules: [
      { resource: 'doc/tasks', allow: ['read'], where: { team } },
      { resource: 'doc/tasks', allow: ['create', 'update', 'delete'], where: { team, owner: user } },
    ],
    rate: { requests: 50, bytes: 100_000, streams: 20 },
  };
  const text = [{ alg: 'HS256', typ: 'JWT' }, claims].map(part => Buffer.from(JSON.stringify(part)).toString('base64url')).join('.');
  return `${text}.${createHmac('sha256', key).update(text).digest('base64url')}`;
}

const page = readFileSync(new URL('index.html', import.meta.url));
const server = createServer(({ url = '' }, response) => {
  const query = new URLSearchParams(url.split('?')[1]), [user, team] = ['user', 'team'].map(name => query.get(name)?.trim());
  if (user && team) response.writeHead(303, { Location: `/#${sign(user, team)}` }).end();
  else response.writeHead(200, { 'Content-Type': 'text/html; charset=utf-8' }).end(page);
}).listen(Number(port), '127.0.0.1', () => console.log(`http://127.0.0.1:${server.address().port}`));
