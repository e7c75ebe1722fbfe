import type { AlarmScope } from "../../model/alarm-scope.js";
import { BATCH, mapBatches, rebatched } from "../../model/async/batches.js";
import { allOf } from "../../model/async/each.js";
import { type Items, mapped } from "../../model/async/sequences.js";
import { hasContent } from "../../model/link.js";
import { type FilePath, isWithin, problemOfPath } from "../../model/paths/path.js";
import type { FoundDirectories } from "../../past/found-directories.js";
import { liveStampOf } from "../../past/live-file.js";
import { NOTHING, plainOf } from "../../past/past-content.js";
import { type PastPath, PastTree } from "../../past/past-tree.js";
import type { Point } from "../../read/query/timeline.js";
import type { Spill, SpillMap } from "../../volume/spill/spill.js";
import { databaseOf, isDatabaseLog } from "../database-logs.js";
import { blank, type RestoreStep } from "../step.js";
import { Remedies, type Remedy, type RemedyParts } from "./remedies.js";
import { mayDiffer, type Scope, Survey } from "./survey.js";

/** SQLite's index of a WAL. It holds no data, and all programs that have the database open must share one such file. */
const SHARED_MEMORY = "-shm";
const STAY = { is: "stay" } as const;
const KEPT = {
  new: "It is newer than the good state, and stays.",
  changed: "It has changed since the good state, and stays, since the change looks like work.",
  missing: "It was moved or removed since the good state, which looks like work, so it does not come back.",
};
const RUINED_LOG = {
  is: "doubt",
  why: "seems ruined, but an older log may not fit its database, which stays. `safefile log` lists its revisions",
} as const;

/**
 * The tree as a rescue leaves it: the good state of an alarm, with the work since. A restore with `deleteExtra` to this
 * tree is the rescue, since each path that it lacks is one to delete, and each unknown one is a file in doubt.
 *
 * It walks twice, because what becomes of a file depends on files that come later in the walk.
 */
export class RescuedTree extends PastTree {
  private readonly survey: Survey;
  /** The files that differ from the good state, and stay. */
  private readonly kept: SpillMap<FilePath, RestoreStep>;

  constructor(
    private readonly dependencies: RemedyParts,
    private readonly alarm: AlarmScope,
    private readonly job: { readonly spill: Spill; readonly stop: AbortSignal },
    point: Point,
    directories: FoundDirectories,
  ) {
    super(dependencies, point, true, directories);
    this.survey = new Survey(dependencies, alarm, job.stop);
    this.kept = job.spill.map();
  }

  /** Adds a step for each file that differs from the good state, and that no step changes or names. Call it last. */
  async withKept(steps: Items<RestoreStep>): Promise<Items<RestoreStep>> {
    const all = this.job.spill.list<RestoreStep>();
    for await (const step of steps) {
      if (step.action !== "UNCHANGED") await this.kept.delete(step.path);
      if (!(await this.kept.has(step.path))) await all.push(step);
    }
    return await all.pushAll(mapped(this.kept, ([, step]) => step));
  }

  override async *within(scope: Scope, onPath?: () => void): AsyncGenerator<PastPath[]> {
    const { dependencies, alarm, survey } = this;
    const { spill, stop } = this.job;
    const isGone = scope.path !== "" && !(await dependencies.files.peekAnyway(scope.path));
    const remedies = new Remedies(dependencies, alarm, spill, isGone);
    for await (const each of survey.within(scope, onPath)) await remedies.add(each);
    await remedies.relate(stop);
    const paths = super.within(scope, () => stop.throwIfAborted());
    yield* mapBatches(rebatched(paths, BATCH), (batch) => allOf(batch.map((each) => this.rescued(each, remedies))));
  }

  private async rescued(each: PastPath, remedies: Remedies): Promise<PastPath | undefined> {
    const { path, held, live } = each;
    // The rights of a directory go back only where the accident was. Elsewhere, a missing one returns with its files.
    if (held.is === "content" && held.source.type === "directory")
      return isWithin(path, this.alarm.tree) || (live && live.type !== "directory") ? each : undefined;
    if (held.is === "nothing" && live?.type === "directory") return undefined;
    // SQLite applies a log to whichever database lies beside it, so a log shares the remedy of its database.
    const isShared = path.endsWith(SHARED_MEMORY) && !problemOfPath(databaseOf(path));
    const database = isShared || isDatabaseLog(path) ? await remedies.ofDatabaseOf(path) : undefined;
    if (database?.is === "restore") return database.isAsGood ? each : { ...each, held: NOTHING };
    if (!mayDiffer(each)) return each;
    const remedy = await this.remedyOf(each, remedies, isShared, database);
    const isFile = hasContent(live?.type);
    const isNamed = remedy.is === "stay" && (isFile || held.is === "content");
    if (isNamed && (await remedies.differsAt(path, live))) {
      const note = KEPT[isFile ? (held.is === "content" ? "changed" : "new") : "missing"];
      const type = live?.type === "symlink" ? "symlink" : "file";
      await this.kept.set(path, { ...blank, path, type, action: "KEPT", note });
    }
    return withRemedy(each, remedy);
  }

  private async remedyOf(each: PastPath, remedies: Remedies, isShared: boolean, database: Remedy | undefined) {
    const { path, live } = each;
    const remedy = (await remedies.at(path, live)) ?? (await remedies.alone(await this.survey.of(each)));
    const isRuined = remedy.is === "restore" && !remedy.doubt;
    if (isShared && !isRuined && remedy.is !== "delete" && (await this.dependencies.files.peekAnyway(databaseOf(path))))
      return STAY;
    if (!database || database.is === "delete") return remedy;
    const isNamed = !isShared && remedy.is === "restore" && !!live?.sizeBytes && (await this.isDamaged(each));
    return isNamed ? RUINED_LOG : STAY;
  }

  private async isDamaged(each: PastPath): Promise<boolean> {
    return (await this.survey.of(each)).fate?.condition === "damaged";
  }
}

function withRemedy({ path, live, isCaptured }: PastPath, remedy: Remedy): PastPath {
  const plain = { path, live, isCaptured: isCaptured ?? false };
  switch (remedy.is) {
    case "restore": {
      const { source, doubt } = remedy;
      return { ...plain, held: { is: "content", source, ...(doubt && { note: doubt, mayLoseWork: true }) } };
    }
    case "doubt":
      return { ...plain, held: { is: "unknown", why: remedy.why } };
    case "delete":
      return { ...plain, held: NOTHING };
    case "stay": {
      if (!live || !hasContent(live.type)) return { ...plain, live: undefined, held: NOTHING };
      const source = { ...plainOf(live), timeMs: Date.now(), stamp: liveStampOf(live.etag, live.ctimeNs ?? 0n) };
      return { ...plain, held: { is: "content", source } };
    }
  }
}
