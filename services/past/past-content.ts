import type { FileInfo, RevisionInfo } from "../model/file-info.js";
import { storedHardLinkId } from "../model/hard-link.js";
import type { FilePath } from "../model/paths/path.js";
import { changeOf } from "../model/record.js";
import type { StoredRights } from "./stored-rights.js";

/**
 * A summary of the revision to restore. It omits the record and the content, because keeping those for every file of a
 * tree would take too much memory (I14).
 */
export type SourceRevision = Pick<RevisionInfo, "path" | "revision" | "timeMs" | "sizeBytes" | "mode" | "sha256"> & {
  readonly type: "file" | "directory" | "symlink";
  /** The target of a symbolic link, whose `sizeBytes` is 0. */
  readonly link?: Uint8Array | undefined;
  readonly mtimeNs?: bigint | undefined;
  /** The operation whose record holds the revision of a file. */
  readonly operation?: RevisionInfo["operation"];
  /**
   * Set if the source is a live file without a revision. It is a fingerprint by which a later read detects that the
   * file has changed; see `liveStampOf`.
   */
  readonly stamp?: string;
  /** The owner, ACLs and attributes of a directory, if they were recorded. */
  readonly rights?: StoredRights;
  /** For a file: `PathChange.parents` in base64. */
  readonly parents?: string | undefined;
  /** The time of `operation`, if that has only found this file and has ended it. `parents` are as it has left them. */
  readonly foundMs?: number;
  /** The file changed while it was captured (a fuzzy read). */
  readonly isUnsteady?: true | undefined;
  /** The same for all hard links of one file. */
  readonly hardLinkId?: string | undefined;
  /** For an import: the entry's offset in the received archive's spool file. */
  readonly at?: number;
  /** The entry of an archive has attributes that an import leaves out. */
  readonly isStripped?: true | undefined;
};

/** What a path held at a moment. Restores, undo and export all act on this answer. */
export type PastContent =
  /**
   * The path held a file, link or directory. `note` is a remark for the user. `isDoubtful` means that the capture of
   * that moment could not read the path, so `source` is an earlier revision and may be out of date.
   */
  | {
      readonly is: "content";
      readonly source: SourceRevision;
      readonly note?: string | undefined;
      readonly isDoubtful?: true;
      /** Set by a rescue: to restore `source` takes back a change that may be work. `note` says why. */
      readonly mayLoseWork?: true | undefined;
    }
  /** A live socket, pipe or device, which no revision or archive can hold. The user's message is `<path> <what>`. */
  | { readonly is: "special"; readonly what: string }
  | { readonly is: "nothing" }
  /**
   * The state cannot be determined. The user's message is `<path> <why>`. `error` is set when a failure is the cause,
   * such as a removed revision.
   */
  | { readonly is: "unknown"; readonly why: string; readonly error?: unknown };

export interface PastPath {
  readonly path: FilePath;
  readonly held: PastContent;
  /**
   * The entry that is at the path now; undefined if there is none. Also undefined if it was not looked up. It is not
   * needed when `isCaptured` is true, except by a restore that will overwrite this path.
   */
  readonly live: FileInfo | undefined;
  /**
   * The full revision behind `held`, if its record was read. Holding on to this field keeps that whole record in
   * memory.
   */
  readonly revision?: RevisionInfo | undefined;
  /**
   * Whether a capture of the whole tree has checked this path. If so, `held.is === "nothing"` is certain. Otherwise the
   * path may have been an implicitly created parent directory, which has no revision.
   */
  readonly isCaptured?: boolean;
  /**
   * The live entry seems to be closer to the requested time than `held` is: another program wrote it after the last
   * capture, but before that time. A restore in place then leaves it alone. Not set for other reads.
   */
  readonly isAhead?: boolean;
}

export const NOTHING: PastContent = { is: "nothing" };

/** The fields of `SourceRevision` that differ for a symbolic link; undefined for a file. */
export const asLink = (link: Uint8Array | undefined) => link && { type: "symlink" as const, link, sizeBytes: 0 };

/** The file or link of a revision; undefined when it left none. */
export function fileOf(info: RevisionInfo | undefined): SourceRevision | undefined {
  if (!info?.content) return undefined;
  const { path, revision, timeMs, sizeBytes, mode, sha256, mtimeNs, operation } = info;
  const parents = changeOf(info.record, path)?.parents;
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
    ...(parents && { parents: Buffer.from(parents).toString("base64") }),
    ...(info.kind === "EXTERNAL" && !info.isCaptured && { foundMs: info.record.timeMs }),
    ...asLink(info.content.link),
    ...(info.content.isUnsteady && { isUnsteady: true }),
    ...(info.content.hardLink !== undefined && { hardLinkId: storedHardLinkId(info.content, mtimeNs) }),
  };
}

/** The fields of `SourceRevision` that a live entry supplies. */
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

/**
 * What the path held from this revision until the next one. An undo can use this as the state that the next change
 * replaced: had another program changed the file in between, that would be a revision of its own.
 */
export function heldFrom(info: RevisionInfo): PastContent {
  const { path, revision, timeMs, kind } = info;
  const directory = { type: "directory" as const, path, revision, timeMs, sizeBytes: 0, mode: 0, sha256: undefined };
  const source = kind === "MAKE_DIRECTORY" ? directory : fileOf(info);
  return source ? { is: "content", source } : NOTHING;
}
