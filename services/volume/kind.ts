/** `network` means that other hosts may mount the same tree, so each host's caches can be stale. */
export type VolumeKind = "local" | "network";

/**
 * File systems that only one host can mount, with their numbers in statfs(2): from the kernel's linux/magic.h, and for
 * ZFS, bcachefs, JFS, UBIFS and ntfs3 from their own sources. Every other type counts as a network volume: that is the
 * safe default. A local volume is assumed to have a single host, so replicas on two hosts would take each other for
 * dead.
 */
const LOCAL_TYPES: ReadonlyMap<number, string> = new Map([
  [0xef53, "ext4"], // ext2 and ext3 have the same
  [0x58465342, "xfs"],
  [0x9123683e, "btrfs"],
  [0x2fc12fc1, "zfs"],
  [0xf2f52010, "f2fs"],
  [0xca451a4e, "bcachefs"],
  [0x3153464a, "jfs"],
  [0x52654973, "reiserfs"],
  [0x3434, "nilfs2"],
  [0x24051905, "ubifs"],
  [0x7366746e, "ntfs3"],
  [0xf15f, "ecryptfs"],
  // overlayfs is common in containers. It counts as local because its writable layer cannot be a network file system.
  [0x794c7630, "overlayfs"],
  [0x01021994, "tmpfs"],
  [0x858458f6, "ramfs"],
]);

export interface DetectedKind {
  readonly kind: VolumeKind;
  /** The reason, for the log. */
  readonly why: string;
}

/** Classifies a volume by the setting and by its file system's number in statfs(2). */
export function judge(setting: "auto" | VolumeKind, type: number): DetectedKind {
  if (setting !== "auto") return { kind: setting, why: `volumeKind is set to ${setting}` };
  const name = LOCAL_TYPES.get(type);
  if (name !== undefined) return { kind: "local", why: `only one host can mount its file system, ${name}` };
  const number = `0x${type.toString(16)}`;
  return {
    kind: "network",
    why: `its file system, type ${number} in statfs, is not known to be local; for a disk of this host set volumeKind to local`,
  };
}
