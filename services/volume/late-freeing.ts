import { asHint } from "../model/async/hint.js";
import type { FilePath } from "../model/paths/path.js";
import { release } from "./handle.js";
import { OPEN_HELD } from "./native.js";
import { pool } from "./pool.js";
import type { Volume } from "./volume.js";

/** To free a smaller file takes only milliseconds. */
const BYTES_MIN = 32 * 1024 * 1024;
/** How many files are held at once. Each takes a thread of the pool while it is freed. */
const FILES_MAX = 4;

/**
 * Keeps the freeing of large files out of the changes that replace or delete them. The kernel frees a file's pages and
 * blocks in the call that drops its last reference, which takes a third of a second for a gigabyte. As a rename or
 * unlink, that call would delay the answer, and all calls that share the volume's thread.
 */
export class LateFreeing {
  private files = 0;

  constructor(private readonly volume: Pick<Volume, "kind" | "locate" | "space">) {}

  /** NFS cannot replace an open file by one rename (I2). */
  suits(sizeBytes: number): boolean {
    return sizeBytes >= BYTES_MIN && this.volume.kind === "local";
  }

  /** A reference to the file at `path`, whose disposal frees it on Node's pool. Undefined if it is to be freed at once. */
  async hold(path: FilePath, sizeBytes: number): Promise<AsyncDisposable | undefined> {
    if (this.files >= FILES_MAX) return undefined;
    this.files += 1;
    const fd = await asHint(this.open(path, sizeBytes));
    const end = async (): Promise<void> => {
      if (fd !== undefined) await release(pool, fd);
      this.files -= 1;
    };
    return fd === undefined ? void (await end()) : { [Symbol.asyncDispose]: end };
  }

  private async open(path: FilePath, sizeBytes: number): Promise<number | undefined> {
    // The next write may need the file's space (I20). It cannot fill as much again before the file is freed.
    const capacity = await this.volume.space?.().capacity();
    if (!capacity || capacity.freeBytes < FILES_MAX * sizeBytes) return undefined;
    await using live = await this.volume.locate(path);
    return await pool.open(live.at, OPEN_HELD);
  }
}
