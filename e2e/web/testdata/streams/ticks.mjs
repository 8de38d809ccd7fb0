// Prints the values of the key "tick" as one client reads them, and as another client follows them.
// The argument is the URL of a node.

import { setTimeout as sleep } from 'node:timers/promises';
import { KissVDB } from '../../../../api/client/js/kissvdb.js';

async function read(db) {
  for (;; await sleep(100)) {
    console.log('reader', await db.get('tick').then(item => item.value, String));
  }
}

async function follow(db) {
  for await (const event of db.stream({ since: 0, key_prefix: 'tick' })) console.log('stream', event.data.value);
}

await Promise.all([read(new KissVDB(process.argv[2])), follow(new KissVDB(process.argv[2]))]);
