import { LRUCache } from "lru-cache";
import { allOf } from "../model/async/each.js";
import { entriesAtMost } from "../model/cache-limit.js";
import type { FileInfo } from "../model/file-info.js";
import { type FilePath, parentOf } from "../model/paths/path.js";
import type { Files } from "../read/query/files.js";
import { OldNames } from "../volume/scan/old-names.js";
import type { Volume } from "../volume/volume.js";

/**
 * The most directories in the stat cache. It is large enough for the parents of all paths that a walk has in progress.
 */
export const DIRECTORIES_MAX = 4096;

/**
 * Stats live paths for one read of a tree, such as the planning of a restore. It caches the stats of directories, so
 * that paths below a missing directory need no stat of their own.
 */
export class FoundDirectories {
  private readonly found = new LRUCache<FilePath, Promise<FileInfo | undefined>>(entriesAtMost(DIRECTORIES_MAX));
  private readonly files: Pick<Files, "peekAll">;
  private readonly oldNames: OldNames | undefined;

  constructor({ files, volume }: { readonly files: Pick<Files, "peekAll">; readonly volume: Volume }) {
    this.files = files;
    this.oldNames = volume.keepsOldNames ? new OldNames(volume) : undefined;
  }

  /** The live entry at `path`, of any type; undefined if there is none. */
  at(path: FilePath): Promise<FileInfo | undefined> {
    const found = this.found.get(path) ?? this.statOf(path);
    this.found.set(path, found);
    return found;
  }

  /** False if nothing can be in `directory`; "" is the root. */
  async isThere(directory: string): Promise<boolean> {
    return directory === "" || (await this.at(directory as FilePath)) !== undefined;
  }

  /** The live entry at each path. One stat of a missing directory answers for all paths in it. */
  async entriesAt(paths: readonly FilePath[]): Promise<Map<FilePath, FileInfo | undefined>> {
    if (paths.length === 0) return new Map();
    const byParent = [...Map.groupBy(paths, parentOf)];
    const found = await allOf(byParent.map(([parent]) => this.isThere(parent)));
    const possible = byParent.flatMap(([, inside], at) => (found[at] ? inside : []));
    const lives = await this.peekAll(possible);
    return new Map(possible.map((path, at) => [path, lives[at]]));
  }

  private async statOf(path: FilePath): Promise<FileInfo | undefined> {
    return (await this.isThere(parentOf(path))) ? (await this.peekAll([path]))[0] : undefined;
  }

  /**
   * Stats the paths. On a network volume, the client's cache may still show a file under its old name after another
   * host has renamed it. Such a stale name is reported as missing. Otherwise a restore would not recreate the file
   * under the old name, yet would delete it under the new one.
   */
  private async peekAll(paths: readonly FilePath[]): Promise<(FileInfo | undefined)[]> {
    const { files, oldNames } = this;
    const lives = await files.peekAll(paths);
    if (!oldNames) return lives;
    return await allOf(
      paths.map(async (path, at) => (lives[at] && (await oldNames.drop(path)) ? undefined : lives[at])),
    );
  }
}
