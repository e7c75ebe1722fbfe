import type { Hash } from "node:crypto";
import type { Content } from "../../model/content.js";
import type { Intent } from "../../model/operation-request.js";
import type { ExternalChange, OperationRecord } from "../../model/record.js";
import type { Head } from "../../storage/protocol/heads.js";
import type { LiveName, Stat } from "../../volume/volume.js";
import type { LastEntry } from "./last-entry.js";

/**
 * The state of one path just before an operation changes it, read while the operation owns the path. The history's
 * store has this state, so it can be restored (I4).
 */
export interface PathBase {
  readonly intent: Intent;
  /**
   * The path with its open parent directory. Set only for an operation on one path, and only if the parent directory
   * exists.
   */
  readonly live: LiveName | undefined;
  /** The path's newest committed change; undefined for a path without history. */
  readonly head: Head | undefined;
  /** What another program did to the path after `head`. */
  readonly external: ExternalChange | undefined;
  /** Whether `external` is saved only because the history has lost or lacks a part of `head`. */
  readonly isStoredAgain?: boolean | undefined;
  /** What the live file holds; undefined when there is none. */
  readonly content: Content | undefined;
  /**
   * The revision number of this state. If there is no file, the number of the deletion; 0 for a path without history.
   */
  readonly revision: number;
  /** The live file or link as it was before it was compared or stored; undefined when there is none. */
  readonly stat?: Stat | undefined;
  /** Whether `external` was stored within a clock tick of its write. */
  readonly isYoung?: boolean;
  /** Modification time of the live file; 0 when there is none. */
  readonly mtimeNs: bigint;
  /** Its inode; 0 when there is none. */
  readonly inode: bigint;
  /** Whether its ctime, which no program can choose, shows that the volume keeps times in whole seconds. */
  readonly hasWholeSeconds?: boolean;
  /** Set if `external` is a delta, which the store cannot read yet: the state of SHA-256 at the end of `content`. */
  readonly hash?: Hash | undefined;
  /** What was last at a path that holds nothing, if that has a say in the new file. */
  readonly last?: LastEntry | undefined;
}

/** Result of `backup`: what is about to be replaced can be restored bit for bit (I4). */
export interface Base {
  readonly paths: readonly PathBase[];
  /**
   * Earlier changes of these paths that the Redis index lacks, oldest first. They must be indexed before this
   * operation.
   */
  readonly notIndexed: readonly OperationRecord[];
}
