import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import { RemainingReason, RemainingRevisionSchema, RevisionRangeSchema } from "#gen/recovery_service_pb.js";
import { ArgumentInvalidError, BackupVersionError, PathNotFoundError } from "../../errors/index.js";
import { nothingToPurge, type Purged } from "../../history/purge/purge.js";
import { PurgeProgress } from "../../history/purge/purge-progress.js";
import { storedError } from "../../jobs/stored-error.js";
import type { KeptName } from "../../model/paths/kept-name.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Snapshot } from "../../model/snapshot.js";
import type { ApiDependencies } from "../dependencies.js";
import { AnswerBudget, fitting } from "../grpc/answer-size.js";
import { canonicalPath, checkPosition, checkRequestId, checkVolume, refuse } from "../grpc/fields.js";
import type { Handler } from "../grpc/services.js";
import { toRanges } from "./retention-policies.js";

const UNREACHED_MAX = 100;
const ONLY_JOBS = "The path had no revisions left, so only jobs were searched for its name.";
const IN_SNAPSHOTS =
  "Snapshots keep revisions. `rewrite_snapshots` takes the path out of them, and they keep all else.";

export const purgeRevisions =
  (on: ApiDependencies): Handler<"purgeRevisions"> =>
  async (request, { signal, rights, audit }) => {
    const { volumeName, mirror } = on;
    const { recursive: isRecursive, keepLive: keepsLive, dryRun } = request;
    checkVolume(request.volume, volumeName);
    const path = canonicalPath(request.path);
    const revision = checkPosition(request.revision, "revision");
    if (revision > 0 && isRecursive) refuse("revision", "is not allowed with recursive");
    if (revision > 0 && keepsLive) refuse("revision", "is not allowed with keep_live");
    // An edit needs the right to delete the snapshot, which may be all that keeps its files. Its tree lies above or in
    // `path`.
    const mayDelete = ({ path: tree }: Snapshot) => rights.demandTree("delete", tree);
    const permitEdit = request.rewriteSnapshots ? mayDelete : undefined;
    const redact = () => redactJobs(on, dryRun || revision > 0 ? undefined : path, signal);
    const inMirror = mirror && { mirrorLeaveTime: timestampFromMs(mirror.leaveMs) };
    const progress = new PurgeProgress();
    using _shown = showAs(on.history.purges, checkRequestId(request.progressId, "progress_id"), progress);
    if (!dryRun) await on.mutations.uploads.removeAbandonedIn(path);
    let purged: Purged;
    try {
      if (!(await on.history.isPurgeOpen({ path, revision }))) await checkTarget(on, path, revision);
      purged = await on.history.purge({ path, revision, isRecursive, keepsLive, permitEdit, dryRun, signal, progress });
    } catch (error) {
      // Retention or an interrupted purge may have forgotten the path, and left its name in jobs.
      const jobs = hasNoRevisions(error) ? await redact() : undefined;
      if (!jobs || jobs.edited + jobs.kept.length === 0) throw error;
      const ofJobs = { jobsEdited: BigInt(jobs.edited), keptNames: toKeptNames(jobs.kept) };
      return { complete: true, warnings: [ONLY_JOBS], ...inMirror, ...ofJobs };
    }
    // The report must survive a failure here: on a full volume, no later purge can find the copies again.
    const failures: string[] = [];
    const jobs = await redact().catch((error: unknown) => {
      const { reason } = storedError(error);
      failures.push(`Jobs may still name the purged paths, because their search failed with ${reason}. Purge again.`);
      return { edited: 0, kept: [] };
    });
    if (!dryRun)
      await on.alarmCounts.afterPurge(path).catch((error: unknown) => {
        failures.push(
          `Alarms may still count the purged paths, because their check failed with ${storedError(error).reason}.`,
        );
      });
    const { edited } = purged;
    if (purged.removed.revisions + purged.removed.paths + edited.length + jobs.edited === 0) audit?.changesNothing();
    const { runs, isTruncated } = purged.removed.list();
    const ranges = toRanges(runs.filter((run) => rights.mayRead(run.path)));
    const left = purged.remaining
      .filter((each) => rights.mayRead(each.path))
      .map((each) => ({
        path: each.path,
        revision: BigInt(each.revision),
        reason: RemainingReason[each.reason],
        snapshots: [...each.snapshots],
        movedOut: each.isMovedOut === true,
      }));
    // Fill the response with the revisions that the purge could not remove first. If it is too large, the list of
    // removed revisions is then the one to be truncated.
    const budget = new AnswerBudget();
    const remaining = fitting(RemainingRevisionSchema, left, budget);
    const removed = fitting(RevisionRangeSchema, ranges, budget);
    const hidden = purged.remaining.length - left.length;
    const names = purged.formerPaths.map((each) => (rights.mayRead(each) ? each : "a path that you may not read"));
    const former = [...new Set(names)].map(
      (name) => `The revisions from before a move stay at ${name}, until that is purged.`,
    );
    return {
      complete: purged.remaining.length + purged.unreached.length === 0,
      revisionsRemoved: BigInt(purged.removed.revisions),
      bytesRemoved: BigInt(purged.removed.sizeBytes),
      pathsForgotten: BigInt(purged.removed.paths),
      removed,
      remaining,
      unreached: purged.unreached.slice(0, UNREACHED_MAX),
      warnings: [
        ...purged.warnings,
        ...former,
        ...failures,
        ...(left.some(({ reason }) => reason === RemainingReason.SNAPSHOT) && !permitEdit ? [IN_SNAPSHOTS] : []),
        ...edited.flatMap(({ name, role }) =>
          role?.is === "good state"
            ? `${name} is the good state of an open alarm. Its rescue leaves out the path, and the alarm ends if it has no other losses.`
            : [],
        ),
        ...(hidden > 0 ? ["Revisions remain at paths that you may not read."] : []),
      ],
      ...inMirror,
      editedSnapshots: edited.map(({ name }) => name),
      jobsEdited: BigInt(jobs.edited),
      keptNames: toKeptNames([...purged.keptNames, ...jobs.kept]),
      truncated:
        isTruncated || purged.hasMoreRemaining || removed.length < ranges.length || remaining.length < left.length,
    };
  };

