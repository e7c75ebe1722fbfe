import type { OperationId } from "../../model/operation.js";
import { isRepair } from "../../model/operation.js";
import { type FilePath, type PathHash, pathHash } from "../../model/path.js";
import { type Batons, isFinished } from "../../storage/protocol/batons.js";
import { batonDirectory } from "../../storage/protocol/names.js";
import type { Resolution, Resolver } from "../../storage/protocol/resolver.js";
import { isStaged } from "../../storage/protocol/staging.js";
import type { Volume } from "../../volume/volume.js";

const ATTEMPTS_MAX = 1000;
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
    private readonly batons: Batons,
    private readonly resolver: Resolver,
    private readonly nextOperation: () => OperationId,
    private readonly repair: (path: FilePath) => Promise<unknown>,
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
    for (let attempt = 0; attempt < ATTEMPTS_MAX; attempt++) {
      const seen = await this.batons.look(hash);
      if (!seen) {
        await this.batons.createFirst(this.nextOperation(), hash);
        for (const name of above(hash)) directories.add(name);
        continue;
      }
      if (isRepair(seen.owner) && !isFinished(seen)) {
        await this.repair(path);
        continue;
      }
      if (!isFinished(seen)) stopped.set(seen.owner, await this.resolver.resolve(seen.owner, path));
      const last = await this.resolver.lastAfter(seen, path);
      // The baton stays finished, so the path is free. An earlier operation expects the old epoch, and its
      // compare-and-swap fails.
      const next = { hash, epoch: seen.epoch + 1, owner: last, last };
      if (!(await this.batons.move(seen, next))) continue;
      directories.add(batonDirectory(hash));
      return next.epoch;
    }
    throw new Error(`the baton of ${hash} moved away ${ATTEMPTS_MAX} times`);
  }
}

/** The directories that a new baton may have created. */
const above = (hash: PathHash): string[] => ["batons", `batons/${hash.slice(0, 2)}`];
