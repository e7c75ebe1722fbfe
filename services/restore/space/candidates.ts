import { type MoveCandidate, MoveCandidates, type Original } from "../../capture/verdicts/move-candidates.js";
import { SAMPLE_BYTES, verdictOf } from "../../capture/verdicts/verdict.js";
import { inBatches } from "../../model/async/batches.js";
import { flattened, type Items, mapped } from "../../model/async/sequences.js";
import { keyOf } from "../../model/delta.js";
import type { FilePath } from "../../model/paths/path.js";
import { isCaptured } from "../../model/snapshot.js";
import { revisionAt } from "../../past/revisions-at.js";
import { isOutside, type Point } from "../../read/query/timeline.js";
import type { Spill } from "../../volume/spill/spill.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreJob } from "../job.js";
import type { Drop } from "../step.js";
import type { Cost } from "./cost.js";
import { originalOf } from "./moves.js";
import { AccidentPattern, namingOf } from "./pattern.js";
import { Samples } from "./samples.js";
import { inOrderOfWorth, type JudgedDrop } from "./worth.js";

/** About this many revisions are measured, or erased, in one batch. */
export const STORED_DROPS_MAX = 20_000;

type DropCandidate = Omit<JudgedDrop, "traits">;

/** What other programs have done at one path since the point. */
interface Changed {
  readonly found: readonly DropCandidate[];
  /** The file of the point, or else the first one stored since. */
  readonly original?: Original | undefined;
  /** The first file at a path that had none at the point. */
  readonly created?: MoveCandidate | undefined;
  /** The last file stored at a path that is missing now. */
  readonly missing?: Original | undefined;
}

/** A content is compared with at most this many files of other names. */
const ORIGINALS_MAX = 4;

const groupOf = (sha256: Uint8Array = new Uint8Array()): string => Buffer.from(sha256).toString("base64");

