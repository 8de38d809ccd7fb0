// Which live queries share a connection. A group is the members of one connection. Members and groups are listed from
// the oldest to the newest. These functions do not change their arguments.

import { MAX_LIVE_STATEMENTS } from './member.js';

/** @typedef {import('./member.js').Member} Member */

/** The bytes that the results of one connection may have together. */
const MAX_LIVE_BYTES = 2 ** 20;

/** Returns whether one connection can serve a group.
 *  @type {(group: Member[]) => boolean} */
export function fitsConnection(group) {
  const total = (/** @type {'count' | 'size'} */ name) => group.reduce((sum, member) => sum + member[name], 0);
  return group.length === 1 || (group.every(({ kind, company }) => kind === group[0].kind && company >= group.length)
    && total('count') <= MAX_LIVE_STATEMENTS && total('size') <= MAX_LIVE_BYTES);
}

/** Adds each member, from the largest to the smallest, to the first group that has room for it, or to a further group.
 *  @type {(members: Member[], groups?: Member[][]) => Member[][]} */
export function packMembers(members, groups = []) {
  const packed = [...groups];
  for (const member of [...members].sort((a, b) => b.size - a.size || b.count - a.count)) {
    const i = packed.findIndex(group => fitsConnection([...group, member]));
    if (i < 0) packed.push([member]);
    else packed[i] = [...packed[i], member];
  }
  return packed;
}

/** Reduces the number of groups to `limit`, or as far as possible. It leaves as many groups as it can unchanged,
 *  especially those that are `open`, and those whose member is alone.
 *  @type {(groups: Member[][], limit: number, open: (group: Member[]) => boolean) => Member[][]} */
export function mergeGroups(groups, limit, open) {
  let merged = [...groups].reverse();
  while (merged.length > limit) {
    const fewer = dissolveGroup(merged, open);
    if (!fewer) break;
    merged = fewer;
  }
  return merged;
}

/** Distributes the smallest group for which the other groups have room. It returns undefined if there is none.
 *  @type {(groups: Member[][], open: (group: Member[]) => boolean) => Member[][] | undefined} */
function dissolveGroup(groups, open) {
  const fullestFirst = [...groups].sort((a, b) => b.length - a.length);
  const hosts = [...fullestFirst.filter(group => !open(group)), ...fullestFirst.filter(open)];
  for (const group of [...hosts].sort((a, b) => a.length - b.length)) {
    const fewer = packMembers(group, hosts.filter(host => host !== group));
    if (fewer.length < groups.length) return fewer;
  }
  return undefined;
}

/** Returns the members that must end so that the others fit into `limit` groups, or into one group for each kind. These
 *  are the members with the largest results, or the newest members if the statements are too many at any size.
 *  @type {(members: Member[], limit: number) => Member[]} */
export function surplusOf(members, limit) {
  const kept = new Set(members);
  for (let groups; (groups = packMembers([...kept])).length > limit;) {
    const kinds = groups.map(([{ kind }]) => kind);
    const crowded = [...kept].filter(({ kind }) => kinds.indexOf(kind) !== kinds.lastIndexOf(kind));
    if (!crowded.length) break;
    const emptied = /** @type {Member[]} */ ([...kept].map(member => ({ ...member, size: 0 })));
    if (packMembers(emptied).length <= Math.max(limit, new Set(kinds).size)) crowded.sort((a, b) => a.size - b.size);
    kept.delete(crowded[crowded.length - 1]);
  }
  return members.filter(member => !kept.has(member));
}
