/**
 * Who can read an entry. A reader must pass each directory above the entry, and then the entry itself. The service does
 * not know the groups of users, so a comparison holds for any membership.
 */
import { isDeepStrictEqual } from "node:util";
import { grantsOf, NO_ACL } from "./acl.js";

export const READ = 0o4;
export const ENTER = 0o1;
/** Memberships are enumerated. With more groups than this, a comparison assumes a new reader. */
const GROUPS_MAX = 10;
/** A user whom no permission names. */
const ANYBODY = -1;

/** The permissions of one entry. */
export interface Access {
  readonly mode: number;
  readonly owner: { readonly uid: number; readonly gid: number };
  readonly acl?: Uint8Array | undefined;
}

/** Whom one entry admits, by uid and gid. Plans store it as JSON. */
interface Admission {
  readonly users: Readonly<Record<number, boolean>>;
  readonly groups: Readonly<Record<number, boolean>>;
  readonly others: boolean;
}

/** The users whom each of these admits. */
export type Audience = readonly Admission[];
export const EVERYBODY: Audience = [];

/** The users who have one of `bits`. The owner is always among them, since an owner can change the mode. */
export function audienceOf({ mode, owner, acl = NO_ACL }: Access, bits = ENTER): Audience {
  const grants = grantsOf(mode, acl, owner.gid);
  const has = (granted: number): boolean => (granted & bits) !== 0;
  if ([...grants.users.values(), ...grants.groups.values(), grants.others].every(has)) return [];
  const byId = (all: Map<number, number>) => Object.fromEntries([...all].map(([id, granted]) => [id, has(granted)]));
  return [
    { users: { ...byId(grants.users), [owner.uid]: true }, groups: byId(grants.groups), others: has(grants.others) },
  ];
}

/** The kernel's order (acl(5)): the user's own entry decides, or else those of its groups, or else that of others. */
function admits({ users, groups, others }: Admission, uid: number, gids: readonly number[]): boolean {
  const own = gids.flatMap((gid) => groups[gid] ?? []);
  return users[uid] ?? (own.length > 0 ? own.includes(true) : others);
}

/** Whether `audience` may have a user who is in none of `known`, and not among `exempt`. */
export function admitsNew(audience: Audience, known: readonly Audience[], exempt: readonly number[] = []): boolean {
  const isPart = (one: Admission): boolean => audience.some((other) => isDeepStrictEqual(one, other));
  if (known.some((each) => each.every(isPart))) return false;
  const all = [...audience, ...known.flat()];
  const idsOf = (field: "users" | "groups") => [
    ...new Set(all.flatMap((each) => Object.keys(each[field]).map(Number))),
  ];
  const uids = [ANYBODY, ...idsOf("users").filter((uid) => !exempt.includes(uid))];
  const groups = idsOf("groups");
  if (groups.length > GROUPS_MAX) return true;
  for (let membership = 0; membership < 2 ** groups.length; membership++) {
    const gids = groups.filter((_, at) => membership & (1 << at));
    const isIn = (some: Audience, uid: number): boolean => some.every((each) => admits(each, uid, gids));
    if (uids.some((uid) => isIn(audience, uid) && !known.some((each) => isIn(each, uid)))) return true;
  }
  return false;
}

/**
 * The mode with which an entry gets no reader outside `known`, if `above` can reach it: its own, or that without the
 * rights of others, or also without those of the group. No mode keeps out its owner, nor the users in `exempt`.
 */
export function narrowedMode(
  entry: Access & { readonly isDirectory: boolean },
  above: Audience,
  known: readonly Audience[],
  exempt: readonly number[],
): number {
  const bits = entry.isDirectory ? READ | ENTER : READ;
  const isSafe = (mode: number): boolean =>
    !admitsNew([...above, ...audienceOf({ ...entry, mode }, bits)], known, [...exempt, entry.owner.uid]);
  return [entry.mode, entry.mode & ~0o007].find(isSafe) ?? entry.mode & ~0o077;
}
