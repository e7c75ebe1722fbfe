import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { NO_ACL } from "../../services/model/attributes/acl.js";
import { admitsMore, type DirectoryAccess } from "../../services/model/attributes/directory-access.js";
import { type AclEntry, aclOf } from "../support/rights.js";
import { FIRST_SEED } from "../support/seed.js";

const IDS = [1, 2, 3];
const id = fc.constantFrom(...IDS);
const bits = fc.constantFrom(0, 1, 5, 7);
const named = fc.uniqueArray(fc.tuple(id, bits), { selector: ([each]) => each, maxLength: 2 });
const shapes = fc.record({ uid: id, gid: id, group: bits, mask: bits, others: bits, users: named, groups: named });
type Shape = typeof shapes extends fc.Arbitrary<infer Value> ? Value : never;

const isPlain = ({ users, groups }: Shape) => users.length + groups.length === 0;

function accessOf(shape: Shape): DirectoryAccess {
  const { uid, gid, group, mask, others, users, groups } = shape;
  const acl = aclOf([
    ["owner", 7],
    ...users.map(([each, granted]): AclEntry => ["user", granted, each]),
    ["group", group],
    ...groups.map(([each, granted]): AclEntry => ["namedGroup", granted, each]),
    ["mask", mask],
    ["others", others],
  ]);
  const rest = { owner: { uid, gid }, setgid: false, defaultAcl: NO_ACL, systemXattrs: undefined };
  const mode = 0o700 | ((isPlain(shape) ? group : mask) << 3) | others;
  return { mode, rights: { ...rest, acl: isPlain(shape) ? NO_ACL : acl } };
}

/** The access check algorithm of acl(5). Linux skips the named entries if the mask is empty. */
function allows(shape: Shape, uid: number, gids: readonly number[], wanted: number): boolean {
  if (uid === shape.uid) return true;
  if (shape.mask === 0 && !isPlain(shape)) return !gids.includes(shape.gid) && (shape.others & wanted) !== 0;
  const own = shape.users.filter(([each]) => each === uid);
  const groups = [[shape.gid, shape.group] as const, ...shape.groups].filter(([each]) => gids.includes(each));
  const matching = own.length > 0 ? own : groups;
  if (matching.length === 0) return (shape.others & wanted) !== 0;
  return matching.some(([, granted]) => (granted & (isPlain(shape) ? 7 : shape.mask) & wanted) !== 0);
}

const MEMBERSHIPS = IDS.reduce<number[][]>((all, gid) => all.flatMap((gids) => [gids, [...gids, gid]]), [[]]);

const anybodyGains = (live: Shape, wanted: Shape): boolean =>
  [...IDS, 9].some((uid) =>
    MEMBERSHIPS.some((gids) => [1, 4].some((bit) => allows(wanted, uid, gids, bit) && !allows(live, uid, gids, bit))),
  );

test("rights admit more users exactly if some user, with some groups, can then list or enter", () => {
  const pairs = fc.tuple(shapes, shapes, fc.subarray(["uid", "gid", "group", "mask", "others", "users", "groups"]));
  fc.assert(
    fc.property(pairs, ([live, other, differing]) => {
      const wanted = { ...live, ...Object.fromEntries(differing.map((key) => [key, other[key as keyof Shape]])) };
      assert.equal(admitsMore(accessOf(live), accessOf(wanted)), anybodyGains(live, wanted));
    }),
    { seed: FIRST_SEED, numRuns: 3_000 },
  );
});
