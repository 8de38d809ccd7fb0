// Prints the results of a live query as JSON. The arguments are a URL and a statement.

import { KissVDB } from '../../../../api/client/js/kissvdb.js';

const [url, sql] = process.argv.slice(2);
for await (const live of new KissVDB(url, { consistency: 'local' }).live(sql)) console.log(JSON.stringify(live));
