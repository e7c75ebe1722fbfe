import { inBatches } from "../../model/async/batches.js";
import { flattened, type Items, mapped } from "../../model/async/sequences.js";
import type { Content } from "../../model/content.js";
import { damageOf, SAMPLE_BYTES } from "../../model/damage.js";
import { keyOf } from "../../model/delta.js";
import type { FilePath } from "../../model/paths/path.js";
import { isCaptured } from "../../model/snapshot.js";
import { isOutside, type Point } from "../../read/query/timeline.js";
import type { Spill, SpillSet } from "../../volume/spill/spill.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreJob } from "../job.js";
import type { Drop } from "../step.js";
import type { Cost } from "./cost.js";
import { Samples } from "./samples.js";

/** About this many revisions are measured, or erased, in one batch. */
export const STORED_DROPS_MAX = 20_000;

/**
 * A live file or stored revision that `--make-room` may discard (drop) to free space for a restore. `inode` is set for
 * a live file with hard links.
 */
interface Found {
  readonly drop: Drop;
  readonly inode: bigint | undefined;
}

const surestFirst = ({ drop: one }: Found, { drop: other }: Found): number =>
  other.signs - one.signs || other.savedBytes - one.savedBytes;

/** Finds all that `--make-room` may drop: what other programs wrote after the point, at the paths of the restore. */
export class Candidates {
  private readonly samples: Samples;
  /** The paths that are missing now, and at which the restore creates a file. */
  private readonly missing: SpillSet<FilePath>;

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
    private readonly point: Point,
    private readonly spill: Spill,
    private readonly stop: AbortSignal,
  ) {
    this.samples = new Samples(dependencies);
    this.missing = spill.set();
  }

  /** The candidates, sorted by evidence of damage and then by size. `stepless` are unchanged paths without a step. */
  async among(costs: Items<Cost>, stepless: Items<FilePath>): Promise<Items<Drop>> {
    const { spill } = this;
    using paths = spill.map<FilePath, { readonly cost?: Cost }>();
    for await (const path of stepless) await paths.set(path, {});
    for await (const cost of costs) {
      const { path, change, seen, action, type } = cost.step;
      if (type === "file" && change && seen === "") await this.missing.add(path);
      if (change || action === "UNCHANGED") await paths.update(path, (first) => (first?.cost ? first : { cost }));
    }
    const found = inBatches(paths, async ([path, { cost }]) => {
      this.stop.throwIfAborted();
      // Drop nothing at a path whose history or file is unreadable: the content may be the last copy (I19).
      const drops = await this.at(path, cost).catch(() => []);
      return drops.map((drop) => ({ drop, inode: drop.revision === 0 ? cost?.linked?.inode : undefined }));
    });
    using sorted = spill.list(surestFirst);
    // The revisions of one path are measured in the same batch, since they may be deltas of each other.
    const part: Found[] = [];
    for await (const ofPath of flattened(found)) {
      for (const each of ofPath) part.push(each);
      if (part.length >= STORED_DROPS_MAX) await sorted.pushAll(await this.weighed(part.splice(0)));
    }
    return await this.withNamesTogether(await sorted.pushAll(await this.weighed(part)));
  }

  /** Sets `savedBytes` of each candidate, and omits those that would free no space. */
  private async weighed(found: readonly Found[]): Promise<Found[]> {
    const stored = found.flatMap(({ drop }) => (drop.revision > 0 ? drop : []));
    const weights = await this.dependencies.history.dropping(this.job.id, this.stop, (drops) => drops.weigh(stored));
    return found.flatMap(({ drop, inode }) => {
      const savedBytes = drop.revision > 0 ? (weights.get(keyOf(drop)) ?? 0) : drop.savedBytes;
      return savedBytes > 0 ? { drop: { ...drop, savedBytes }, inode } : [];
    });
  }

  /** Makes the hard links of one live file adjacent, since its blocks are freed only when all are gone. */
  private async withNamesTogether(sorted: Items<Found>): Promise<Items<Drop>> {
    using firstNames = this.spill.map<string, number>();
    const placed = this.spill.list<[number, Drop]>(([one], [other]) => one - other);
    for await (const { drop, inode } of sorted) {
      const at = placed.length;
      const first = inode ? await firstNames.update(String(inode), (earlier = at) => earlier) : undefined;
      await placed.push([first ?? at, drop]);
    }
    return mapped(placed, ([, drop]) => drop);
  }

  private async at(path: FilePath, cost: Cost | undefined): Promise<Drop[]> {
    const { timeline, revisions, volume, store } = this.dependencies;
    const { head, revision: then } = await timeline.at(path, this.point);
    if (head?.change.isLost || (head?.change.content && !(await store.holds(head.change.content)))) return [];
    const drops: Drop[] = [];
    for await (const info of revisions.back(path, head)) {
      const { revision, content, sizeBytes, record } = info;
      if (revision <= (then?.revision ?? 0)) break;
      const isNewest = revision === head?.change.revision;
      if (!isOutside(info) || !this.isAfterPoint(path, info.timeMs, !!then)) continue;
      if (!content || content.link || (isNewest && !cost?.step.change)) continue;
      const signs = await this.signsOf(path, then?.content, await this.samples.ofRevision(content));
      drops.push({ path, revision, operation: record.operation, isNewest, sizeBytes, savedBytes: 0, signs });
    }
    const live = cost?.kept ? await volume.peek(path) : undefined;
    if (cost && live?.type === "file" && this.isAfterPoint(path, Number(live.ctimeNs / 1_000_000n), !!then)) {
      const signs = await this.signsOf(path, then?.content, await this.samples.ofLive(path));
      drops.push({ path, revision: 0, sizeBytes: live.sizeBytes, savedBytes: cost.kept, signs });
    }
    return drops;
  }

  /**
   * Whether a content was written after the restore point, and so may be dropped. The caller has already checked that
   * it is newer than the revision to restore.
   *
   * If the point is a time, that check is not enough. With captures at 1:00 and 3:00, a restore to 2:00 uses the state
   * of 1:00. A content written at 1:30 is newer than that state, yet predates the point. So timestamps are compared.
   *
   * If the point is a snapshot that has captured the path, every newer content qualifies. Timestamps would mislead for
   * an alarm's "good state" snapshot, which shows the tree before the damage but was taken after it. If such a snapshot
   * has no capture, it still applies to each path that had a revision.
   */
  private isAfterPoint(path: FilePath, writtenMs: number, hadRevision: boolean): boolean {
    const { snapshot, timeMs } = this.point;
    if (snapshot?.role?.is === "good state" && !snapshot.hasCapture && hadRevision) return true;
    return writtenMs > timeMs || (snapshot !== undefined && isCaptured(snapshot, path));
  }

  /**
   * Scores the evidence that a content is damaged, from 0 to 3:
   *
   * - 2 points if `damageOf` classifies it as ruined.
   * - 1 point if it looks renamed by ransomware: its name is that of a missing file plus a suffix, and its content is
   *   not just an edit of that file.
   */
  private async signsOf(path: FilePath, then: Content | undefined, now: Buffer): Promise<number> {
    const former = path.replace(/\.[^./]*$/, "") as FilePath;
    const isRenamed = !then && (await this.missing.has(former));
    const good = isRenamed ? (await this.dependencies.timeline.at(former, this.point)).revision?.content : then;
    if (!good) return 0;
    const before = await this.samples.ofRevision(good);
    const { kind } = damageOf(path, before.subarray(0, SAMPLE_BYTES), now.subarray(0, SAMPLE_BYTES));
    return 2 * Number(kind === "ruined") + Number(isRenamed && kind !== "edited");
  }
}