/** Lets GetReport find `progress` until disposal. A repeated call takes the id over. */
function showAs(purges: Map<string, PurgeProgress>, id: string, progress: PurgeProgress): Disposable {
  if (id !== "") purges.set(id, progress);
  return { [Symbol.dispose]: () => void (purges.get(id) === progress && purges.delete(id)) };
}

async function checkTarget({ restores, revisions }: ApiDependencies, path: FilePath, revision: number): Promise<void> {
  if (!(await restores.isKnown(path))) throw nothingToPurge(path);
  const head = revision > 0 ? (await revisions.head(path))?.change : undefined;
  if (revision > (head?.revision ?? 0)) throw new BackupVersionError({ path, revision });
  if (revision === head?.revision)
    refuse(
      "revision",
      head.content
        ? "is the newest one, which stays; overwrite or delete the file first, through the service"
        : "is the newest one, and has no content; without a revision, a purge removes a deleted path altogether",
      head.content ? undefined : "content",
    );
}

const hasNoRevisions = (error: unknown): boolean =>
  error instanceof PathNotFoundError || (error instanceof ArgumentInvalidError && error.metadata.lacks === "revisions");

/** Takes the forgotten paths at and below `top` out of the jobs of all kinds. */
async function redactJobs(on: ApiDependencies, top: FilePath | undefined, signal: AbortSignal) {
  const isGone = (path: FilePath) => on.restores.isGone(path);
  const all = { edited: 0, kept: [] as KeptName[] };
  if (top)
    for (const jobs of [on.restores, on.treeJobs, on.captureJobs]) {
      const { edited, kept } = await jobs.redact({ top, isGone, signal });
      all.edited += edited;
      all.kept = all.kept.concat(kept);
    }
  return all;
}

const toKeptNames = (kept: readonly KeptName[]) =>
  kept.slice(0, UNREACHED_MAX).map(({ place, why, leaveMs }) => ({
    place,
    reason: why,
    ...(leaveMs && { leaveTime: timestampFromMs(leaveMs) }),
  }));
