import { execFileSync } from "node:child_process";
import { readdir, rm } from "node:fs/promises";
import path from "node:path";
import { LeftOutError, peer } from "../peers.js";
import { type Figures, run, timed } from "./job.js";

/** restic with its defaults: compression, encryption and deduplication. It syncs each pack file. */
export class Restic {
  /** As "restic 0.18.1". */
  readonly version: string;

  constructor(private readonly binary: string) {
    this.version = execFileSync(binary, ["version"], { encoding: "utf8" }).split(" ", 2).join(" ");
  }

  /** The restic of `make bench CASE=peers`, or the reason why there is none. */
  static async installed(): Promise<Restic | LeftOutError> {
    try {
      return new Restic(await peer("restic"));
    } catch (error) {
      if (error instanceof LeftOutError) return error;
      throw error;
    }
  }

  /** Backs up `tree` to a new repository, with an empty cache. Creating the repository is not timed. */
  async backup(tree: string, repository: string): Promise<Figures> {
    await rm(cacheOf(repository), { recursive: true, force: true });
    await run({ command: [this.binary, "--quiet", "init"], env: environment(repository) });
    return await this.backupAgain(tree, repository);
  }

  /** Backs up `tree` to a repository that may have an earlier backup of it. */
  async backupAgain(tree: string, repository: string): Promise<Figures> {
    const env = environment(repository);
    // With the path ".", the backup does not contain the tree's absolute path, so a restore does not nest it.
    const command = [this.binary, "--quiet", "backup", "."] as const;
    return timed(0, { command, cwd: tree, env, synced: repository });
  }

  /** Restores the latest backup to `target`, which need not exist. restic does not sync restored files. */
  restore(repository: string, target: string): Promise<Figures> {
    return this.run(repository, "restore", "latest", "--target", target);
  }

  /** Times a command, and a flush of the repository's file system. */
  run(repository: string, ...words: string[]): Promise<Figures> {
    return timed(0, { command: [this.binary, "--quiet", ...words], env: environment(repository), synced: repository });
  }

  /** The ids of the backups, in no order. */
  snapshotsIn(repository: string): Promise<string[]> {
    return readdir(path.join(repository, "snapshots"));
  }
}

const cacheOf = (repository: string): string => `${repository}.cache`;

const environment = (repository: string) => ({
  RESTIC_REPOSITORY: path.resolve(repository),
  RESTIC_PASSWORD: "safefile",
  // The cache is on the same disk as the repository, and not in the user's home directory.
  RESTIC_CACHE_DIR: path.resolve(cacheOf(repository)),
});
