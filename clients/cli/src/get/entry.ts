import type { Download, FileInfo } from "@safefile/client";

const MODE_DEFAULT = 0o644;

/** An entry of a tree of the volume, from an export or a listing. */
export interface Entry {
  readonly path: string;
  readonly type: "file" | "directory" | "symlink" | "other";
  /**
   * The mode for the local copy. It can be narrower than the mode on the volume: the copy gets no ACL, and nobody may
   * gain a permission that the ACL denied.
   */
  readonly mode: number;
  /** Whether it is a directory with the sticky bit. */
  readonly isSticky?: boolean;
  /** Whether the entry has ACLs, extended attributes or other special bits. The local copy does not get these. */
  readonly isStripped?: boolean;
  readonly ownership?: Pick<FileInfo, "uid" | "gid" | "selinuxType"> | undefined;
  readonly sizeBytes: number;
  readonly mtimeNs: bigint | undefined;
  /** The target of a symbolic link. */
  readonly link?: Uint8Array | undefined;
  readonly unsteady?: boolean | undefined;
}

/** An entry with its local path. */
export type WithLocalPath<Of extends Entry = Entry> = Of & { readonly into: string };

export const mtimeNsOf = ({ updateTime: time }: Pick<FileInfo, "updateTime">): bigint | undefined =>
  time && time.seconds * 1_000_000_000n + BigInt(time.nanos);

export type Rights = Pick<Entry, "mode" | "isSticky" | "isStripped" | "ownership">;
type Described = Pick<FileInfo, "mode" | "plainMode" | "uid" | "gid" | "selinuxType"> &
  Partial<Pick<FileInfo, "sticky">>;

export const rightsOf = ({ mode, sticky = false, plainMode, uid, gid, selinuxType }: Described): Rights => ({
  mode: plainMode ?? mode,
  isSticky: sticky,
  isStripped: plainMode !== undefined,
  ownership: { uid, gid, selinuxType },
});

export function attributesOf({ file, revision, revisionOwnership }: Download): Rights & Pick<Entry, "mtimeNs"> {
  const read = file ?? revision;
  return { ...rightsOf({ mode: MODE_DEFAULT, ...read, ...revisionOwnership }), mtimeNs: read && mtimeNsOf(read) };
}
