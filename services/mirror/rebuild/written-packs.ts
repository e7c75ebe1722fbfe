import { pause } from "../../model/waiting.js";
import type { RebuildCheckpoint, RebuildDirectory } from "./rebuild-directory.js";

/** How much writing a kill may undo, besides the packs that are under way. */
const NOTE_MS = 10_000;

/** Notes now and then, and at its end, whose live files are durable, so that a run after a kill or a power cut need not write them again. */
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
    // The end reports a failed flush. A later flush may wrongly succeed (I10).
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
