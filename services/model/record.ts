import type { DirectoryRights } from "./attributes/acl.js";
import { xattrBytes } from "./attributes/xattrs.js";
import { apart, bytesInRecord, type Content } from "./content.js";
import type { OperationId } from "./operation.js";
import type { FilePath } from "./paths/path.js";

/** The kind of change that made a revision. */
export type ChangeKind =
  | "WRITE"
  | "DELETE"
  | "ROLLBACK"
  | "RESTORE"
  | "MOVE"
  | "COPY"
  | "APPEND"
  | "PATCH"
  | "ATTRIBUTES"
  | "MAKE_DIRECTORY"
  | "REMOVE_DIRECTORY";

/**
 * A change that another program made directly on disk after the path's last recorded revision (the base). It is kept as
 * a revision of its own.
 */
export type ExternalChange =
  | { readonly deleted: true }
  | {
      readonly deleted: false;
      readonly content: Content;
      /** When the file got this content, estimated from its ctime; 0 if unknown. */
      readonly timeMs: number;
      /** The file's modification time; undefined in records of versions that did not store it. */
      readonly mtimeNs: bigint | undefined;
    };

/** Details of a change that was found by a *capture*: a scan of the tree for other programs' changes. */
export interface Captured {
  /** An upper bound on when the other program made the change; 0 if unknown. */
  readonly sinceMs: number;
  /**
   * The entry's ctime. A later scan that finds the same ctime knows that the entry is unchanged. It is 0 if the ctime
   * was so recent that another write could have got the same timestamp.
   */
  readonly ctimeNs: bigint;
  /**
   * The bytes are unchanged, and only details such as the modification time or the hard links differ. The change gets a
   * revision, but the tree still counts as unchanged.
   */
  readonly isMinor?: true | undefined;
  /** The etag that the file had when it was captured, or ETAG_OF_STAT. Undefined means that of the operation. */
  readonly etag?: string | undefined;
}

/** Stands for the etag that consists of the inode, size and mtime which are stored beside it. */
export const ETAG_OF_STAT = "x";

/** The live file as an append in place found it. All changes of a group commit have the same values. */
export interface InPlace {
  /** The file's size, and so the position of the write. */
  readonly offset: number;
  /** The low 64 bits of its modification time. */
  readonly mtimeNs: bigint;
}

/** The change of one path by an operation. */
export interface PathChange {
  readonly path: FilePath;
  readonly kind: ChangeKind;
  /** The fencing token: the epoch of the path's ownership record (baton), which grows with each new owner. */
  readonly epoch: number;
  /** The operation whose revision this change replaced; NO_OPERATION when the path had no history. */
  readonly baseOperation: OperationId;
  /** 0 when the path had no history. */
  readonly baseRevision: number;
  readonly external: ExternalChange | undefined;
  /** baseRevision + 1, or + 2 with an external change in between. */
  readonly revision: number;
  /** What the path holds after the change; undefined when that is no file. */
  readonly content: Content | undefined;
  readonly createOnly: boolean;
  /** Set for an append that is published by a write into the live file, whose number is `inode`. */
  readonly inPlace?: InPlace | undefined;
  /**
   * The inode of the new file.
   *
   * The source of a move has no new file, so the field is normally 0 there. But if the file cannot be hard-linked, the
   * move first puts a temporary copy at the target (moved-files.ts). The source's change then has that copy's inode.
   */
  readonly inode: bigint;
  readonly mtimeNs: bigint;
  /** The revision whose content a rollback or a restore brought back; 0 for other changes. */
  readonly sourceRevision: number;
  /** The revision that holds the replaced content; 0 when there was no file. */
  readonly backupRevision: number;
  /** Permission bits of a new directory; 0 for other changes. */
  readonly directoryMode: number;
  /** Owner and ACLs of a new or removed directory; undefined when they were not recorded. */
  readonly directoryRights?: DirectoryRights | undefined;
  /** Set at the target of a move, and names the source. A stored record may lack this field and `movedTo`. */
  readonly movedFrom?: MoveEnd | undefined;
  /** At the source of a move: its target. */
  readonly movedTo?: MoveEnd | undefined;
  /**
   * Set when another program made the change, and a capture found it. The change is already on disk, so the service
   * never applies it to the tree.
   */
  readonly captured?: Captured | undefined;
  /**
   * `external`, or the captured change, stores a file that no other program is known to have changed: the history has
   * lost or lacks a part of the base.
   */
  readonly isStoredAgain?: true | undefined;
  /** The previous mode and rights, if a MAKE_DIRECTORY has changed an existing directory in place. */
  readonly directoryBefore?: { readonly mode: number; readonly rights: DirectoryRights } | undefined;
  /**
   * The rights of the directories above the path, in their stored form (stored-parents.ts). Few readers need them, so
   * they are decoded only on demand.
   */
  readonly parents?: Uint8Array | undefined;
  /**
   * Marks a placeholder for lost records: the revisions after `baseRevision`, up to `revision`, are unknown. Such a
   * change exists only in memory.
   */
  readonly isLost?: true;
}

