import { BATCH } from "../../model/async/batches.js";
import { batchesOf } from "../../model/async/each.js";
import { chained, type Items } from "../../model/async/sequences.js";
import { type FilePath, isBelow, problemOfPath } from "../../model/paths/path.js";
import { mayBeDatabase } from "../../model/sqlite-files.js";
import type { PastPath, PastTree } from "../../past/past-tree.js";
import { globsOf, omitsAny } from "../../read/query/snapshot-scope.js";
import type { Point } from "../../read/query/timeline.js";
import { TreeGlobs } from "../../read/query/tree-globs.js";
import type { Spill, SpillSet } from "../../volume/spill/spill.js";
import { type DatabaseLog, databaseOf, goneLog, isDatabaseLog, logsAmong, logsOf, wasLog } from "../database-logs.js";
import type { RestoreDependencies } from "../dependencies.js";
import type { RestoreJob } from "../job.js";
import { kindOf } from "../kinds.js";
import { blank, isFileState, left, type RestoreStep } from "../step.js";
import type { RestoreComparison } from "./comparison.js";
import type { Selection } from "./selection.js";

const REMOVED = "SQLite would have applied this newer log to the restored database. It stays in the history.";

/**
 * Takes the log of a SQLite database back together with that database, also if the restore has not selected the log, or
 * deletes nothing else. The log gets its content of the point, or is deleted. That happens only after the database has
 * come back, since the log may hold the last commits of a database that stays. A log of the point that is gone by now
 * comes back likewise.
 */
export class LogSteps {
  /** The paths that may hold a log which the restore would leave behind. */
  private readonly suspects: SpillSet<FilePath>;
  private readonly globs: readonly TreeGlobs[];

  constructor(
    private readonly dependencies: RestoreDependencies,
    private readonly job: RestoreJob,
    private readonly spill: Spill,
    private readonly past: Pick<PastTree, "of">,
    private readonly point: Point,
  ) {
    const { request } = job;
    const { include, exclude, snapshot } = request;
    this.suspects = spill.set();
    this.globs = [
      ...(include.length + exclude.length > 0 ? [new TreeGlobs(request)] : []),
      ...(omitsAny(snapshot) ? [globsOf(snapshot)] : []),
    ];
  }

  /** Notes a file that did not exist at the point, and that the selection leaves in place. */
  async noteExtra(path: FilePath): Promise<void> {
    if (isDatabaseLog(path)) await this.suspects.add(path);
  }

  /** Returns `wanted` with the steps for the logs. */
  async addTo(wanted: Items<RestoreStep>, selection: Selection, comparison: RestoreComparison) {
    const { dependencies, job, spill, suspects } = this;
    using ofDatabases = spill.set<FilePath>();
    for await (const step of wanted)
      for (const log of await this.suspectsOf(step)) {
        await suspects.add(log);
        if (!job.request.rescue && log !== step.path && mayBeDatabase(step.sizeBytes)) await ofDatabases.add(log);
      }
    if (suspects.size === 0) return wanted;
    const logsIn = async (paths: readonly FilePath[]): Promise<DatabaseLog[]> => {
      const live = await logsAmong(dependencies.files, paths);
      const found = new Set(live.map(({ path }) => path));
      const others: FilePath[] = [];
      for (const path of paths) if (!found.has(path) && (await ofDatabases.has(path))) others.push(path);
      return [...live, ...(await this.goneAmong(others))];
    };
    using logs = spill.list<FilePath>();
    const actions = spill.map<FilePath, RestoreStep["action"] | "">();
    for await (const batch of batchesOf(suspects.keys(), BATCH)) {
      const readable = batch.filter((path) => dependencies.rights.allows(job, "read", path));
      for (const { path } of await logsIn(readable)) {
        await logs.push(path);
        for (const each of [path, databaseOf(path)]) await actions.set(each, "");
      }
    }
    if (logs.length === 0) return wanted;
    for await (const { path, action } of wanted) if (await actions.has(path)) await actions.set(path, action);
    const added = spill.list<RestoreStep>();
    for await (const batch of batchesOf(logs, BATCH))
      for (const log of await logsIn(batch)) {
        const [own, ofDatabase] = [await actions.get(log.path), await actions.get(databaseOf(log.path))];
        if (own && own !== "LEFT" && own !== "KEPT") continue;
        const step = await this.stepOf(log, ofDatabase || undefined, comparison);
        if (step) await added.push(step);
        if (step?.action === "DELETED" && !own && (await this.isWalked(log.path))) selection.dropExtra(log.path);
      }
    const replaced = await spill.setOf(added, ({ path }) => [path]);
    const kept = spill.list<RestoreStep>();
    for await (const step of wanted) if (!(await replaced.has(step.path))) await kept.push(step);
    return chained(kept, added);
  }

  /** A restore in place has met each log that it selects, so only the others cost a lookup. */
  private async suspectsOf({ path, type, action, seen }: RestoreStep): Promise<FilePath[]> {
    const { tree, target, rescue } = this.job.request;
    if (type !== "file") return [];
    if (action === "LEFT" || action === "KEPT") return isDatabaseLog(path) ? [path] : [];
    if (rescue) return action === "RESTORED" ? logsOf(path) : [];
    if (!tree || (target !== undefined && isFileState(seen))) return logsOf(path);
    const outside: FilePath[] = [];
    for (const log of this.globs.length > 0 ? logsOf(path) : []) if (!(await this.selects(log))) outside.push(log);
    return outside;
  }

