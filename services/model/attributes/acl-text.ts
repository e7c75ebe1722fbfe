const ENTRY = /(?:^|[,\n])\s*(user|group|mask):([^:,\n]*):([r-][w-][x-])/g;

/**
 * Computes a safe mode for a copy of a file that loses its access ACL. `acl` is in the text form of getfacl(1).
 *
 * The original mode could grant too much, for two reasons. Its group bits are the ACL's mask, not the group's rights.
 * And the ACL may give a named user or group fewer rights than everybody else.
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

/**
 * Removes from the group every permission that "other" lacks. This is a safe mode for a copy that belongs to a
 * different group than the original. It is also used if the original has an ACL that cannot be read.
 */
export const modeWithoutGroup = (mode: number): number => mode & ~((~mode & 0o7) << 3);
