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
  return group.length === 1 || (group.every(({ kind, maxGroupSize }) => kind === group[0].kind && maxGroupSize >= group.length)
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

/** Reduces the number of groups to `limit`, or as far as possible. It changes the groups whose `cost` is lowest, and as
 *  few groups as it can.
 *  @type {(groups: Member[][], limit: number, cost: (group: Member[]) => number) => Member[][]} */
export function mergeGroups(groups, limit, cost) {
  let merged = [...groups].reverse();
  while (merged.length > limit) {
    const fewer = dissolveGroup(merged, cost);
    if (!fewer) break;
    merged = fewer;
  }
  return merged;
}

/** Distributes one group among the others, which it fills one by one. It returns undefined if they have room for none.
 *  @type {(groups: Member[][], cost: (group: Member[]) => number) => Member[][] | undefined} */
function dissolveGroup(groups, cost) {
  const rated = groups.map(group => ({ group, cost: cost(group) }));
  const sorted = (/** @type {1 | -1} */ byLength) => [...rated]
    .sort((a, b) => a.cost - b.cost || byLength * (a.group.length - b.group.length)).map(({ group }) => group);
  const hosts = sorted(-1);
  for (const group of sorted(1)) {
    const fewer = packMembers(group, hosts.filter(host => host !== group));
    if (fewer.length < groups.length) return fewer;
  }
  return undefined;
}

/** Returns the members that must end so that the others fit into `limit` groups. These are the newest members if the
 *  statements or their kinds are too many at any size, and then the members with the largest results.
 *  @type {(members: Member[], limit: number) => Member[]} */
export function surplusOf(members, limit) {
  /** @type {Member[]} */ let kept = [];
  for (const member of members) {
    const emptied = /** @type {Member[]} */ ([...kept, member].map(other => ({ ...other, size: 0 })));
    if (packMembers(emptied).length <= limit) kept.push(member);
  }
  for (let groups; (groups = packMembers(kept)).length > limit;) {
    // Only a kind with several groups can free a connection by becoming smaller.
    const kinds = groups.map(([{ kind }]) => kind);
    const crowded = kept.filter(({ kind }) => kinds.indexOf(kind) !== kinds.lastIndexOf(kind));
    const largest = crowded.sort((a, b) => a.size - b.size).pop();
    kept = kept.filter(member => member !== largest);
  }
  return members.filter(member => !kept.includes(member));
}
