import { baseNameOf, type FilePath } from "../../model/paths/path.js";
import type { FileCalls } from "../calls.js";
import { release } from "../handle.js";
import { redirectSync } from "../native.js";
import type { LiveName, Name } from "../volume.js";

/** The open names of network volumes, by the descriptor of their directory. */
const reopenable = new Map<number, HeldName>();

/**
 * A path in the served tree, addressed through an open descriptor of its parent directory.
 *
 * On a network volume, that directory may come from the client's cache, although another host has removed it, and
 * perhaps made a new one. Each call below it then fails with ESTALE, until `reopen` has run.
 */
export class HeldName implements LiveName {
  readonly at: string;
  private isOpen = true;

  constructor(
    readonly path: FilePath,
    private readonly calls: FileCalls,
    readonly directory: number,
    /** Opens the parent directory past the client's cache. Undefined on a local volume. */
    private readonly openCurrent?: () => Promise<number>,
  ) {
    if (openCurrent) reopenable.set(directory, this);
    this.at = `/proc/self/fd/${directory}/${baseNameOf(path)}`;
  }

  /**
   * Points a stale descriptor at the directory that has its path now. The number stays, so `at` remains valid for calls
   * that are under way. Returns false if no open name has this descriptor. Throws ENOENT if the directory is gone.
   */
  static async reopen(directory: number): Promise<boolean> {
    const name = reopenable.get(directory);
    if (!name?.openCurrent) return false;
    const current = await name.openCurrent();
    try {
      // If the name was closed meanwhile, its number may already belong to another file.
      if (name.isOpen) redirectSync(current, directory);
      return name.isOpen;
    } finally {
      await release(name.calls, current);
    }
  }

  beside(path: FilePath): Name & Pick<LiveName, "path"> {
    return { path, at: `/proc/self/fd/${this.directory}/${baseNameOf(path)}` };
  }

  /** Records that the worker thread has already closed the descriptor, so that disposal does not close it again. */
  closed(): void {
    if (reopenable.get(this.directory) === this) reopenable.delete(this.directory);
    this.isOpen = false;
  }

  /** Does not wait for the close: the directory was opened with O_PATH, so no data can be lost. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.isOpen) void release(this.calls, this.directory);
    this.closed();
  }
}
