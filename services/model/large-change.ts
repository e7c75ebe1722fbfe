/**
 * The request types of a *large transaction*, which changes whole trees atomically. An *intent* is the requested change
 * of one path.
 */
import type { Check, Intent, Precondition, Source } from "./operation-request.js";
import type { FilePath } from "./path.js";
import type { StageName } from "./receipt.js";

/** The limits on a large transaction's number of paths and on their total length. Both bound its memory (I14). */
export const TREE_PATHS_MAX = 250_000;
export const TREE_NAMES_MAX = 48 * 1024 * 1024;
/** A large transaction's receipt is stored in parts of up to this many changes, the size of an ordinary transaction. */
export const PART_CHANGES_MAX = 1_000;
/** If a transaction has at most this many changes, watchers and the audit trail get each path individually. */
export const NAMED_CHANGES_MAX = 8_000;

/** A range of the contents that came with the request. */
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
  /** A directory whose entries were all listed for this transaction. */
  readonly isListed?: boolean;
  /**
   * Do not back up what another program has left at the path, and record it as deleted by that program. Only
   * `restore --make-room` sets this: it is the one exception to the rule that replaced content is kept (I4).
   */
  readonly discards?: boolean | undefined;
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
  /** `more` is the length of any further text that is held for the path. Throws LIMIT_EXCEEDED. */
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
  /**
   * Applies to a path that was empty when the transaction checked it. If another program creates an entry there before
   * the changes are applied, that entry is kept, as if it had been written after the transaction.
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
  /** Called if a path of `wholes` is a directory. Throws unless the caller is authorized for the whole subtree. */
  onDirectory?(whole: SubtreeIntent): void;
  onProgress?(progress: LargeProgress): void;
}
