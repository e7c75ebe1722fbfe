/** The modes of files and directories for which the caller has chosen none. */

/**
 * The umask with which the process was started. Others may never write, and the owner keeps all rights, because the
 * replica needs them.
 */
export const REPLICA_UMASK = (process.umask() & 0o077) | 0o002;

/** What a request says about modes. `MutationOptions` defines both fields. */
export interface ModeOptions {
  readonly umask?: number | undefined;
  readonly keepRights?: boolean | undefined;
}

/** What decides a mode, besides the file and its directory. At most one of `chosen` and `copied` is set. */
export interface ModeRequest {
  /** The mode to set as it is. */
  readonly chosen?: number | undefined;
  /** The mode of a source that is copied. */
  readonly copied?: number | undefined;
  /** The caller's umask. */
  readonly umask?: number | undefined;
  /** The bits that the last entry at the path takes away, if neither mode is set. */
  readonly closed?: number | undefined;
}

export const modeRequestOf = (mode: number | undefined, { umask, keepRights }: ModeOptions): ModeRequest =>
  keepRights ? { copied: mode, umask } : { chosen: mode, umask };

/** All bits of the group and of others, as far as `umask` denies them reading. */
export const shutOutBy = (umask: number): number => (umask & 0o040 ? 0o070 : 0) | (umask & 0o004 ? 0o007 : 0);

/** The mode of an existing file that gets the content of a source with the mode `copied`. */
export const keptMode = (mode: number, copied = 0): number =>
  copied & 0o100 && !(mode & 0o111) ? mode | ((mode & 0o444) >> 2) : mode;

/** The mode of a copy that replaces a file. The group and others get only what both files gave them. */
export const modeOver = (source: number, replaced: number): number => source & (0o700 | keptMode(replaced, source));
