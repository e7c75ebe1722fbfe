import type { DirectoryRights } from "./attributes/acl.js";
import type { FileMetadata } from "./attributes/file-metadata.js";
import { type ModeOptions, REPLICA_UMASK } from "./attributes/umask.js";
import type { Content } from "./content.js";
import type { LeaseId, OperationId } from "./operation.js";
import type { FilePath } from "./paths/path.js";
import type { ChangeKind } from "./record.js";

/** Replaces `lengthBytes` bytes at `offset` by `data`. Offsets refer to the content before the first edit. */
export interface Edit {
  readonly offset: number;
  readonly lengthBytes: number;
  readonly data: Uint8Array;
}

/** The source of a copy, as it was read while the operation held the lease (lock) on the target. */
export type Copied = {
  /**
   * The stored content of the source. Undefined if another program wrote the file, so that the history lacks its bytes.
   * The bytes must then be fetched with `read`.
   */
  readonly content: Content | undefined;
  /** The number of the revision that has `content`, and the operation that made it. */
  readonly revision?: number;
  readonly operation?: OperationId;
  /**
   * The source's attributes. If `link` is set, the copy is a symlink. Undefined for an entry of an archive: the
   * target's attributes are then chosen as for an ordinary write.
   */
  readonly attributes: (FileMetadata & Pick<Content, "link">) | undefined;
  read(): AsyncIterable<Uint8Array>;
};

/** Where the new content of a path comes from. */
export type Source =
  /** In memory, up to `inlineBytesMax`. */
  | { readonly from: "bytes"; readonly bytes: Uint8Array; readonly sha256: Uint8Array }
  /** A symbolic link. */
  | {
      readonly from: "link";
      readonly target: Uint8Array;
      /** Fail with ALREADY_EXISTS instead of replacing a regular file. */
      readonly sparesFile?: boolean;
      /** Set if this link is created as the target of a move. It is the path that the link had before. */
      readonly origin?: FilePath;
      /** The attributes of the link at `origin`. */
      readonly attributes?: Pick<Content, "systemXattrs">;
    }
  /** Received into `uploads/` before the operation began. */
  | {
      readonly from: "upload";
      readonly uploadId: string;
      readonly sizeBytes: number;
      readonly sha256: Uint8Array;
      /** Of the bytes that were digested. Without it, the stage `verify` digests the file again. */
      readonly crc32c?: number;
    }
  /** The content of an earlier revision of `path`, for a rollback or a restore. */
  | {
      readonly from: "revision";
      readonly path: FilePath;
      readonly revision: number;
      readonly sizeBytes: number;
      /** The operation that made the revision. It lets a large transaction read the record without calling `find`. */
      readonly operation?: OperationId | undefined;
      find(): Promise<Content>;
    }
  /** The present content, for a change of attributes. */
  | { readonly from: "base" }
  /** The present content followed by `bytes`; a missing file counts as empty. */
  | {
      readonly from: "append";
      readonly bytes: Uint8Array;
      /**
       * Set if a group commit has merged several appends, which `bytes` holds in order. These are the lengths of all
       * but the last append. The last one is that of the group's leader.
       */
      readonly parts?: readonly number[];
    }
  /** The present content with `edits` applied. `sha256`, when given, is the digest that the result must have. */
  | { readonly from: "patch"; readonly edits: readonly Edit[]; readonly sha256: Uint8Array | undefined }
  /** The content of `path`, which the same operation removes: a move. */
  | { readonly from: "path"; readonly path: FilePath }
  /** The content of another file, which stays as it is. */
  | {
      readonly from: "copy";
      readonly path: FilePath;
      readonly revision: number;
      /** Throws when the source is missing or does not meet its precondition. Leaves no file open. */
      check(): Promise<void>;
      /**
       * Opens the source, under the lease of the target. The caller must consume the result, because only that closes
       * the file.
       */
      open(): Promise<Copied>;
      /** Returns the link's target, if the source is currently a symbolic link. */
      link?(): Promise<Uint8Array | undefined>;
    };

export interface Precondition {
  /** In quotation marks, as `StatFile` returned it; undefined for no check. */
  readonly etag: string | undefined;
  /** The revision that the path must have. 0 means that there must be no file, and undefined means no check. */
  readonly ifRevision: number | undefined;
}

export const isConditional = ({ etag, ifRevision }: Precondition): boolean =>
  etag !== undefined || ifRevision !== undefined;

