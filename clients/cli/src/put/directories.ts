import { type FileInfo, FileType, SafefileError, type TreeStep } from "@safefile/client";
import { Chain } from "@safefile/client/internal/sync/chain";
import type { LocalDirectory, LocalFile } from "@safefile/client/internal/sync/local-tree";
import { parentOf } from "@safefile/client/internal/sync/plan";
import { eachParallel } from "@safefile/client/internal/sync/pool";
import { keptMode } from "#services/model/attributes/umask.js";
import type { CommandContext } from "../command-context.js";
import { newModeOf } from "../local-rights.js";
import type { Fitted, PutOptions } from "./file.js";

/** What the service gives a missing parent under the usual umask. */
const USUAL_MODE = 0o755;
/** The owner always gets these permissions, or the replica could not write into the directory. */
const OWNER = 0o700;
const PARALLEL = 16;

/** What is known about a directory of the volume. */
interface State {
  readonly chain: Chain;
  /** It did not exist, so nothing is in it. */
  readonly isNew?: boolean;
  /** Set if it could not be created: the message for the files in it. */
  readonly obstacle?: string;
}

/** How the missing directories are made: by calls, or by the `steps` of a transaction. */
type Way =
  | { readonly is: "calls" }
  /** `denied` is a directory that a policy does not let the caller make, although it may allow the files below it. */
  | { readonly is: "steps"; readonly denied?: string | undefined };

/**
 * Creates the missing directories for `put -r` with their local modes, before any file is written. A directory that
 * exists keeps its mode. If that is more open than its source's, the entries that come into it are narrowed.
 */
export class PutDirectories {
  /** The steps that create the missing directories, by path. */
  readonly steps = new Map<string, TreeStep>();
  /** The mode of each directory that is narrowed, by relative path. */
  readonly narrowed = new Map<string, number>();
  readonly #states = new Map<string, State>();

  constructor(
    private readonly context: CommandContext,
    private readonly options: PutOptions,
    private readonly pathOf: (relative: string) => string,
    private readonly way: Way,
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
          return { chain: Chain.OPEN, obstacle: `${path} could not be made` };
        });
        this.#states.set(directory.relative, state);
      });
  }

  /** Why an entry cannot be written. Undefined when it can. */
  obstacleTo(relative: string): string | undefined {
    return this.#above(relative).obstacle;
  }

  /** Returns the files, with a narrower mode for those that more users could read here than in their source. */
  async fit<File extends LocalFile>(files: readonly File[]): Promise<Fitted<File>[]> {
    const fitted: Fitted<File>[] = [...files];
    if (this.options.mode !== undefined) return fitted;
    const exposed = [...files.entries()].filter(([, { relative }]) => this.#above(relative).chain.isExposed);
    await eachParallel(exposed, PARALLEL, async ([at, file]) => {
      const { chain, isNew } = this.#above(file.relative);
      const there = isNew ? undefined : await this.#find(this.pathOf(file.relative));
      const isReplaced = there !== "hidden" && there?.type === FileType.FILE;
      const wanted = isReplaced ? keptMode(there.mode, file.mode) : file.mode;
      const mode = chain.narrowed(wanted, "file");
      // A file that is replaced would keep its own mode, so it needs a named one.
      const namedMode = there === "hidden" ? newModeOf(mode) : isReplaced && mode !== wanted ? mode : undefined;
      const narrowedMode = mode === wanted ? undefined : (namedMode ?? newModeOf(mode));
      fitted[at] = { ...file, mode: chain.narrowed(file.mode, "file"), namedMode, narrowedMode };
    });
    return fitted;
  }

  #above(relative: string): State {
    return this.#states.get(parentOf(relative)) ?? { chain: Chain.OPEN };
  }

  async #stateOf(directory: LocalDirectory, path: string): Promise<State> {
    const { relative, mode: localMode, isEmpty } = directory;
    const above = this.#above(relative);
    if (above.obstacle) return above;
    const within = (mode?: number): Chain => above.chain.into(localMode, mode);
    // The service does not report the mode of the volume's root.
    if (path === "") return { chain: within() };
    const found = above.isNew ? undefined : await this.#find(path);
    if (found && found !== "hidden") {
      if (found.type === FileType.DIRECTORY) return { chain: within(found.mode) };
      // Each write below it fails, and names what is in the way.
      if (!isEmpty) return { chain: within() };
    }
    const mode = above.chain.narrowed(localMode | OWNER, "directory");
    const made = await this.#create(directory, path, mode);
    if (made !== undefined && mode !== (localMode | OWNER)) this.narrowed.set(relative, newModeOf(mode));
    return { chain: within(found === "hidden" ? undefined : made), isNew: found === undefined };
  }

  /** A stat needs neither a lock nor the right to write. "hidden" means that the service has refused it. */
  async #find(path: string): Promise<FileInfo | "hidden" | undefined> {
    const { client, signal } = this.context;
    return await client.stat(path, { signal }).catch((error: unknown) => {
      if (!(error instanceof SafefileError) || error.status === "UNAVAILABLE") throw error;
      return ["PATH_NOT_FOUND", "PATH_INVALID"].includes(error.reason ?? "") ? undefined : "hidden";
    });
  }

  /**
   * Makes the directory unless it exists, and returns the widest mode that it can have. Returns undefined if a policy
   * leaves it to the first write below it, which makes its missing parents.
   */
  async #create({ isEmpty, isSticky }: LocalDirectory, path: string, mode: number): Promise<number | undefined> {
    const { context, options, way } = this;
    const copied = { mode, keepRights: true, ...(isSticky && { sticky: true }) };
    if (way.is === "steps") {
      const isUsual = mode === USUAL_MODE && !isSticky;
      if (way.denied !== undefined && !isEmpty && (isUsual || path === way.denied)) return undefined;
      this.steps.set(path, { action: "directory", path, ...copied });
      return mode;
    }
    try {
      const asked = { ...copied, allowExisting: true, labels: options.label, lockId: options.lockId };
      const { file } = await context.client.makeDirectory(path, { ...asked, signal: context.signal });
      // A caller that may not read it gets the mode 0.
      return file?.mode || mode;
    } catch (error) {
      if (!(error instanceof SafefileError && error.status === "PERMISSION_DENIED") || isEmpty) throw error;
      return undefined;
    }
  }
}
