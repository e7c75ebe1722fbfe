import type { FileInfo, RevisionInfo } from "../model/file-info.js";
import { storedHardLinkId } from "../model/hard-link.js";
import type { FilePath } from "../model/path.js";
import type { StoredRights } from "./stored-rights.js";

/** The revision to restore, without its record and content: those of all files would not fit into memory (I14). */
export type SourceRevision = Pick<RevisionInfo, "path" | "revision" | "timeMs" | "sizeBytes" | "mode" | "sha256"> & {
  readonly type: "file" | "directory" | "symlink";
  /** The target of a symbolic link, whose `sizeBytes` is 0. */
  readonly link?: Uint8Array | undefined;
  readonly mtimeNs?: bigint | undefined;
  /** The operation whose record holds the revision of a file. */
  readonly operation?: RevisionInfo["operation"];
  /** Set for a file that has no revision and is still at its path; see `liveStampOf`. */
  readonly stamp?: string;
  /** Those of a directory, where a record has them. */
  readonly rights?: StoredRights;
  /** As in `Content`. */
  readonly isUnsteady?: true | undefined;
  /** The same for all names of one file. */
  readonly hardLinkId?: string | undefined;
  /** The place in the archive of an import. */
  readonly at?: number;
  /** The entry of an archive has attributes that an import leaves out. */
  readonly isStripped?: true | undefined;
};

/** What a path held at a moment. Restores, undo and export all act on this answer. */
export type Held =
  /** This file, link or directory. `note` is a remark for the person who restores. `isDoubtful`: a snapshot left it out. */
  | {
      readonly is: "content";
      readonly source: SourceRevision;
      readonly note?: string | undefined;
      readonly isDoubtful?: true;
    }
  /** The entry that is still there, and that no revision or archive can hold. `what` follows its path in a sentence. */
  | { readonly is: "special"; readonly what: string }
  | { readonly is: "nothing" }
  /** `why` follows the path in a sentence. `error` is set when a failure is the cause, such as a removed revision. */
  | { readonly is: "unknown"; readonly why: string; readonly error?: unknown };

export interface PastPath {
  readonly path: FilePath;
  readonly held: Held;
  /** What is there now. Undefined also where a snapshot answers alone and nothing goes back in place. */
  readonly live: FileInfo | undefined;
  /** The revision that `held` names, if its record was read. It keeps its whole record in memory. */
  readonly revision?: RevisionInfo | undefined;
  /** Whether a complete capture has had the path. Then nothing means that not even a directory was there. */
  readonly isCaptured?: boolean;
  /** Another program seems to have made the live entry before the point, with no capture since. Only in place. */
  readonly isAhead?: boolean;
}

export const NOTHING: Held = { is: "nothing" };

/** What a source has in the place of a file's fields, if it is a symbolic link. */
export const asLink = (link: Uint8Array | undefined) => link && { type: "symlink" as const, link, sizeBytes: 0 };

/** The file or link of a revision; undefined when it left none. */
export function fileOf(info: RevisionInfo | undefined): SourceRevision | undefined {
  if (!info?.content) return undefined;
  const { path, revision, timeMs, sizeBytes, mode, sha256, mtimeNs, operation } = info;
  // The digest is copied: a view into the record's buffer would keep the whole record in memory.
  return {
    type: "file",
    path,
    revision,
    timeMs,
    sizeBytes,
    mode,
    mtimeNs,
    operation,
    sha256: sha256 && new Uint8Array(sha256),
    ...asLink(info.content.link),
    ...(info.content.isUnsteady && { isUnsteady: true }),
    ...(info.content.hardLink !== undefined && { hardLinkId: storedHardLinkId(info.content, mtimeNs) }),
  };
}

/** What a live entry has of a source. */
export const plainOf = ({
  path,
  revision,
  sizeBytes,
  mode,
  mtimeNs,
  sha256,
  link,
  hardLinkId,
  isUnsteady,
}: FileInfo) => ({
  type: "file" as const,
  path: path as FilePath,
  revision,
  sizeBytes,
  mode,
  mtimeNs,
  sha256: sha256 && new Uint8Array(sha256),
  ...asLink(link),
  ...(hardLinkId && { hardLinkId }),
  ...(isUnsteady && { isUnsteady }),
});

/** What the path held from this revision on. A change keeps what it finds as a revision, so this is also what the next one found. */
export function heldFrom(info: RevisionInfo): Held {
  const { path, revision, timeMs, kind } = info;
  const directory = { type: "directory" as const, path, revision, timeMs, sizeBytes: 0, mode: 0, sha256: undefined };
  const source = kind === "MAKE_DIRECTORY" ? directory : fileOf(info);
  return source ? { is: "content", source } : NOTHING;
}
