import { FileType } from "../gen/safefile/v1/common_pb.js";
import type { LeftOutEntry } from "../gen/safefile/v1/file_ops_service_pb.js";
import { shownName } from "../paths/shown-name.js";
import { spelled } from "../paths/spelling.js";

/** An entry that a listing or a transfer leaves out, with the reason. */
export interface LeftOut {
  /** The path for people. A name with bytes that are not text, or with invisible characters, is escaped. */
  readonly path: string;
  /** "file", "directory" or "symlink"; "other" for sockets, pipes and devices. */
  readonly type: string;
  readonly reason: string;
}

/** Converts an entry that the service reported. The resulting path is relative to `from`. */
export function leftOutOf({ directory, name, type, reason }: LeftOutEntry, from = ""): LeftOut {
  const above = from === "" || directory.length < from.length ? directory : directory.slice(from.length + 1);
  const path = above === "" ? name : Buffer.concat([Buffer.from(`${above}/`), name]);
  return { path: shownName(path), type: typeOf(type), reason };
}

/** The entry's path relative to the tree `from`, in the form that exclude patterns are matched against. */
export function relativeOfLeftOut({ directory, name }: LeftOutEntry, from: string): string {
  const above = from === "" ? directory : directory.slice(from.length + 1);
  return `${above}${above && "/"}${spelled(name)}`;
}

export const typeOf = (type: FileType): string =>
  type === FileType.UNSPECIFIED ? "other" : (FileType[type]?.toLowerCase() ?? String(type));
