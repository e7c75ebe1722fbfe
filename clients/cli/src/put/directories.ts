import { FileType, SafefileError, type TreeStep } from "@safefile/client";
import type { LocalDirectory, LocalFile } from "@safefile/client/internal/sync/local-tree";
import { eachParallel } from "@safefile/client/internal/sync/pool";
import type { CommandContext } from "../command-context.js";
import { newModeOf } from "../local-rights.js";
import { modeText } from "../shown.js";
import type { PutOptions } from "./file.js";

/** A directory of this mode protects nothing, so it is left to the service, which makes the missing parents of a file. */
const USUAL_MODE = 0o755;
/** The owner always gets these permissions, or the replica could not write into the directory. */
const OWNER = 0o700;
const PARALLEL = 16;

/** Whether files may be written into a directory of the volume. */
interface State {
  /**
   * The mode bits that a file in this directory must not have: 0o070 for the group, 0o007 for others. They are set if
   * an enclosing directory keeps those users out locally, but not on the volume. For example, a 0644 file in a local
   * 0700 directory is private, but would be readable by all in a 0755 directory of the volume.
   */
  readonly exposed: number;
  /**
   * The message for a file that is not written, either because its mode has an `exposed` bit or because the directory
   * could not be created (`isMissing`).
   */
  readonly reason: string;
  readonly isMissing?: boolean;
}

const SHIELDED: State = { exposed: 0, reason: "" };

/**
 * Creates the directories for `put -r` with their local modes, before any file is written. Otherwise the service would
 * create them by its umask, and expose files that only their directory's mode protects. If a directory already exists
 * with a wider mode, `obstacleTo` rejects the files that it would expose.
 */
export class PutDirectories {
  /** If `way` is "plan": the transaction steps that create the missing directories, by path. */
  readonly steps = new Map<string, TreeStep>();
  readonly #states = new Map<string, State>();

  constructor(
    private readonly context: CommandContext,
    private readonly options: PutOptions,
    private readonly pathOf: (relative: string) => string,
    /** "plan" creates nothing, and collects `steps` for a transaction instead. */
    private readonly way: "make" | "plan" = "make",
  ) {}

  async make(
    directories: readonly LocalDirectory[],
    onFailed: (path: string, error: unknown) => Promise<void>,
  ): Promise<void> {
    const levels: LocalDirectory[][] = [];
    for (const directory of directories) {
      const depth = directory.relative === "" ? 0 : directory.relative.split("/").length;
      levels[depth] ??= [];
      levels[depth].push(directory);
    }
    for (const level of levels)
      await eachParallel(level, PARALLEL, async (directory) => {
        this.context.signal.throwIfAborted();
        const path = this.pathOf(directory.relative);
        const state = await this.#stateOf(directory, path).catch(async (error: unknown) => {
          await onFailed(path, error);
          return { exposed: 0, reason: `${path} could not be made`, isMissing: true };
        });
        this.#states.set(directory.relative, state);
      });
  }

  /** Why a file must not be written. Undefined when it may. */
  obstacleTo({ relative, mode }: Pick<LocalFile, "relative" | "mode">): string | undefined {
    const { exposed, reason, isMissing } = this.#above(relative);
    return isMissing || ((this.options.mode ?? mode) & exposed) !== 0 ? reason : undefined;
  }

  #above(relative: string): State {
    return this.#states.get(relative.slice(0, Math.max(0, relative.lastIndexOf("/")))) ?? SHIELDED;
  }

  async #stateOf({ relative, mode: localMode, isEmpty }: LocalDirectory, path: string): Promise<State> {
    const above = this.#above(relative);
    const mode = localMode | OWNER;
    if (path === "" || above.isMissing || (mode === USUAL_MODE && !isEmpty)) return above;
    const there = await this.#modeAt(path, mode, isEmpty);
    // Do not compare modes for the top directory. If it exists, the user has chosen it as the destination, so its mode
    // is accepted as it is, as with `cp -r`.
    if (relative === "") return above;
    const opened = shutOutBy(mode) & ~shutOutBy(there);
    const modes = `${path} has mode ${modeText(there)} on the volume, and ${modeText(localMode)} here`;
    const reason = opened === 0 ? above.reason : `others could reach it: ${modes}; change one of them or the file's`;
    return { exposed: (above.exposed & ~shutOutBy(there)) | opened, reason };
  }

  /** Makes the directory unless it is there, and returns its mode. */
  async #modeAt(path: string, mode: number, isEmpty: boolean): Promise<number> {
    const { client, signal } = this.context;
    const { label: labels, lockId } = this.options;
    // Check by a stat whether the directory exists, because a stat needs neither a lock nor write permission. If the
    // parent is still to be created (it is in `steps`), the directory cannot exist, so skip the stat.
    const isInNew = this.steps.has(path.slice(0, path.lastIndexOf("/") + 1).slice(0, -1));
    const found = isInNew
      ? undefined
      : await client.stat(path, { signal }).catch((error: unknown) => {
          if (!(error instanceof SafefileError) || error.status === "UNAVAILABLE") throw error;
        });
    if (found?.type === FileType.DIRECTORY) return found.mode;
    if (this.way === "plan") {
      this.steps.set(path, { action: "directory", path, mode: newModeOf(mode) });
      return mode;
    }
    try {
      const { file } = await client.makeDirectory(path, {
        mode,
        keepRights: true,
        allowExisting: true,
        labels,
        lockId,
        signal,
      });
      return file?.mode ?? mode;
    } catch (error) {
      // An access policy may allow writing files below the directory, but deny `makeDirectory`. The first write then
      // creates the directory implicitly, with USUAL_MODE. So ignore the denial, unless the directory is empty (no
      // write would create it) or its local mode keeps users out.
      const isDenied = error instanceof SafefileError && error.status === "PERMISSION_DENIED";
      if (!isDenied || isEmpty || shutOutBy(mode) !== 0) throw error;
      return USUAL_MODE;
    }
  }
}

/**
 * The permission bits that a directory of this mode makes ineffective below it: 0o070 if the group may not traverse it,
 * and 0o007 if others may not.
 */
const shutOutBy = (mode: number): number => (mode & 0o010 ? 0 : 0o070) | (mode & 0o001 ? 0 : 0o007);
