// Programs that must compile against kissvdb.d.ts. `tsc -p api/client/js/src` checks them, and nothing runs them.

import { KissVDB, LiveResults, Params, Result } from './kissvdb.js';

interface Gift { id: number, what: string }

export async function typedRows(db: KissVDB) {
  const { rows } = await db.exec<Gift>('');
  rows?.[0].what.trim();
  // @ts-expect-error A gift has no price.
  rows?.[0].price;
  await db.transaction(async tx => {
    // @ts-expect-error An id is a number.
    (await tx.exec<Gift>('')).rows?.[0].id.trim();
    (await tx.exec<Gift>('')).rows?.[0].what.trim();
  });
  for await (const { results } of db.liveAll<[Gift, { n: number }]>([{ sql: '' }, { sql: '' }])) {
    const [gifts, counts] = results;
    gifts.rows[0].what.repeat(counts.rows[0].n);
    // @ts-expect-error Each statement has its own type.
    counts.rows[0].what;
    // @ts-expect-error There are only two statements.
    results[2];
  }
}

export async function untypedRows(db: KissVDB, derived: Awaited<ReturnType<KissVDB['exec']>>) {
  const { rows: [row] = [] } = await db.exec('');
  row.any.thing = derived.rows?.[0].any.thing;
  for await (const { results: [first, ...others] } of db.liveAll([{ sql: '' }])) {
    first.rows[0].any.thing = others[5].rows[0].any.thing;
  }
}

export class UntypedOverrides extends KissVDB {
  exec(sql: string, params?: Params): Promise<Result> { return super.exec(sql, params); }
  liveAll(statements: { sql: string }[]): AsyncGenerator<LiveResults, void> { return super.liveAll(statements); }
}

export async function constantArguments() {
  const endpoints = ['http://a:9917', 'http://b:9917'] as const;
  const db = new KissVDB(endpoints);
  const names = ['a', 'b'] as const, statements = [{ sql: '', params: [1, 'a'] }] as const;
  await db.execAll(statements);
  await db.transaction(tx => tx.execAll(statements));
  await db.write([{ key: 'a', value: names }] as const);
  await db.commit([{ op: 'state.delete', key: 'a' }] as const);
  db.liveAll(statements);
  db.stream({ types: names, tables: names, since: 0 });
  db.view({ collection: 'a', sort: names, limit: 1 });

  const documents = db.documents('a');
  documents.find({}, { sort: names, fields: names });
  await documents.search({ text: 'a', sort: names, fields: names, facets: names });
  await documents.updateMatching({}, { unset: names, sort: names });
  await documents.ask({ text: 'a', fields: names });
  (await documents.setEmbedding({ model: 'a', fields: names, filter_fields: names })).fields.sort();

  const vectors = db.vectors('a'), points = [{ id: 'a', vector: [1, 2], meta: null }] as const;
  await vectors.upsert(points[0]);
  await vectors.upsertBatch(points);
  await vectors.deleteBatch(names);
  await vectors.searchBatch([{ vector: points[0].vector, k: 1 }, { vector: new Float32Array(2), k: 1 }] as const);
  // @ts-expect-error A vector consists of numbers.
  await vectors.search({ vector: names, k: 1 });
}

export async function files(db: KissVDB, photo: File, image: HTMLImageElement) {
  const { rows } = await db.upload<Gift>('add', photo, { name: photo.name });
  const blob = await db.download('get', { id: rows?.[0].id ?? 0 }, { keep_type: true });
  image.src = blob ? URL.createObjectURL(blob) : db.fileURL('placeholder');
  // @ts-expect-error A URL cannot carry null.
  await db.download('get', { id: null });
}