  /** Those of `paths` whose source was a log at the point. */
  private async goneAmong(paths: readonly FilePath[]): Promise<DatabaseLog[]> {
    const { dependencies, job } = this;
    const logs: DatabaseLog[] = [];
    const sources: FilePath[] = [];
    const targets: FilePath[] = [];
    for (const path of paths) {
      const source = this.sourceOf(path);
      if (problemOfPath(source) || !dependencies.rights.allows(job, "read", source)) continue;
      if (!(await this.isInSnapshot(source))) continue;
      sources.push(source);
      targets.push(path);
    }
    for (const [at, then] of (sources.length > 0 ? await this.past.of(sources) : []).entries())
      if (then.held.is === "content" && (await wasLog(dependencies, then.held.source)) && (await this.fits(then)))
        logs.push(goneLog(targets[at] as FilePath));
    return logs;
  }

  /**
   * Whether the history has a log and its database as one state. SQLite may have deleted the log unseen, before the
   * database got a further revision, which the log would corrupt.
   */
  private async fits({ path, held, isCaptured }: PastPath): Promise<boolean> {
    if (this.job.request.snapshot) return true;
    const [database] = await this.past.of([databaseOf(path)]);
    if (held.is !== "content" || database?.held.is !== "content") return false;
    if (held.source.stamp) return true;
    // The capture that has seen the log vouches for no revision that came after it, as by a capture of the database alone.
    const capture = isCaptured ? await this.point.captures?.of(path) : undefined;
    const { revision } = database;
    if (capture && revision?.isCaptured && revision.record.timeMs <= capture.foundMs) return true;
    return held.source.timeMs >= database.held.source.timeMs;
  }

  /** `ofDatabase` is the action of the database's step. An unchanged file may have none. */
  private async stepOf(
    log: DatabaseLog,
    ofDatabase: RestoreStep["action"] | undefined,
    comparison: RestoreComparison,
  ): Promise<RestoreStep | undefined> {
    const { request } = this.job;
    const database = databaseOf(log.path);
    const isRestored = ofDatabase === "RESTORED";
    // A rescue keeps newer work, and takes no file back on a guess. So it only names the log.
    const mayReplace =
      kindOf(request).replacesLogs && (request.overwrite === "always" || request.overwrite === "if-changed");
    // An unchanged database counts, too: all its newer commits may be in the log.
    if (!isRestored && !(mayReplace && (ofDatabase ? ofDatabase === "UNCHANGED" : await this.isAsThen(database))))
      return undefined;
    const stays = left({ ...blank, path: log.path, type: "file", action: "LEFT" }, log.warning);
    const source = this.sourceOf(log.path);
    const [then] = (await this.isInSnapshot(source)) ? await this.past.of([source]) : [];
    const held = then?.held;
    const content = held?.is === "content" && held.source.type === "file" ? held.source : undefined;
    if (content?.stamp && request.target === undefined) return undefined;
    const [step] = await comparison.stepsOf([{ target: log.path, source: content }]);
    if (!step || step.action === "UNCHANGED") return undefined;
    const isInDoubt = !log.live || (!isRestored && (held?.is === "unknown" || then?.isAhead));
    if ((!log.isGone && (isInDoubt || !mayReplace)) || (await this.isExcluded(source))) return stays;
    const note = step.action === "DELETED" ? REMOVED : step.note;
    return { ...step, note, ...(isRestored && step.change && { round: 1, follows: database }) };
  }

  private async isAsThen(database: FilePath): Promise<boolean> {
    if (!(await this.selects(database))) return false;
    const [then] = await this.past.of([this.sourceOf(database)]);
    return then?.held.is === "content" && then.held.source.type === "file";
  }

  private sourceOf(path: FilePath): FilePath {
    const { path: top, target = top } = this.job.request;
    return `${top}${path.slice(target.length)}` as FilePath;
  }

  private async selects(path: FilePath): Promise<boolean> {
    const { path: top, target = top, tree } = this.job.request;
    if (path !== target && !(tree && isBelow(path, target))) return false;
    for (const each of this.globs) if (!(await each.selects(this.sourceOf(path)))) return false;
    return true;
  }

  /** Whether the selection has counted the path, if it is extra. */
  private async isWalked(path: FilePath): Promise<boolean> {
    return this.job.request.target === undefined && (await this.selects(path));
  }

  /** A snapshot says nothing about a log that is no part of it, and an older revision of that log would not fit. */
  private async isInSnapshot(source: FilePath): Promise<boolean> {
    const { snapshot } = this.job.request;
    return !snapshot || (isBelow(source, snapshot.path) && (await globsOf(snapshot).selects(source)));
  }

  /** The caller has asked that the path is not touched. */
  private async isExcluded(source: FilePath): Promise<boolean> {
    const { path, tree, exclude } = this.job.request;
    if (!tree || exclude.length === 0 || !isBelow(source, path)) return false;
    return !(await new TreeGlobs({ path, tree, include: [], exclude }).selects(source));
  }
}
