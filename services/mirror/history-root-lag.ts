import type { DependencyReport } from "../model/dependency-report.js";
import { isIncarnationId } from "../model/operation.js";
import { namesIn } from "../storage/protocol/names.js";
import type { MirroredParts } from "./dependencies.js";
import { packUpToNow } from "./packed-time.js";

/** Packing begins every 30 s, and the check every 5 s. So a lag is reported within a minute of the change. */
const LAG_MS_MAX = 45_000;
const CONDITION = "history root";

/**
 * Judges whether the history root is behind: a change is only in a journal, and it is older than LAG_MS_MAX or packing
 * has failed. The evidence lies in the tree, so each replica finds it, also while the history root takes no writes.
 */
export class HistoryRootLag {
  isBehind = false;
  private hasFailed = false;
  private firstCheckMs: number | undefined;

  constructor(
    private readonly parts: MirroredParts,
    private readonly report: DependencyReport,
  ) {}

  async pack(signal: AbortSignal): Promise<void> {
    try {
      await packUpToNow(this.parts, signal);
      this.hasFailed = false;
    } catch (error) {
      this.hasFailed = !signal.aborted;
      throw error;
    } finally {
      await this.check();
    }
  }

  async check(): Promise<void> {
    this.firstCheckMs ??= performance.now();
    const oldestMs = await this.oldestUnpackedMs();
    if (oldestMs === Infinity) this.hasFailed = false;
    // A replica that starts after a crash gets the usual time to pack what it finds.
    const lagMs = Math.min(Date.now() - oldestMs, performance.now() - this.firstCheckMs);
    this.isBehind = this.hasFailed || lagMs > LAG_MS_MAX;
    if (!this.isBehind) return this.report.works(CONDITION);
    this.report.failed(
      CONDITION,
      `The history root ${this.parts.volume.roots?.historyPath} is behind: the newest changes would be lost with the disk of the files. Check that it has free space and takes writes, and that no replica hangs (\`safefile report\`).`,
    );
  }

  /** Another replica packs now, so this one's last failure says nothing any more. */
  resign(): void {
    this.hasFailed = false;
  }

  private async oldestUnpackedMs(): Promise<number> {
    const { volume, archive, journals } = this.parts;
    await archive.manifests.current();
    let oldestMs = Infinity;
    for (const incarnation of (await namesIn(volume, "journal")).filter(isIncarnationId))
      for await (const scanned of journals.scan(incarnation, archive.markOf(incarnation))) {
        if (scanned.type !== "operation") continue;
        oldestMs = Math.min(oldestMs, scanned.record.timeMs);
        break;
      }
    return oldestMs;
  }
}
