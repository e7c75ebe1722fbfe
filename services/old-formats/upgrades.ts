import { ArgumentInvalidError } from "../errors/index.js";
import type { HistoryDependencies } from "../history/dependencies.js";
import { openFormat } from "../storage/protocol/format.js";
import { olderMember } from "./older-versions.js";
import { isFromFormat1 } from "./upgrade-to-2.js";

/** Why a dry run is refused, by request field. */
const NO_DRY_RUN = {
  policies:
    "cannot be tried on a volume of format 1. `safefile prune` without a policy removes nothing and upgrades the volume, which version 0.1 then refuses",
  dry_run: "is not possible on a volume of format 1. `safefile prune` upgrades it, and removes nothing",
};

/** Decides when a volume is upgraded automatically, and which calls must not upgrade it. Upgrades are irreversible. */
export class Upgrades {
  /**
   * For each format: when a replica that does not support it was last seen, or else when this replica started. The
   * times are from the monotonic clock.
   */
  private readonly olderMs = { 2: performance.now(), 3: performance.now() };

  constructor(private readonly dependencies: HistoryDependencies) {}

  /**
   * Whether the volume comes from format 1 and has no manifest yet. It then has no retention policy, and creating the
   * manifest would lock older versions out.
   */
  async isUntouched(): Promise<boolean> {
    const { archive, volume } = this.dependencies;
    return !(await archive.manifests.current()).name && (await isFromFormat1(volume));
  }

  /**
   * The error with which to refuse a dry run on a volume of format 1; undefined for newer formats. Even a dry run packs
   * the journals, which would upgrade such a volume.
   */
  async refusalOfDryRun(field: keyof typeof NO_DRY_RUN): Promise<Error | undefined> {
    const { version } = await openFormat(this.dependencies.volume);
    return version === 1 ? new ArgumentInvalidError({ field, problem: NO_DRY_RUN[field] }) : undefined;
  }

  /**
   * What periodic maintenance may do now. "nothing": even compaction would upgrade the volume too early. "work":
   * compaction and retention. "upgrade": the same, followed by the upgrade to the newest format.
   */
  async due(): Promise<"nothing" | "work" | "upgrade"> {
    const { archive, batons } = this.dependencies;
    if (!(await archive.manifests.current()).name && !(await this.isDue(2))) return "nothing";
    return !batons.cold.isOn && (await this.isDue(3)) ? "upgrade" : "work";
  }

  /**
   * Whether to upgrade to `format` now. All replicas must support it. They must also have done so for `upgradeAfterMs`,
   * unless the upgrade has begun already.
   */
  private async isDue(format: 2 | 3): Promise<boolean> {
    const { volume, limits } = this.dependencies;
    if (await olderMember(volume, format)) {
      this.olderMs[format] = performance.now();
      return false;
    }
    const waitedMs = performance.now() - this.olderMs[format];
    return (await openFormat(volume)).version >= format || waitedMs >= limits.upgradeAfterMs;
  }
}
