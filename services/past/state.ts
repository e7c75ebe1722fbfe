import { CLOSED_MODE } from "../model/attributes/directory-access.js";
import { shownAttributesOf, shownRightsOf } from "../model/attributes/file-metadata.js";
import type { FileInfo, RevisionInfo } from "../model/file-info.js";
import { storedHardLinkId } from "../model/hard-link.js";
import { typeOfContent } from "../model/link.js";
import type { FilePath } from "../model/paths/path.js";
import { DIRECTORY_INFO } from "../read/query/files.js";
import { etagOfRevision } from "../storage/protocol/heads.js";
import { isDenied } from "../volume/denied.js";
import type { Volume } from "../volume/volume.js";
import type { SourceRevision } from "./past-content.js";
import { isUnknown, type PastPath } from "./past-tree.js";
import { rightsOf, storedRights } from "./stored-rights.js";

/** A file, link or directory that a path held. */
export interface PastEntry {
  readonly path: string;
  readonly file: FileInfo;
  /** Since when the path held it, as far as is known. */
  readonly timeMs: number;
  /** Whether `file.mtimeNs` is known. */
  readonly isDated: boolean;
  /** Undefined for a directory, and for the live entry. */
  readonly revision?: RevisionInfo | undefined;
  /** The attributes of a directory; undefined if its existence is only inferred from its entries. */
  readonly directory?: SourceRevision | undefined;
  /** For a live file without a revision: a fingerprint that detects later changes. See `liveStampOf`. */
  readonly stamp?: string | undefined;
  /** A warning for the user that this state may be wrong. */
  readonly note?: string | undefined;
}

/** The history cannot tell what the path held. The user's message is `<path> <why>`. */
export interface Unknown {
  readonly path: string;
  readonly why: string;
  readonly error?: unknown;
}

/** What a path held at a point. Undefined stands for nothing. */
export type PastState = PastEntry | Unknown;

export const isEntry = (state: PastState | undefined): state is PastEntry => state !== undefined && "file" in state;

export const DENIED = "may not be read by the service";

export function directoryState(path: FilePath | "", directory: SourceRevision | undefined): PastState {
  const { mode = CLOSED_MODE, mtimeNs, rights, timeMs = 0 } = directory ?? {};
  const known = rightsOf(rights);
  const owner = known?.owner;
  const file = { ...DIRECTORY_INFO, path, mode, mtimeNs: mtimeNs ?? 0n, owner };
  return { path, file: { ...file, ...shownRightsOf(mode, known) }, timeMs, isDated: mtimeNs !== undefined, directory };
}

/** The root has no revisions, so it has its present rights at every point. */
export async function rootState(volume: Pick<Volume, "accessOf">): Promise<PastState> {
  const found = await volume.accessOf("");
  const plain = {
    type: "directory",
    path: "" as FilePath,
    revision: 0,
    timeMs: 0,
    sizeBytes: 0,
    sha256: undefined,
  } as const;
  return directoryState("", found && { ...plain, mode: found.mode, rights: storedRights(found.rights)! });
}

/**
 * Converts an answer of `PastTree`. Rethrows errors that are not specific to the path, such as a failure of the volume.
 */
export function pastStateOf({ path, held, live, revision }: PastPath): PastState | undefined {
  if (held.is === "nothing") return undefined;
  if (held.is === "unknown") {
    const { why, error } = held;
    if (error && !isUnknown(error) && !isDenied(error)) throw error;
    return isDenied(error) ? { path, why: DENIED } : { path, why, error };
  }
  if (held.is === "special") return { path, file: live as FileInfo, timeMs: 0, isDated: true };
  const { source, note } = held;
  const { timeMs, stamp } = source;
  if (source.type === "directory") return directoryState(path, source);
  if (source.revision === 0 || !revision) return { path, file: live as FileInfo, timeMs, isDated: true, stamp };
  return { path, file: fileOf(revision), timeMs, isDated: revision.mtimeNs !== undefined, revision, note };
}

/** Describes a revision with content as the live entry that it once was. */
function fileOf(info: RevisionInfo): FileInfo {
  const { path, revision, operation, sizeBytes, mode, mtimeNs, sha256, content } = info;
  return {
    path,
    type: typeOfContent(content ?? {}),
    sizeBytes,
    mode,
    mtimeNs: mtimeNs ?? 0n,
    owner: content?.owner,
    etag: etagOfRevision(info),
    revision,
    operation,
    sha256,
    externallyChanged: false,
    link: content?.link,
    ...shownAttributesOf(content),
    isUnsteady: content?.isUnsteady,
    hardLinkId: content && storedHardLinkId(content, mtimeNs),
  };
}
