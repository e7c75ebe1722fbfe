import { pause } from "../../model/async/waiting.js";
import type { RebuildCheckpoint, RebuildDirectory } from "./rebuild-directory.js";

/**
 * The interval between a rebuild's checkpoints. After a kill, the rebuild rewrites the live files of every pack that
 * was not finished at the last checkpoint.
 */
const NOTE_MS = 10_000;

/**
 * Checkpoints, periodically and on disposal, the packs whose live files are written and synced. A rebuild that resumes
 * after a kill or power cut skips those packs.
 */
export class WrittenPacks implements AsyncDisposable {
  private readonly written: Record<string, number>;
  private isAhead = false;
  private readonly ended = new AbortController();
  private readonly loop: Promise<void>;

  constructor(
    private readonly workDir: RebuildDirectory,
    private readonly note: RebuildCheckpoint,
  ) {
    this.written = { ...note.written };
    this.loop = this.keep();
    // A failed sync ends the loop, and is thrown on disposal. It is not retried: a retry may falsely succeed (I10).
    this.loop.catch(() => undefined);
  }

  add(pack: string, unowned: number): void {
    this.written[pack] = unowned;
    this.isAhead = true;
  }

  private async keep(): Promise<void> {
    const { signal } = this.ended;
    while (!signal.aborted || this.isAhead) {
      await pause(NOTE_MS, signal);
      if (!this.isAhead) continue;
      this.isAhead = false;
      const written = { ...this.written };
      await this.workDir.volume.syncAll();
      await this.workDir.writeNote({ ...this.note, written });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.ended.abort();
    await this.loop;
  }
}
