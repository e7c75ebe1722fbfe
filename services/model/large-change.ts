import type { Check, Intent, Precondition, Source } from "./operation-request.js";
import type { FilePath } from "./path.js";
import type { StageName } from "./receipt.js";

/** The most paths of a large transaction, and the most characters of all their names. Both bound its memory (I14). */
export const TREE_PATHS_MAX = 250_000;
export const TREE_NAMES_MAX = 48 * 1024 * 1024;
/** The changes of one part of the receipt: as many as an ordinary transaction has. */
export const PART_CHANGES_MAX = 1_000;
/** Up to so many changes, watchers get each one, and the audit trail names each path. */
export const NAMED_CHANGES_MAX = 8_000;

/** A range of the contents that came with the request. */
export interface SentRange {
  readonly from: "sent";
  readonly offset: number;
  readonly sizeBytes: number;
  readonly sha256: Uint8Array;
}

/** What another path holds before the transaction. It cannot change meanwhile. */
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

/** A change of a file, or of a directory with all that is in it. Only under the lease is it known which. */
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
 * A socket, pipe or device that moves with its directory, or without `target` is deleted with it. It has no history.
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

/** Counts the paths of a transaction against its limits, and those of its replica. */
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
   * If another program creates an entry at an unused path before the publication, keep that entry, as if it had been
   * written after the transaction.
   */
  readonly sparesNew?: boolean;
  /** Leases only the paths of `intents`, and gives way to every other change in their trees. For a few intents. */
  readonly yields?: boolean;
  /** Given if the caller has counted these lists already. */
  readonly load?: Load;
  /** Reads a range of the contents that were sent. It may span several of them. */
  read?(range: Pick<SentRange, "offset" | "sizeBytes">): AsyncIterable<Uint8Array>;
  /** Throws unless the caller may do this to all that is in a directory. */
  onDirectory?(whole: SubtreeIntent): void;
  onProgress?(progress: LargeProgress): void;
}
