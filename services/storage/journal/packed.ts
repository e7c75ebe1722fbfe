/**
 * The read interface to packs: immutable files into which compaction moves committed journal records. The manifest
 * lists the current packs, and its generation number grows with each update. A path's head is its newest revision.
 */
import type { IncarnationId, OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import type { Checkpoint } from "./record.js";

/**
 * A range of consecutive revisions of a path that retention has removed. Retention removes a revision only after all
 * earlier ones are packed, so a reader need not search the journals for revisions before a gap (H11).
 */
export interface Gap {
  readonly first: number;
  readonly last: number;
  /** The time of revision `first`. */
  readonly fromMs: number;
}

/** A range of consecutive packed revisions of a path, with the bounds of their timestamps. */
export interface RevisionPeriod {
  readonly first: number;
  readonly last: number;
  readonly earliestMs: number;
  readonly latestMs: number;
}

export const gapAt = (gaps: readonly Gap[], revision: number): Gap | undefined =>
  gaps.find(({ first, last }) => first <= revision && revision <= last);

/** The receipt of a committed operation (its record without file contents), with its former sequence in the journal. */
export interface PackedReceipt {
  readonly type: "packed";
  readonly sequence: number;
  readonly record: OperationRecord;
}

/** The newest packed change of a path. */
export interface PackedHead {
  readonly operation: OperationId;
  readonly revision: number;
}

/** The entry of a path in the head tables, which map each path to its newest packed revision. */
export interface HeadEntry extends PackedHead {
  readonly path: FilePath;
  /**
   * What the path holds; "nothing" if it was deleted. "forgotten" is a tombstone for a path whose whole history was
   * dropped, at `timeMs`. It hides the path's entries in older head tables, and is never returned to a reader.
   */
  readonly type: "file" | "directory" | "nothing" | "link" | "forgotten";
  readonly sizeBytes: number;
  /** Empty where the path has no content. */
  readonly sha256: Uint8Array;
  readonly inode: bigint;
  readonly mtimeNs: bigint;
  /** The file's ctime, or 0 if unknown. It is usually unknown for a file that the service itself has written. */
  readonly ctimeNs: bigint;
  readonly timeMs: number;
  /**
   * A change makes two revisions if another program had modified the file: first a backup of that modification, then
   * the change itself. This is the time of the first revision. With only one revision it equals `timeMs`.
   */
  readonly firstTimeMs: number;
  /** The earliest time at which retention could remove a revision of this path. */
  readonly dueMs: number;
  /**
   * The entry was recorded without system xattrs. So the file may have xattrs
   * that the history lacks, even if its ctime still equals `ctimeNs`.
   */
  readonly mayLackXattrs?: true | undefined;
  /** The file was recorded as one of several hard links to an inode (`Content.hardLink`). */
  readonly isLinked?: true | undefined;
  /** The content comes from a fuzzy read: the file changed while it was read. */
  readonly isUnsteady?: true | undefined;
  /** This change made the fuzzy read itself, as opposed to reusing the content of an earlier revision. */
  readonly wasChanging?: true | undefined;
  /** As `Captured.etag`. */
  readonly etag?: string | undefined;
}

/** Identifies the change of one path by one operation. `revision` is optional, and speeds up the lookup in packs. */
export interface ChangeKey {
  readonly operation: OperationId;
  readonly path: FilePath;
  readonly revision?: number;
}

/**
 * The records that compaction has moved from journals into packs. The manifest, which lists the packs, is cached, and
 * `refresh` reloads it. Calls throw HistoryDamagedError.
 */
export interface Packed {
  /**
   * Whether the last refresh found that a snapshot is about to choose its consistent cut, the position in each journal
   * up to which it includes changes. The moment of the cut is announced in the manifest. So while this is true, every
   * journal append must call `refresh` first, to learn whether its record comes after the cut.
   */
  readonly isCutPending: boolean;
  /** The generation of the manifest at the last refresh. */
  readonly generation: number;
  /** Reloads the manifest and returns its generation, which grows when packs or journal marks change. */
  refresh(): Promise<number>;
  /**
   * The journal's mark: the position up to which it was packed, as of the last refresh. The result has the form of a
   * checkpoint, so that it can be passed as the start of a journal scan.
   */
  markOf(incarnation: IncarnationId): Checkpoint | undefined;
  /** The incarnations that had a mark at the last refresh. */
  incarnations(): IncarnationId[];
  /** False if `operation` was certainly not packed at the last refresh. */
  mayHave(operation: OperationId): boolean;
  /**
   * Finds the packed record of `operation`. With `path`, the result holds only the change of that path, and `revision`
   * speeds up the lookup. Without `path`, the result is the receipt. Once its request id has expired, a receipt keeps
   * only the time, the paths and the revision numbers.
   */
  find(operation: OperationId, path?: FilePath, revision?: number): Promise<OperationRecord | undefined>;
  /** As `find` for a batch. For an undefined item, `find` has the record or the error. */
  findAll(wanted: readonly ChangeKey[]): Promise<(OperationRecord | undefined)[]>;
  /** All parts of the receipt of `operation`, in any order. Only a large transaction has more than one. */
  partsOf(operation: OperationId): AsyncIterable<OperationRecord>;
  /**
   * Yields the main receipt (part 0) of each large transaction that may have committed after manifest `generation`.
   * Skips transactions whose request id has expired.
   */
  largeSince(generation: number): AsyncIterable<OperationRecord>;
  /** The packed record that created `revision` of `path`, without its changes of other paths. */
  at(path: FilePath, revision: number): Promise<OperationRecord | undefined>;
  /** The newest packed revision of `path` as of the last refresh; undefined if it has none. */
  headOf(path: FilePath): Promise<HeadEntry | undefined>;
  /** As `headOf` for a batch. Throws if one of the paths cannot be looked up. */
  headsOf(paths: readonly FilePath[]): Promise<(HeadEntry | undefined)[]>;
  /**
   * The newest revision number that `path` had in manifest `generation`; 0 for none. That revision may since have been
   * removed or lost. The cached manifest must be at least as new as `generation`. `onDoubt` is called if damage
   * leaves the number only an upper bound.
   */
  revisionAt(path: FilePath, generation: number, onDoubt?: () => void): Promise<number>;
  /**
   * The heads of `tree` ("" for all) and of the paths below it, in the byte order of UTF-8, starting after the path
   * `after`. Each is at least as new as the last refresh before the call. Deleted paths are among them.
   */
  headsIn(tree: string, after?: string): AsyncIterable<HeadEntry>;
  /**
   * Searches the undamaged parts of the packs for revisions of `path` below `revision`. `record` is the newest such
   * revision that can be read. `covered` is the highest such revision number that the packs' indexes list, even if its
   * record is damaged.
   */
  below(path: FilePath, revision: number): Promise<{ record: OperationRecord | undefined; covered: number }>;
  /**
   * The revision ranges that retention has removed, oldest first. "known" uses the cached manifest without a refresh.
   */
  gapsOf(path: FilePath, freshness?: "known"): Promise<readonly Gap[]>;
  /**
   * The time bounds of the path's revision ranges, newest first, as of the last refresh. A pack stores these bounds
   * only for paths of which it holds many revisions.
   */
  periodsOf(path: FilePath): Promise<RevisionPeriod[]>;
  /**
   * The receipts of the packed records that followed `sequence` in the journal of `incarnation`, in any order. Skips
   * damaged parts of packs.
   */
  since(incarnation: IncarnationId, sequence: number): AsyncIterable<PackedReceipt>;
  /** Yields one record per retained change. Starts with the packs that hold the newest changes. */
  newest(): AsyncIterable<OperationRecord>;
  /** Yields a record for each request id (idempotency key) used since `timeMs`. The records have empty `changes`. */
  requests(timeMs: number): AsyncIterable<OperationRecord>;
}

async function* nothing(): AsyncGenerator<never> {}

/** An empty implementation, for callers that read only journals. */
export const NOTHING_PACKED: Packed = {
  isCutPending: false,
  generation: 0,
  refresh: async () => 0,
  markOf: () => undefined,
  incarnations: () => [],
  mayHave: () => false,
  find: async () => undefined,
  findAll: async (wanted) => wanted.map(() => undefined),
  partsOf: nothing,
  largeSince: nothing,
  at: async () => undefined,
  headOf: async () => undefined,
  headsOf: async (paths) => paths.map(() => undefined),
  revisionAt: async () => 0,
  headsIn: nothing,
  below: async () => ({ record: undefined, covered: 0 }),
  gapsOf: async () => [],
  periodsOf: async () => [],
  since: nothing,
  newest: nothing,
  requests: nothing,
};

/** The manifest, or a pack that it names, is missing or does not read back as it was written (I9). */
export class HistoryDamagedError extends Error {
  override readonly name = "HistoryDamagedError";
}

/** The value of `HeadEntry.dueMs` if retention can remove no revision of the path until the path changes again. */
export const NEVER_MS = Number.MAX_SAFE_INTEGER;

export function ignoreDamagedPack(error: unknown): undefined {
  if (!(error instanceof HistoryDamagedError)) throw error;
}
