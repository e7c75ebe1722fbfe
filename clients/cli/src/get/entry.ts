import type { Download, FileInfo } from "@safefile/client";

const MODE_DEFAULT = 0o644;

/** An entry of a tree of the volume, from an export or a listing. */
export interface Entry {
  readonly path: string;
  readonly type: "file" | "directory" | "symlink" | "other";
  readonly mode: number;
  readonly sizeBytes: number;
  readonly mtimeNs: bigint | undefined;
  /** The target of a symbolic link. */
  readonly link?: Uint8Array | undefined;
  readonly unsteady?: boolean | undefined;
}

/** An entry with its local path. */
export type Placed<Of extends Entry = Entry> = Of & { readonly into: string };

export const mtimeNsOf = ({ updateTime: time }: Pick<FileInfo, "updateTime">): bigint | undefined =>
  time && time.seconds * 1_000_000_000n + BigInt(time.nanos);

export function attributesOf({ file, revision }: Download): Pick<Entry, "mode" | "mtimeNs"> {
  const read = file ?? revision;
  return { mode: read?.mode ?? MODE_DEFAULT, mtimeNs: read && mtimeNsOf(read) };
}
