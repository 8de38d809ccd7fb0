// Prints events as JSON. The arguments are URL, "stream" or "snapshot", an offset and a cluster.

import { KissVDB } from '../../../../api/client/js/kissvdb.js';

const [url, mode, since, cluster] = process.argv.slice(2);
const start = mode === 'snapshot' ? { snapshot: true } : { since: Number(since) };
for await (const event of new KissVDB(url).stream({ ...start, ...(cluster && { cluster }) })) {
  console.log(JSON.stringify(event));
}
