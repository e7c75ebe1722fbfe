import type { FileInfo } from "../model/file-info.js";
import { type FilePath, parentOf } from "../model/path.js";
import type { Files } from "../read/query/files.js";

/** What a planner has found at the paths of directories. It looks once at each, and not at all below a missing one. */
export class FoundDirectories {
  private readonly found = new Map<FilePath, Promise<FileInfo | undefined>>();

  constructor(private readonly files: Pick<Files, "peekAnyway">) {}

  /** Undefined for nothing; otherwise an entry of any type. */
  at(path: FilePath): Promise<FileInfo | undefined> {
    const found = this.found.get(path) ?? this.look(path);
    this.found.set(path, found);
    return found;
  }

  /** False if nothing can be in `directory`; "" is the root. */
  async isThere(directory: string): Promise<boolean> {
    return directory === "" || (await this.at(directory as FilePath)) !== undefined;
  }

  private async look(path: FilePath): Promise<FileInfo | undefined> {
    return (await this.isThere(parentOf(path))) ? await this.files.peekAnyway(path) : undefined;
  }
}
