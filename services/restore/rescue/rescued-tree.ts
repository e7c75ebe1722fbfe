import type { AlarmScope } from "../../model/alarm-scope.js";
import { BATCH, mapBatches, rebatched } from "../../model/async/batches.js";
import { allOf } from "../../model/async/each.js";
import { hasContent } from "../../model/link.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { FoundDirectories } from "../../past/found-directories.js";
import { liveStampOf } from "../../past/live-file.js";
import { NOTHING, plainOf } from "../../past/past-content.js";
import { type PastPath, PastTree } from "../../past/past-tree.js";
import type { Point } from "../../read/query/timeline.js";
import type { Spill } from "../../volume/spill/spill.js";
import { Remedies, type Remedy, type RemedyParts } from "./remedies.js";
import { mayDiffer, type Scope, Survey } from "./survey.js";

const DATABASE_LOG = /-(wal|journal)$/;

/**
 * The tree as a rescue leaves it: the good state of an alarm, with the work since. A restore with `deleteExtra` to this
 * tree is the rescue, since each path that it lacks is one to delete, and each unknown one is a file in doubt.
 *
 * It walks twice, because what becomes of a file depends on files that come later in the walk.
 */
export class RescuedTree extends PastTree {
  private readonly survey: Survey;

  constructor(
    private readonly dependencies: RemedyParts,
    private readonly alarm: AlarmScope,
    private readonly job: { readonly spill: Spill; readonly stop: AbortSignal },
    point: Point,
    directories: FoundDirectories,
  ) {
    super(dependencies, point, true, directories);
    this.survey = new Survey(dependencies, alarm, job.stop);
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
    const database = DATABASE_LOG.test(path) && (await remedies.ofPath(path.replace(DATABASE_LOG, "") as FilePath));
    if (database && database.is === "restore") {
      const { path: of, revision } = database.source;
      const isAsGood = revision === (await this.dependencies.revisions.numberIn(this.alarm.good, of));
      return isAsGood ? each : { ...each, held: NOTHING };
    }
    if (!mayDiffer(each)) return each;
    if (database && database.is !== "delete") return withRemedy(each, { is: "stay" });
    return withRemedy(each, (await remedies.at(path, live)) ?? (await remedies.alone(await this.survey.of(each))));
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
