import { olderMember } from "../history/coordination/members.js";
import type { HistoryDependencies } from "../history/dependencies.js";
import { openFormat } from "../storage/protocol/format.js";

/** Says when a volume is upgraded although no call needs that. */
export class Upgrades {
  /** By the monotonic clock: when an older version was last seen, or this replica began. */
  private readonly olderMs = { 2: performance.now(), 3: performance.now() };

  constructor(private readonly dependencies: HistoryDependencies) {}

  /** Whether all replicas have known `format` for `upgradeAfterMs`, or an upgrade to it has begun. */
  async isDue(format: 2 | 3): Promise<boolean> {
    const { volume, limits } = this.dependencies;
    if (await olderMember(volume, format)) {
      this.olderMs[format] = performance.now();
      return false;
    }
    const waitedMs = performance.now() - this.olderMs[format];
    return (await openFormat(volume)).version >= format || waitedMs >= limits.upgradeAfterMs;
  }
}
