import type { OperationId } from "../../model/operation.js";
import { type FilePath, type PathHash, pathHash } from "../../model/path.js";
import type { Volume } from "../../volume/volume.js";
import { isFinished } from "./baton.js";
import { batonDirectory } from "./names.js";
import type { Resolution, Resolver } from "./resolver.js";
import { isStaged } from "./staging.js";
import type { Takeover } from "./takeover.js";

/** With more directories to sync than this, one sync of the whole file system replaces theirs. */
const DIRECTORIES_MAX = 16;

/** The result of raising the batons of a lock's paths. */
export interface Raised {
  /** The new epoch of each path, in the order given. */
  readonly tokens: readonly number[];
  /** The operations that were unfinished on these paths, and what became of each. */
  readonly stopped: ReadonlyMap<OperationId, Resolution>;
}

/** Raises the epochs of paths, which are the fencing tokens, and resolves the operations at work there. */
export class Fence {
  constructor(
    private readonly volume: Volume,
    private readonly takeover: Takeover,
    private readonly resolver: Resolver,
    private readonly nextOperation: () => OperationId,
  ) {}

  /** Raises the epoch of each path. All are durable when it returns, so no token is given twice, whatever fails. */
  async raise(paths: readonly (FilePath | "")[]): Promise<Raised> {
    const directories = new Set<string>();
    const stopped = new Map<OperationId, Resolution>();
    const tokens: number[] = [];
    for (const path of paths) tokens.push(await this.raiseOne(path as FilePath, stopped, directories));
    if (directories.size > DIRECTORIES_MAX) await this.volume.syncAll();
    else for (const name of directories) await this.volume.syncDirectory(this.volume.control(name));
    return { tokens, stopped };
  }

  /** Resolves an operation that has staged a file and not committed. Returns undefined when nothing is staged. */
  async stop(operation: OperationId, path: FilePath): Promise<Resolution | undefined> {
    if (!(await isStaged(this.volume, operation))) return undefined;
    return await this.resolver.resolve(operation, path);
  }

  private async raiseOne(path: FilePath, stopped: Map<OperationId, Resolution>, directories: Set<string>) {
    const hash = pathHash(path);
    const { epoch } = await this.takeover.take(path, {
      maker: () => {
        for (const name of above(hash)) directories.add(name);
        return this.nextOperation();
      },
      // The baton stays finished, so the path is free. An earlier operation expects the old epoch, and its
      // compare-and-swap fails.
      ownerAfter: (last) => last,
      meet: async (seen) => {
        if (!isFinished(seen)) stopped.set(seen.owner, await this.resolver.resolve(seen.owner, path));
        return false;
      },
    });
    directories.add(batonDirectory(hash));
    return epoch;
  }
}

/** The directories that a new baton may have created. */
const above = (hash: PathHash): string[] => ["batons", `batons/${hash.slice(0, 2)}`];
