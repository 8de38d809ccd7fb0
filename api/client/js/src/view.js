// Live views, which apply the stream to a snapshot.

import { OPTIONS, checkOptions } from './check.js';
import { beforeExit } from './subscription.js';

/** @template T @typedef {import('./check.js').Input<T>} Input */
/** @typedef {import('./client.js').KissVDB} KissVDB */
/** @typedef {import('./stream.js').Event} Event */
/** @typedef {import('./stream.js').Selection} Selection */

/** @typedef {{sort?: string[], limit?: number}} Order selects the first documents of a collection in an order */

/**
 * @typedef {object} View the state of the selected items at one offset
 * @property {number} offset
 * @property {Map<string, any>} keys the keys and documents with their `value` and `revision`, indexed by key; they are
 *   in order if `sort` or `limit` is set
 * @property {Map<string, any>} vectors the vectors with their `vector` and `meta`, indexed by `collection/id`
 * @property {Event} change the latest change; of type `caught_up` after a reload
 * @property {Event[]} changes all changes since the previous iteration; empty after a reload
 */

/** Implements `KissVDB.view` with `db.stream`, which a subclass may override.
 *  @type {(db: KissVDB, selection: Input<Selection & Order>) => AsyncGenerator<View, void>} */
export function streamViews(db, selection) {
  /** @type {AsyncGenerator<Event, void> | undefined} */ let events;
  const views = viewsOf(selection, options => {
    events = db.stream(options);
    return events;
  });
  const endEvents = async () => events?.return();
  return beforeExit(views, () => endEvents().catch(() => {}));
}

/** Opens a stream of the selected items, and yields their state after each change.
 *  @type {(selection: Input<Selection & Order>, open: KissVDB['stream']) => AsyncGenerator<View, void>} */
async function* viewsOf(selection, open) {
  /** @type {View | undefined} */ let view;
  /** @type {Event[]} The events of a transaction or group that is not yet complete. */
  let pending = [];
  let loading = false;
  const ordered = selection.sort !== undefined || selection.limit !== undefined;
  const options = { ...checkOptions(selection, OPTIONS.view), snapshot: true, progress: true };
  for await (const event of open(options)) {
    const position = event.type === 'caught_up' || event.type === 'progress';
    if (event.type === 'snapshot' || !view) {
      view = { offset: event.offset, keys: new Map(), vectors: new Map(), change: event, changes: [] };
      [loading, pending] = [true, []];
    } else if (loading) {
      apply(view, event);
      loading = !position;
      if (position) yield Object.assign(view, { change: event });
    } else if (ordered) {
      if (!position) pending.push(event);
      else if (pending.length) yield commitGroup(view, pending.splice(0), event.offset);
    } else {
      if (!position) {
        // First finish an earlier transaction, whose last event may have been filtered out.
        yield* commit(view, pending, event.offset - 1);
        pending.push(event);
      }
      yield* commit(view, pending, event.offset);
    }
  }
}

/** Applies the pending events and yields the view, if their transaction has ended at or before `offset`.
 *  @type {(view: View, pending: Event[], offset: number) => Generator<View, void>} */
function* commit(view, pending, offset) {
  const change = pending.at(-1), end = change?.tx?.[1] ?? change?.offset ?? Infinity;
  if (offset < end) return;
  const changes = pending.splice(0);
  changes.forEach(event => apply(view, event));
  yield Object.assign(view, { offset: end, change, changes });
}

/** Applies a group of changes to a sorted view. The updates arrive in ascending order of their final positions.
 *  @type {(view: View, changes: Event[], offset: number) => View} */
function commitGroup(view, changes, offset) {
  changes.forEach(({ data }) => view.keys.delete(data.key));
  const ordered = [...view.keys.values()];
  for (const { type, data } of changes) if (type === 'state_updated') ordered.splice(data.position, 0, data);
  view.keys.clear();
  ordered.forEach(data => view.keys.set(data.key, data));
  return Object.assign(view, { offset, change: changes.at(-1), changes });
}

/** Applies a change to a view.
 *  @type {(view: View, event: Event) => void} */
function apply({ keys, vectors }, { type, data }) {
  const id = `${data.collection}/${data.id}`;
  if (type === 'state_updated') keys.set(data.key, data);
  else if (type === 'state_deleted') keys.delete(data.key);
  else if (type === 'vector_deleted') vectors.delete(id);
  else if (['vector_added', 'vector_upserted', 'vector_updated'].includes(type)) vectors.set(id, data);
  else if (type === 'vector_collection_deleted') {
    for (const id of vectors.keys()) if (id.startsWith(`${data.collection}/`)) vectors.delete(id);
  }
}
