const ENTRY = /(?:^|[,\n])\s*(user|group|mask):([^:,\n]*):([r-][w-][x-])/g;

/**
 * The mode for a copy that lacks the access ACL `acl`, given as getfacl(1) and tar write it. Nobody gains a right: the
 * group bits were the ACL's mask, and a named user or group may have had fewer rights than all others.
 */
export function modeWithoutAcl(mode: number, acl: string): number {
  const entries = [...acl.matchAll(ENTRY)].map(([, tag, id, letters = ""]) => ({
    tag,
    id,
    bits: [...letters].reduce((bits, letter) => 2 * bits + Number(letter !== "-"), 0),
  }));
  const mask = entries.find(({ tag }) => tag === "mask")?.bits ?? 0o7;
  let group = mask;
  let others = 0o7;
  for (const { tag, id, bits } of entries) {
    if (id) others &= bits & mask;
    if (tag === (id ? "user" : "group")) group &= bits;
  }
  return mode & (0o700 | (group << 3) | others);
}

/** Limits the group bits to the bits for others. For a copy that gets another group, or loses an unreadable ACL. */
export const modeWithoutGroup = (mode: number): number => mode & ~((~mode & 0o7) << 3);
