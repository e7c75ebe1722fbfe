import { baseNameOf, type FilePath } from "../model/path.js";
import type { FileCalls } from "./calls.js";
import { release } from "./handle.js";
import type { LiveName, Name } from "./volume.js";

/** A path in the served tree, addressed through an open descriptor of its parent directory. */
export class HeldName implements LiveName {
  readonly at: string;
  private isOpen = true;

  constructor(
    readonly path: FilePath,
    private readonly calls: FileCalls,
    readonly directory: number,
  ) {
    this.at = `/proc/self/fd/${directory}/${baseNameOf(path)}`;
  }

  beside(path: FilePath): Name & Pick<LiveName, "path"> {
    return { path, at: `/proc/self/fd/${this.directory}/${baseNameOf(path)}` };
  }

  /** Records that the worker thread has already closed the descriptor, so that disposal does not close it again. */
  closed(): void {
    this.isOpen = false;
  }

  /** Does not wait for the close: the directory was opened with O_PATH, so no data can be lost. */
  async [Symbol.asyncDispose](): Promise<void> {
    if (this.isOpen) void release(this.calls, this.directory);
    this.isOpen = false;
  }
}