/**
 * The journal's record of an operation. It has all that crash recovery needs to find out whether the operation
 * committed, and to apply the changes to the tree.
 */
export interface OperationRecord {
  readonly operation: OperationId;
  readonly requestId: string;
  /** The identity of the caller; empty for an anonymous caller. */
  readonly identity: string;
  readonly requestSha256: Uint8Array;
  readonly timeMs: number;
  /** Sorted by path. */
  readonly changes: readonly PathChange[];
  readonly labels: Readonly<Record<string, string>>;
  readonly traceId: string;
  /**
   * Set if the operation is a large transaction. Its list of changes (its *receipt*) is split over several records.
   * `changes` then has only this record's part of the list, without contents.
   */
  readonly large?: ReceiptPart | undefined;
  /**
   * Set in all records of a group commit, which merges queued changes of one file. The leader is the group's last
   * operation. Renaming its new file into place commits the whole group.
   */
  readonly leader?: OperationId | undefined;
}

/** Orders changes of one path, oldest first. The changes of a group commit share an epoch, so revisions break ties. */
export const byEpoch = (left: InEpoch, right: InEpoch): number =>
  left.epoch - right.epoch || (left.baseRevision ?? 0) - (right.baseRevision ?? 0);
type InEpoch = { readonly epoch: number; readonly baseRevision?: number };

/**
 * Orders records with one change each, oldest first. The changes of a group commit share a time, so revisions break
 * ties.
 */
export const byTime = (left: OperationRecord, right: OperationRecord): number =>
  left.timeMs - right.timeMs || (left.changes[0]?.revision ?? 0) - (right.changes[0]?.revision ?? 0);

/** The part of a change that says what its path holds afterwards. */
export type Left = Pick<
  PathChange,
  "kind" | "captured" | "content" | "directoryMode" | "directoryRights" | "directoryBefore"
>;

/** Copies a record without the bytes of its contents, for the index and for keeping many records in memory (I14). */
export const withoutBytes = (record: OperationRecord): OperationRecord => mapContents(record, bare);

/**
 * Copies a record's bytes out of larger shared buffers. A cached record would otherwise keep those buffers alive, and
 * use more memory than the cache accounts for (I14).
 */
export const withOwnBytes = (record: OperationRecord): OperationRecord => mapContents(record, apart);

/** The estimated heap overhead of a decoded record, and of each of its changes. */
const OBJECTS_BYTES = 768;

/** About how much memory a record takes. */
export function memoryOf({ changes }: OperationRecord): number {
  let sizeBytes = OBJECTS_BYTES * (1 + changes.length);
  for (const { content, external, parents } of changes) {
    sizeBytes += parents?.length ?? 0;
    if (content) sizeBytes += bytesInRecord(content) + xattrBytes(content.systemXattrs);
    if (external?.deleted === false) sizeBytes += bytesInRecord(external.content);
  }
  return sizeBytes;
}

const mapContents = (record: OperationRecord, map: (content: Content) => Content): OperationRecord => ({
  ...record,
  changes: record.changes.map((change) => ({
    ...change,
    content: change.content && map(change.content),
    external:
      change.external?.deleted === false
        ? { ...change.external, content: map(change.external.content) }
        : change.external,
  })),
});

export const bare = (content: Content): Content => ({ ...content, body: { object: "" } });

/**
 * The content of `revision`, which may be the revision that `change` made or that of `change.external`. Undefined for
 * any other revision.
 */
export function contentAt(change: PathChange, revision: number): Content | undefined {
  if (revision === change.revision) return change.content;
  return revision === change.revision - 1 && change.external?.deleted === false ? change.external.content : undefined;
}

/** Whether the path holds nothing after this change. */
export const leavesNothing = ({ content, kind }: Pick<Left, "kind" | "content">): boolean =>
  content === undefined && kind !== "MAKE_DIRECTORY";

/** The change that `record` makes to `path`; undefined when it does not touch it. */
export const changeOf = (record: OperationRecord, path: FilePath): PathChange | undefined =>
  record.changes.find((change) => change.path === path);

/** Copies a record with only the change of `path`. */
export const onlyPath = (record: OperationRecord, path: FilePath): OperationRecord => ({
  ...record,
  changes: record.changes.filter((change) => change.path === path),
});

/** Says which part of a large transaction's receipt a record is. Only part 0 has the request id and the totals. */
export interface ReceiptPart {
  readonly part: number;
  readonly changeCount: number;
  /** The sizes of the new contents, added up. */
  readonly sizeBytes: number;
  /** The subtrees that contain all paths of the transaction. */
  readonly trees: readonly string[];
}

/** The other end of a move, as a change at one end records it. */
export interface MoveEnd {
  readonly path: FilePath;
  /**
   * If `path` is the source: its last revision before the move, or 0 for a directory without history. If `path` is the
   * target: the revision that the move made.
   */
  readonly revision: number;
  /** How many levels the path lies below the directory that the caller moved; 0 if the caller named the path itself. */
  readonly depth: number;
}