/** Finds all that `--make-room` may drop: what other programs wrote after the point, at the paths of the restore. */
export class Candidates {
  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
    private readonly point: Point,
    private readonly spill: Spill,
    private readonly stop: AbortSignal,
  ) {}

  /** The candidates in the order of their worth. `stepless` are unchanged paths without a step. */
  async among(costs: Items<Cost>, stepless: Items<FilePath>): Promise<Items<Drop>> {
    const { spill } = this;
    using paths = spill.map<FilePath, { readonly cost?: Cost }>();
    for await (const path of stepless) await paths.set(path, {});
    for await (const cost of costs) {
      const { path, change, action } = cost.step;
      if (change || action === "UNCHANGED") await paths.update(path, (first) => (first?.cost ? first : { cost }));
    }
    // Drop nothing at a path whose history or file is unreadable: the content may be the last copy (I19).
    const readable = <Item, Result>(items: Items<Item>, read: (item: Item) => Promise<Result | undefined>) => {
      const results = inBatches(items, (item) => {
        this.stop.throwIfAborted();
        return read(item).catch(() => undefined);
      });
      return mapped(flattened(results), (result) => result);
    };
    using changed = await spill.listOf(readable(paths, ([path, { cost }]) => this.at(path, cost)));
    using replaced = spill.map<FilePath, Original[]>();
    for await (const [{ path }, original] of MoveCandidates.pairs(
      mapped(changed, ({ created }) => created),
      flattened(mapped(changed, ({ original, missing }) => missing && [original ?? missing, missing])),
      (candidates, each) => candidates.successorsOf(each),
    ))
      await replaced.update(path, (others = []) =>
        others.some((each) => keyOf(each) === keyOf(original)) ? others : [...others, original].slice(0, ORIGINALS_MAX),
      );
    using judged = await spill.listOf(
      readable(
        changed,
        async ({ found, original }) =>
          found[0] && this.judged(found, [original ?? [], (await replaced.get(found[0].drop.path)) ?? []].flat()),
      ),
    );
    let vanished = -replaced.size;
    for await (const { missing } of changed) if (missing) vanished += 1;
    const traits = mapped(flattened(judged), (each) => each.traits);
    const pattern = await AccidentPattern.of(spill, traits, vanished);
    return await inOrderOfWorth(spill, this.weighed(judged), pattern);
  }

  private async judged(found: readonly DropCandidate[], originals: readonly Original[]): Promise<JudgedDrop[]> {
    const samples = new Samples(this.dependencies);
    const sampleOf = async ({ path, revision }: Pick<Drop, "path" | "revision">) => {
      const content = revision > 0 && (await this.dependencies.revisions.find(path, revision)).content;
      const bytes = await (content ? samples.ofRevision(content) : samples.ofLive(path));
      return { path, revision, bytes: bytes.subarray(0, SAMPLE_BYTES) };
    };
    const before = await Promise.all(originals.map(sampleOf));
    const judged: JudgedDrop[] = [];
    for (const each of found) {
      const others = before.filter((original) => keyOf(original) !== keyOf(each.drop));
      const sample = await sampleOf(each.drop);
      const names = others.map(({ path }) => path);
      const verdicts = { verdict: verdictOf(sample, others), look: verdictOf(sample, []) };
      judged.push({ ...each, traits: { ...verdicts, ...namingOf(sample.path, names) } });
    }
    return judged;
  }

  /** Sets `savedBytes` of each stored candidate, and omits those that must stay. */
  private async *weighed(byPath: Items<readonly JudgedDrop[]>): AsyncGenerator<JudgedDrop> {
    // The revisions of one path are measured in the same batch, since they may be deltas of each other.
    const part: JudgedDrop[] = [];
    const flush = async () => {
      const stored = part.flatMap(({ drop }) => (drop.revision > 0 ? drop : []));
      const weights = await this.dependencies.history.dropping(this.job.id, this.stop, (drops) => drops.weigh(stored));
      return part.splice(0).flatMap(({ drop, ...rest }) => {
        const savedBytes = drop.revision > 0 ? weights.get(keyOf(drop)) : drop.savedBytes;
        return savedBytes === undefined ? [] : { ...rest, drop: { ...drop, savedBytes: Math.max(0, savedBytes) } };
      });
    };
    for await (const ofPath of byPath) {
      for (const each of ofPath) part.push(each);
      if (part.length >= STORED_DROPS_MAX) yield* await flush();
    }
    yield* await flush();
  }

  private async at(path: FilePath, cost: Cost | undefined): Promise<Changed | undefined> {
    const { revisions, volume, store } = this.dependencies;
    const { head, revision: then } = await revisionAt(this.dependencies, path, this.point);
    if (head?.change.isLost || (head?.change.content && !(await store.holds(head.change.content)))) return undefined;
    const found: DropCandidate[] = [];
    let first: Original | undefined;
    let last: Original | undefined;
    for await (const info of revisions.back(path, head)) {
      const { revision, content, sizeBytes, record } = info;
      if (revision <= (then?.revision ?? 0)) break;
      first = originalOf(info) ?? first;
      last ??= first;
      const isNewest = revision === head?.change.revision;
      // A rescue may restore a revision that is newer than the point.
      if (revision === cost?.step.sourceRevision) continue;
      if (!isOutside(info) || !this.isAfterPoint(path, info.timeMs, !!then)) continue;
      if (!content || content.link || (isNewest && !cost?.step.change)) continue;
      const drop = { path, revision, operation: record.operation, isNewest, sizeBytes, savedBytes: 0 };
      found.push({ drop, group: groupOf(content.sha256) });
    }
    if (!first && !cost?.step.change) return undefined;
    const live = await volume.peek(path).catch(() => undefined);
    const sameAs = cost?.step.sameAs;
    const unstored = (cost?.kept || sameAs) && live?.type === "file" ? { ...live, path } : undefined;
    if (cost && unstored && this.isAfterPoint(path, Number(unstored.ctimeNs / 1_000_000n), !!then)) {
      const twin = sameAs && (await revisions.find(sameAs.path, sameAs.revision));
      const listed = { etag: cost.step.seen ?? "", ctimeNs: `${unstored.ctimeNs}`, links: unstored.links };
      const drop = { path, revision: 0, listed, sizeBytes: unstored.sizeBytes, savedBytes: cost.kept };
      found.push({ drop, group: twin ? groupOf(twin.sha256) : `live ${cost.linked?.inode ?? `/${path}`}` });
    }
    const good = then && originalOf(then);
    const created = good ? undefined : (first ?? unstored);
    return {
      found,
      original: good ?? first,
      created: created && { ...created, isNew: true },
      missing: live ? undefined : (last ?? good),
    };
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
    const isGood = snapshot?.role?.is === "good state" || snapshot?.role?.is === "former good state";
    if (isGood && !snapshot.hasCapture && hadRevision) return true;
    return writtenMs > timeMs || (snapshot !== undefined && isCaptured(snapshot, path));
  }
}
