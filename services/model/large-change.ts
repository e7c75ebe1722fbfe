/**
 * The request types of a *large transaction*, which changes whole trees atomically. An *intent* is the requested change
 * of one path.
 */
import type { RevisionId } from "./delta.js";
import type { Check, Intent, Precondition, Source } from "./operation-request.js";
import type { FilePath } from "./paths/path.js";
import type { StageName } from "./receipt.js";

/** The limits on a large transaction's number of paths and on their total length. Both bound its memory (I14). */
export const TREE_PATHS_MAX = 250_000;
export const TREE_NAMES_MAX = 48 * 1024 * 1024;
/**
 * The stored result (receipt) of a large transaction lists all its changes, and is split into parts. This is the most
 * changes in one part. It equals the limit for an ordinary transaction.
 */
export const PART_CHANGES_MAX = 1_000;
/**
 * Up to this many changes, watch events and the audit trail name each changed path. For a larger transaction, they name
 * only the enclosing subtrees.
 */
export const NAMED_CHANGES_MAX = 8_000;

/** A request sends the contents of all its files as one byte stream. This is the range of one file in that stream. */
export interface SentRange {
  readonly from: "sent";
  readonly offset: number;
  readonly sizeBytes: number;
  readonly sha256: Uint8Array;
}

/** The content that another path has before the transaction. That path cannot change while the transaction runs. */
export interface PathSource {
  readonly from: "held";
  readonly path: FilePath;
  readonly precondition: Precondition;
}

/** The change of one path in a large transaction. A DELETE also removes a directory. */
export interface TreeIntent extends Omit<Intent, "source"> {
  readonly source:
    | Exclude<Source, { from: "bytes" | "upload" | "append" | "patch" }>
    | SentRange
    | PathSource
    | undefined;
  /** The change may replace an entry of another type. */
  readonly replacesType?: boolean | undefined;
  /** The path is the source of a move. The intent for the target carries out this removal, too. */
  readonly isMovedAway?: boolean;
  /**
   * For a removal: whether the path was a directory when its tree was walked. If true, its entries have intents of
   * their own, so the transaction does not list it again to check that it becomes empty.
   */
  readonly isListed?: boolean;
  /**
   * Normally, content that another program wrote is backed up before it is replaced (I4). This flag skips that backup,
   * and the history shows a deletion by the other program instead. Only `restore --make-room` sets it.
   */
  readonly discards?: boolean | undefined;
  /** A hint for that backup: a revision that probably has the same bytes. */
  readonly sameAs?: RevisionId | undefined;
  /** A hint for the new content: a path whose newest revision probably has most of its bytes. */
  readonly deltaBasePath?: FilePath | undefined;
  /** Overrides the operation's labels. */
  readonly labels?: Readonly<Record<string, string>> | undefined;
}

/**
 * Deletes, moves or copies a file or a whole directory. Which of the two the path is becomes known only once the
 * transaction holds its lease (the lock on the path).
 */
export type SubtreeIntent = { readonly path: FilePath; readonly precondition: Precondition } & (
  | { readonly action: "delete" }
  | {
      readonly action: "move" | "copy";
      readonly target: FilePath;
      readonly overwrite: boolean;
      readonly targetPrecondition: Precondition;
      /** Only for the copy of a file. */
      readonly mode?: number | undefined;
      readonly mtimeNs?: bigint | undefined;
    }
);

/**
 * A socket, pipe or device in a directory that is moved or deleted. It is moved to `target`, or deleted if there is no
 * `target`. Such files have no history.
 */
export interface SpecialFile {
  readonly path: FilePath;
  readonly target?: FilePath | undefined;
}

export interface LargeProgress {
  readonly stage: StageName;
  readonly doneCount: number;
  readonly pathCount: number;
}

/** Counts the paths of a transaction against the limits per transaction and per replica. */
export interface Load {
  /** Counts a path. `more` is the length of other text kept in memory with it. Throws LIMIT_EXCEEDED. */
  add(path: string, more?: number): void;
  remove(path: string): void;
  /** Sets a savepoint. Disposing of it releases everything that was added since. */
  mark(): Disposable;
}

/** What a large transaction is asked to do. */
export interface LargeChange {
  readonly intents: readonly TreeIntent[];
  readonly wholes?: readonly SubtreeIntent[];
  readonly checks?: readonly Check[];
  /** Special files other than those inside the subtrees of `wholes`. */
  readonly specials?: readonly SpecialFile[];
  /** The mtimes that existing directories are to keep, although the transaction adds entries to them. */
  readonly directoryTimesNs?: ReadonlyMap<FilePath, bigint>;
  /**
   * Protects files that other programs create while the transaction runs. If a path did not exist when the transaction
   * checked it, but exists when the changes are applied, it is not overwritten. The result is as if the other program
   * had written it just after the transaction.
   */
  readonly sparesNew?: boolean;
  /**
   * Locks only the paths of `intents`, not their whole trees. Any other change in those trees takes precedence over
   * this transaction. Meant for transactions with few intents.
   */
  readonly yields?: boolean;
  /** Set if the caller has already counted the paths above against the limits. */
  readonly load?: Load;
  /** Reads a range of the concatenated contents that came with the request. A range may span several files. */
  read?(range: Pick<SentRange, "offset" | "sizeBytes">): AsyncIterable<Uint8Array>;
  /**
   * Called when a path in `wholes` turns out to be a directory. It throws unless the client is authorized for
   * everything below that directory.
   */
  onDirectory?(whole: SubtreeIntent): void;
  onProgress?(progress: LargeProgress): void;
}
