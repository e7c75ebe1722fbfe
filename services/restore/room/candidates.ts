import { collected, inBatches } from "../../model/batches.js";
import type { Content } from "../../model/content.js";
import { damageOf, SAMPLE_BYTES } from "../../model/damage.js";
import { forEachInSlices, sortedInSlices } from "../../model/event-loop.js";
import { keyOf } from "../../model/loan.js";
import type { FilePath } from "../../model/path.js";
import { isCaptured } from "../../model/snapshot.js";
import { isOutside, type Point } from "../../read/query/timeline.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { Job } from "../job.js";
import type { Drop } from "../step.js";
import type { Cost } from "./cost.js";
import { Samples } from "./samples.js";

/** Finds all that `--make-room` may drop: what other programs wrote after the point, at the paths of the restore. */
export class Candidates {
  private readonly samples: Samples;
  /** The files that the restore brings back to an empty path. */
  private readonly missing = new Set<string>();

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: Job,
    private readonly point: Point,
    private readonly stop: AbortSignal,
  ) {
    this.samples = new Samples(dependencies);
  }

  /** The surest damage first, and then the largest. The `vanished` paths are empty both at the point and now. */
  async among(costs: readonly Cost[], vanished: readonly FilePath[]): Promise<Drop[]> {
    const paths = new Map<FilePath, Cost | undefined>(vanished.map((path) => [path, undefined]));
    await forEachInSlices(costs, (cost) => {
      const { path, change, seen, action, type } = cost.step;
      if (type === "file" && change && seen === "") this.missing.add(path);
      if ((change || action === "UNCHANGED") && !paths.get(path)) paths.set(path, cost);
    });
    const atPath = ([path, cost]: [FilePath, Cost | undefined]) => {
      this.stop.throwIfAborted();
      // Nothing is dropped at a path whose history or file does not read: it may be the last copy (I19).
      return this.at(path, cost).catch(() => []);
    };
    const found = (await collected(inBatches(paths, atPath))).flat();
    const stored = found.filter(({ revision }) => revision > 0);
    const weights = await this.dependencies.history.dropping(this.job.id, this.stop, (drops) => drops.weigh(stored));
    const useful = found
      .map((drop) => (drop.revision > 0 ? { ...drop, savedBytes: weights.get(keyOf(drop)) ?? 0 } : drop))
      .filter(({ savedBytes }) => savedBytes > 0);
    const sorted = await sortedInSlices(
      useful,
      (one, other) => other.signs - one.signs || other.savedBytes - one.savedBytes,
    );
    // The names of one live file follow each other, since its blocks are free only without all of them.
    const files = new Map<bigint | Drop, Drop[]>();
    await forEachInSlices(sorted, (drop) => {
      const file = (drop.revision === 0 && paths.get(drop.path)?.linked?.inode) || drop;
      if (files.has(file)) files.get(file)!.push(drop);
      else files.set(file, [drop]);
    });
    return [...files.values()].flat();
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
   * A point between two captures has the state of the first, so a later revision may still be older than the point. A
   * snapshot needs no clock where it has captured the path; the good state of an alarm is dated after the damage. That
   * also holds if no capture of its tree was complete: then it stands for the revisions that there were.
   */
  private isAfterPoint(path: FilePath, writtenMs: number, hadRevision: boolean): boolean {
    const { snapshot, timeMs } = this.point;
    if (snapshot?.role?.is === "good state" && !snapshot.hasCapture && hadRevision) return true;
    return writtenMs > timeMs || (snapshot !== undefined && isCaptured(snapshot, path));
  }

  /** A ruined content counts twice, and an unrelated one under the name of a missing file with a new suffix once. */
  private async signsOf(path: FilePath, then: Content | undefined, now: Buffer): Promise<number> {
    const former = path.replace(/\.[^./]*$/, "") as FilePath;
    const isRenamed = !then && this.missing.has(former);
    const good = isRenamed ? (await this.dependencies.timeline.at(former, this.point)).revision?.content : then;
    if (!good) return 0;
    const before = await this.samples.ofRevision(good);
    const { kind } = damageOf(path, before.subarray(0, SAMPLE_BYTES), now.subarray(0, SAMPLE_BYTES));
    return 2 * Number(kind === "ruined") + Number(isRenamed && kind !== "edited");
  }
}