/** The change that an operation makes to one path. */
export interface Intent {
  readonly path: FilePath;
  readonly kind: ChangeKind;
  /** Undefined for a delete and for directories: the path then holds no file. */
  readonly source: Source | undefined;
  /** Whether the client sent a SHA-256 with the bytes. An operator can require that for certain paths. */
  readonly hasDigest?: boolean;
  /** Permission bits; undefined keeps those of the source or of the present file. */
  readonly mode: number | undefined;
  /** `mode` is that of a source, and the caller has not named it. `ModeOptions` says the same for a whole operation. */
  readonly keepRights?: boolean | undefined;
  /** The sticky bit of a directory; undefined keeps that of an existing one or of the source. */
  readonly sticky?: boolean | undefined;
  /** The modification time; undefined means the present time, `"keep"` that of the source. */
  readonly mtimeNs?: bigint | "keep" | undefined;
  /** Extended attributes to set and to remove. */
  readonly xattrs?: {
    readonly set: Readonly<Record<string, Uint8Array>>;
    readonly remove: readonly string[];
  };
  /**
   * A new directory copies its owner, group and ACLs from the directory at this path. By default it inherits from its
   * parent, as with mkdir(2).
   */
  readonly like?: FilePath | undefined;
  /** The copy gives an entry a valid name, so it keeps the rights of that entry, as a move does. */
  readonly isAdopted?: boolean | undefined;
  /**
   * The source of a file or directory that moves here as part of a tree. `depth` is the number of levels below the
   * moved directory.
   */
  readonly movedFrom?: { readonly path: FilePath; readonly depth: number } | undefined;
  /** The rights that a new directory gets, in place of those of `like` or its parent. Only with `mode`. */
  readonly rights?: DirectoryRights | undefined;
  /**
   * The mtime to record for a directory. A moved one gets it when its entries are published, and a restored one
   * at the end of the restore.
   */
  readonly directoryTimeNs?: bigint | undefined;
  /** The owner of the file or directory, in place of the one that it would keep or inherit. */
  readonly owner?: Content["owner"] | undefined;
  /**
   * With MAKE_DIRECTORY: changes `mode` and `rights` of a directory that must exist. Omitted attributes stay unchanged.
   */
  readonly keepsDirectory?: boolean;
  /** The intent recreates a missing parent directory of a restored file. The request did not name it. */
  readonly isParent?: boolean;
  /**
   * A hint that the source is a symbolic link. An operation must know that before it begins to stage (see
   * `needsDirectory`). Without the hint, an operation on a single path restarts when it discovers the link.
   */
  readonly isLink?: boolean;
  /**
   * Set if the file has other hard links. `of` names an existing file to link to. The link is made only if bytes and
   * attributes match and the file system allows it. Otherwise a separate file is written.
   */
  readonly hardLink?: { readonly of?: FilePath | undefined } | undefined;
  /** The inode of the live file, if it had several names when a job planned this change. It may have lost them since. */
  readonly linkedInode?: bigint | undefined;
  /** Lets a WRITE replace a symbolic link by a file, which it otherwise refuses. */
  readonly replacesLink?: boolean;
  /** For an append that is the operation's only intent: writes into the live file instead of replacing it. */
  readonly inPlace?: true;
  /** For an append in place that has to make a new file: why, in words that follow "because". */
  readonly obstacle?: string | undefined;
  /** For an append that could not be made in place in this inode, or found no file (0). Any other file it tries anew. */
  readonly replacesOnly?: bigint | undefined;
  /** For an append in place: a revision that did not read back. If it is still the head, the live file is stored again. */
  readonly damagedRevision?: number | undefined;
  /** How many attempts at this change have ended because another program changed one of its files. */
  readonly disturbances?: number | undefined;
  /** The path must hold nothing, as with `ifRevision` 0. */
  readonly createOnly?: boolean;
  readonly precondition: Precondition;
}

/** A precondition on a path that the operation does not change. It must hold when the operation commits. */
export interface Check {
  readonly path: FilePath;
  readonly precondition: Precondition;
}

/** A lease that its holder keeps over several operations. */
export interface Lease {
  /** Aborted when the lease ends before its holder releases it. */
  readonly lost: AbortSignal;
  /** Throws LOCK_LOST when the lease may have ended. */
  assertHeld(): void;
  /** Set if clients hold locks inside the lease. `assertFree` throws LOCK_TIMEOUT for a path that they cover. */
  readonly passed?: { assertFree(path: FilePath): void } | undefined;
}

/**
 * The caller's rights, for checks that cannot be made from the request alone. Examples are where a symbolic link leads,
 * and which retention policies a move takes along.
 */
export interface LinkRights {
  mayAdminister(): boolean;
  mayReadAll(path: string): boolean;
  /** Throws PERMISSION_DENIED unless the caller may do `action` on `path` and on every possible path below it. */
  demandTree(action: "read" | "write" | "delete" | "restore", path: string): void;
}

/** One change of one or many paths, as it enters the pipeline. */
export interface Operation extends ModeOptions {
  readonly id: OperationId;
  /** Never empty. */
  readonly requestId: string;
  /** The identity of the caller; empty for an anonymous caller. */
  readonly identity: string;
  /** Whether the caller chose `requestId`. Only then can this call be a retry of a change that was already made. */
  readonly isRepeatable: boolean;
  /** Digest of the whole request. It shows when a request_id is reused for another request (REQUEST_ID_REUSED). */
  readonly requestSha256: Uint8Array;
  /** Sorted by path, each path once. */
  readonly intents: readonly Intent[];
  /** Sorted by path. No path occurs both here and in `intents`. */
  readonly checks: readonly Check[];
  readonly validateOnly: boolean;
  readonly lockWaitMs: number;
  /** -100 to 100. Among waiting operations, a higher priority goes first. */
  readonly priority: number;
  readonly labels: Readonly<Record<string, string>>;
  readonly traceId: string;
  /** The call's span, 16 hex digits; empty or missing when there is none. */
  readonly spanId?: string;
  /**
   * A lease that the caller already holds on these paths. The operation still takes its own lease, but need not wait
   * for this one.
   */
  readonly under?: LeaseId | undefined;
  /** A lease of the caller that covers all paths of the operation. The operation then takes none of its own. */
  readonly standing?: Lease | undefined;
  /** The operation changes no live file, so client locks do not keep it out. */
  readonly passesLocks?: boolean | undefined;
  /** A lock that the client has acquired through the API. It lets the operation change the paths that it covers. */
  readonly underLock?: LeaseId | undefined;
  /**
   * Further client locks that must still be held, or the operation fails. Unlike `underLock`, they do not let the
   * operation change the paths that they lock.
   */
  readonly fencingLocks?: readonly LeaseId[] | undefined;
  /** Like `fencingLocks`, but the operation fails only if one was lost, and does not count to their sessions. */
  readonly releasableLocks?: readonly LeaseId[] | undefined;
  /** A step of a job that its caller has left to run. It fails if one of `fencingLocks` was lost, but not if released. */
  readonly outlastsRelease?: boolean | undefined;
  /** Without these rights, the operation cannot create a symbolic link. */
  readonly linkRights?: LinkRights | undefined;
  /** A step of a restore, an undo or an import. */
  readonly isRestore?: boolean;
  /** A step of an import, which the audit trail distinguishes from those of a restore. */
  readonly isImport?: boolean;
  /** Excludes the operation from group commits. */
  readonly isAlone?: boolean;
  /** Aborted when the caller cancels the call or its deadline passes. */
  readonly signal: AbortSignal;
}

/** Permission bits of a new directory when the request gives none. */
export const DIRECTORY_MODE = 0o777 & ~REPLICA_UMASK;

/** Whether all new content is in memory, so that the operation is soon over. */
export const isShortLived = ({ intents }: Pick<Operation, "intents">): boolean =>
  intents.every(({ source }) => source === undefined || source.from === "bytes" || source.from === "link");

const makesLink = ({ source, isLink }: Intent): boolean => isLink === true || source?.from === "link";

/**
 * Whether the intent creates a symbolic or hard link. Such an operation needs its own staging directory, and cannot use
 * a single staged file.
 *
 * The reason is fencing (I3): another writer stops an operation by removing its staged file or directory. A link cannot
 * be written into an existing file, so creating it could bring a removed name back. Creating it inside a removed
 * directory fails, as it should.
 */
const stagesLink = (intent: Intent): boolean =>
  makesLink(intent) || intent.hardLink?.of !== undefined || intent.source?.from === "base";

/** The most locks in `Operation.fencingLocks`, and in `releasableLocks`. */
export const FENCING_LOCKS_MAX = 64;

/** After this many disturbances, a file counts as one that never rests. */
export const DISTURBANCES_MAX = 2;

/** Whether the change depends on what its path holds. */
export const hasCondition = (intent: Pick<Intent, "createOnly" | "precondition">): boolean =>
  intent.createOnly === true || isConditional(intent.precondition);

/** Whether the change commits whatever its path holds by then, and its publication keeps what the history lacks. */
export const isForced = (intent: Intent): boolean =>
  (intent.disturbances ?? 0) >= DISTURBANCES_MAX && !hasCondition(intent);

/** Whether the change commits by the rename of a staged directory, even if it is alone. */
export const needsDirectory = (intent: Intent): boolean => stagesLink(intent) || isForced(intent);

export const isCreateOnly = ({ createOnly, precondition }: Intent): boolean =>
  createOnly === true || precondition.ifRevision === 0;

const UNGUARDED: ReadonlySet<ChangeKind> = new Set(["DELETE", "REMOVE_DIRECTORY", "MOVE", "ROLLBACK", "RESTORE"]);

/**
 * Whether the change must fail if the parent directory's mode is read-only. Ordinary writes must. For deletes, moves
 * and restores, the service temporarily overrides the mode instead.
 */
export const isGuarded = (
  { kind, movedFrom, isParent }: Intent,
  { isRestore }: Pick<Operation, "isRestore">,
): boolean => !isRestore && !movedFrom && !isParent && !UNGUARDED.has(kind);
