import { isFieldSet, toJson } from "@bufbuild/protobuf";
import { timestampFromMs } from "@bufbuild/protobuf/wkt";
import {
  OverwritePolicy,
  type StartRestoreRequest,
  StartRestoreRequestSchema,
  type UndoSelector,
} from "#gen/recovery_service_pb.js";
import { ArgumentInvalidError } from "../../errors/index.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { FormerGoodState } from "../../model/snapshot.js";
import { isPlannedAnew, type Overwrite, type RestoreRequest } from "../../restore/request.js";
import type { Restores } from "../../restore/restores.js";
import { RestoreStateError } from "../../restore/state-error.js";
import type { ApiDependencies } from "../dependencies.js";
import { resolveRestore } from "../deployed/restore.js";
import type { CallContext } from "../grpc/call.js";
import {
  canonicalDirectory,
  canonicalPath,
  checkGlobs,
  checkLabels,
  checkPriority,
  checkRequestId,
  checkVolume,
  readExcludes,
  readFencingLocks,
  readLockId,
  readUmask,
  refuse,
} from "../grpc/fields.js";
import { type PointParts, readSnapshot, readTime } from "../grpc/point.js";
import type { Handler } from "../grpc/services.js";
import { followedBy } from "../jobs.js";
import { linkWarnings } from "../snapshots/link-warnings.js";
import { suspectsFor } from "../snapshots/messages.js";
import { askedOf, toRestore } from "./messages.js";
import { readCause, releasesOf } from "./undo-selector.js";

const POLICIES: Readonly<Record<OverwritePolicy, Overwrite>> = {
  [OverwritePolicy.UNSPECIFIED]: "always",
  [OverwritePolicy.ALWAYS]: "always",
  [OverwritePolicy.NEVER]: "never",
  [OverwritePolicy.IF_CHANGED]: "if-changed",
  [OverwritePolicy.IF_NEWER]: "if-newer",
};

/** The paths are stored in the job's file, which each listing of jobs reads. */
const UNSAVED_PATHS_MAX = 1_000;

export const readOverwrite = (policy: OverwritePolicy, field = "overwrite_policy"): Overwrite =>
  POLICIES[policy] ?? refuse(field, "is a value that this server does not know");

export const startRestore =
  (on: ApiDependencies): Handler<"startRestore"> =>
  async (given, context) => {
    const { mutations, restores } = on;
    const { caller, traceId, rights } = context;
    checkVolume(given.volume, mutations.volumeName);
    const sent = await withTree(on, given, context);
    const requestId = checkRequestId(sent.requestId, "request_id");
    // `read` is the parsed request that the job runs. If its path leads through the symlink of a deploy, it is resolved
    // into the *release* directory behind that symlink. `shown` keeps the path as it was sent. Retries are compared
    // with `shown`, so that they still match after a deploy has switched the symlink.
    const { shown, read } = await readRequest(on, sent, context);
    const lockId = readLockId(sent.lockId, "lock_id");
    const fencingLocks = readFencingLocks(sent.fencingLockIds, "fencing_lock_ids");
    const releasableLocks = readFencingLocks(sent.releasableLockIds, "releasable_lock_ids");
    const umask = readUmask(sent.umask, "umask");
    const request = { ...read, identity: caller.identity, lockId, fencingLocks, releasableLocks, umask };
    mutations.enter();
    if (!request.undo && !request.planId) await restores.check(request);
    // If the volume hung during the steps above, the server has already answered this call with an error that says
    // "nothing was changed", and has aborted `signal`. The job must not start after that answer.
    context.signal.throwIfAborted();
    const asked = toJson(StartRestoreRequestSchema, {
      ...shown,
      volume: mutations.volumeName,
      lockId: "",
      fencingLockIds: [],
      releasableLockIds: [],
      umask: 0,
    });
    const view = await restores.start(
      { request, asked, requestId, traceId, groups: caller.groups },
      rights.permit(caller),
      async () => {
        if (request.planId) await restores.assertUnapplied(request.planId, requestId);
        if (sent.point.case === "finishId") await restores.assertUnfinished(sent.point.value, requestId);
        await mutations.assertLocksOfJob({ lockId, fencingLocks, releasableLocks }, context);
      },
    );
    context.audit?.starts(view);
    const { job } = view;
    return {
      restoreId: job.id,
      requestId: job.requestId || job.id,
      traceId: job.traceId,
      restore: await toRestore(view, restores, rights),
    };
  };

async function readRequest(
  on: ApiDependencies,
  sent: StartRestoreRequest,
  context: CallContext,
): Promise<{ shown: StartRestoreRequest; read: Omit<RestoreRequest, "identity"> }> {
  if (sent.point.case === "planId") return await readPlan(on, sent, sent.point.value, context);
  if (sent.point.case === "finishId") return await readRemainder(on, sent, sent.point.value, context);
  return { shown: sent, read: await readResolved(on, sent, context) };
}

/** Applies `tree_if_directory`. */
async function withTree(on: ApiDependencies, sent: StartRestoreRequest, context: CallContext) {
  if (!sent.treeIfDirectory || sent.tree || !sent.point.case?.startsWith("asOf")) return sent;
  try {
    await on.restores.check({ ...(await readResolved(on, sent, context)), identity: context.caller.identity });
    return sent;
  } catch (error) {
    if (!(error instanceof ArgumentInvalidError && error.metadata.field === "tree")) throw error;
    const request = { ...sent, tree: true };
    context.rights.admit(request);
    return request;
  }
}

/** Parses a request, resolves a deployed path to its release, and collects warnings. */
async function readResolved(on: ApiDependencies, sent: StartRestoreRequest, context: CallContext) {
  const { request, switchTo, missingRelease, warning } = await resolveRestore(on, sent, context);
  const read = { ...(await readRestore(request, on, context)), releases: await releasesOf(on, request, context) };
  const { snapshot } = read;
  const warnings = snapshot ? await linkWarnings(on, snapshot, context.rights) : [];
  if (warning) warnings.push(warning);
  const { hostRoot } = on.excludeCheck;
  warnings.push(...(await on.excludeCheck.warningsOfText(read.path, read.exclude)));
  const rescue = request.rescue ? await readRescue(on, read) : undefined;
  // An undo, or a point from before the mending, may bring back the damage of an alarm that is settled by now.
  const hasSettled = ({ outcome, settledMs = 0 }: FormerGoodState) =>
    outcome === "mended" && (read.undo !== undefined || read.asOfMs <= settledMs);
  const open = await on.alarms.scopesAt(read.path, { hasSettled });
  const alarms = open.filter(({ good }) => good.id !== snapshot?.id);
  if (snapshot && (await suspectsFor(on, context.rights, [snapshot]))(snapshot))
    warnings.push(`The snapshot ${snapshot.name} may hold the damage of an alarm.`);
  // `missingRelease` makes the job report that the snapshot has only the symlink, and not the release behind it. Omit
  // that for a snapshot with the role "good state", which the service keeps of a path where it has detected a loss. If
  // that path is just the symlink, the release was not lost, and restoring the symlink is enough.
  const isGood = rescue !== undefined || snapshot?.role?.is === "good state";
  return { ...read, switchTo, warnings, hostRoot, rescue, alarms, ...(!isGood && { missingRelease }) };
}

async function readRescue({ alarms }: ApiDependencies, read: Omit<RestoreRequest, "identity">) {
  if (read.target !== undefined || read.deleteExtra || read.overwrite !== "always")
    refuse("rescue", "is not allowed with target_path, delete_extra or a policy other than ALWAYS");
  const scope = read.snapshot && (await alarms.scopeOf(read.snapshot));
  return scope ?? refuse("rescue", "needs the good state of an alarm as as_of_snapshot; the incident names it");
}

/** Refuses the options of a request whose `point` names a job, since `owner` has them already. */
function refuseOthers(sent: StartRestoreRequest, point: string, others: readonly string[], owner: string): void {
  // The overwrite policy ALWAYS is tolerated, because clients send it by default.
  const policy = sent.overwritePolicy === OverwritePolicy.ALWAYS && "overwrite_policy";
  const locks = ["lock_id", "fencing_lock_ids", "releasable_lock_ids"];
  const allowed = ["volume", "request_id", "umask", ...locks, policy, point, ...others];
  const extra = StartRestoreRequestSchema.fields.find(
    (field) => !allowed.includes(field.name) && isFieldSet(sent, field),
  );
  if (extra) refuse(extra.name, `is not allowed with ${point}: ${owner} has its own options`);
}

async function readPlan(on: ApiDependencies, sent: StartRestoreRequest, planId: string, context: CallContext) {
  refuseOthers(sent, "plan_id", ["make_room", "unsaved_paths"], "the plan");
  const unsaved = readUnsaved(sent);
  const { job, status } = await on.restores.find(planId, followedBy(context));
  if (!job.request.dryRun) throw new RestoreStateError(planId, "is no dry run", "give the id of one");
  if (job.request.archive)
    throw new RestoreStateError(planId, "is the dry run of an import, whose archive is not kept", "import it again");
  if (!["SUCCEEDED", "PARTIALLY_FAILED"].includes(status.progress.state))
    throw new RestoreStateError(planId, "has not listed a whole plan", "wait for its end, or make a new dry run");
  const planned = askedOf(job);
  context.rights.admit(planned);
  const shown = { ...planned, dryRun: false, point: sent.point, unsavedPaths: sent.unsavedPaths };
  const read = isPlannedAnew(job.request)
    ? await readResolved(on, { ...planned, dryRun: false }, context)
    : job.request;
  return { shown, read: { ...read, dryRun: false, planId, unsaved, finishes: job.request.finishes } };
}

/** The request that takes up what the job `id` has left. */
async function readRemainder(on: ApiDependencies, sent: StartRestoreRequest, id: string, context: CallContext) {
  refuseOthers(sent, "finish_id", ["dry_run"], "the job");
  const view = await on.restores.find(id, followedBy(context));
  const remainder = await on.restores.remainderOf(view);
  if (!remainder) throw new RestoreStateError(id, "has left nothing that another job can take up", "see what it says");
  const { origin, part, missingParts } = remainder;
  const earlier = view.job.request;
  const asked = askedOf(origin);
  const dryRun = sent.dryRun || earlier.dryRun;
  // Nothing is dropped unless somebody has seen it in a dry run.
  const shown = { ...asked, requestId: sent.requestId, dryRun, makeRoom: dryRun && asked.makeRoom };
  if (part) {
    shown.point = { case: "asOfTime", value: timestampFromMs(part.timeMs) };
    shown.overwritePolicy = OverwritePolicy.NEVER;
    shown.deleteExtra = false;
  }
  context.rights.admit(shown);
  const finishes = earlier.dryRun ? earlier.finishes : id;
  return { shown, read: { ...(await readResolved(on, shown, context)), finishes, missingParts } };
}

function readUnsaved({ unsavedPaths, makeRoom }: StartRestoreRequest): FilePath[] | undefined {
  if (unsavedPaths.length === 0) return undefined;
  if (!makeRoom) refuse("unsaved_paths", "is allowed only with make_room");
  if (unsavedPaths.length > UNSAVED_PATHS_MAX)
    refuse("unsaved_paths", `has more than ${UNSAVED_PATHS_MAX} paths: make a new dry run`);
  return unsavedPaths.map((path) => canonicalPath(path, "unsaved_paths"));
}

async function readUndo(
  request: StartRestoreRequest,
  selector: UndoSelector,
  restores: Restores,
  context: CallContext,
) {
  if (request.targetPath !== "") refuse("target_path", "is not allowed with undo");
  if (request.deleteExtra) refuse("delete_extra", "is not allowed with undo");
  if (readOverwrite(request.overwritePolicy) !== "always") refuse("overwrite_policy", "is not allowed with undo");
  const undo = await readCause(selector, restores, context);
  const isCapture = undo.by === "operation" && (await restores.recordOf(undo.id))?.changes[0]?.captured !== undefined;
  return { undo, asOfMs: 0, keepTimes: request.keepTimes || undo.by === "restore" || isCapture };
}

type Parts = Pick<ApiDependencies, keyof PointParts>;

async function readRestore(
  request: StartRestoreRequest,
  parts: Parts,
  context: CallContext,
): Promise<Omit<RestoreRequest, "identity">> {
  const { tree } = request;
  const path = tree ? canonicalDirectory(request.path) : canonicalPath(request.path);
  const target = request.targetPath === "" ? undefined : canonicalPath(request.targetPath, "target_path");
  if (target && isNested(path, target)) refuse("target_path", "must not lie below path, nor above it");
  const overwrite = readOverwrite(request.overwritePolicy);
  if (!tree && request.include.length > 0) refuse("include", "is allowed only with tree");
  if (!tree && request.exclude.length > 0) refuse("exclude", "is allowed only with tree");
  if (request.deleteExtra && (!tree || overwrite === "never"))
    refuse("delete_extra", "is allowed only with tree, and not with NEVER");
  if (request.makeRoom && (target || request.point.case === "undo"))
    refuse("make_room", "is not allowed with target_path or undo");
  if (request.unsavedPaths.length > 0) refuse("unsaved_paths", "is allowed only with plan_id");
  return {
    path,
    tree,
    include: await checkGlobs(request.include, "include"),
    exclude: await readExcludes(request.exclude),
    overwrite,
    allowWriters: request.allowWriters,
    makeRoom: request.makeRoom,
    deleteExtra: request.deleteExtra,
    undelete: (request.undelete && tree && request.point.case === "asOfTime") || undefined,
    keepTimes: request.keepTimes,
    target,
    dryRun: request.dryRun,
    priority: checkPriority(request.priority, "priority"),
    labels: checkLabels(request.labels, "labels"),
    ...(await readPoint(request, path, parts, context)),
  };
}

async function readPoint(request: StartRestoreRequest, path: FilePath | "", parts: Parts, context: CallContext) {
  const { point } = request;
  const { restores, history } = parts;
  if (point.case === "asOfSnapshot") {
    const snapshot = await readSnapshot(point.value, "as_of_snapshot", path, context.rights, history);
    return { asOfMs: snapshot.timeMs, snapshot };
  }
  if (point.case === "undo") return await readUndo(request, point.value, restores, context);
  if (point.case === "asOfOperation") return { asOfMs: await restores.timeOf(point.value), asOfOperation: point.value };
  if (point.case !== "asOfTime")
    refuse("point", "is needed: as_of_time, as_of_operation, as_of_snapshot, undo, plan_id or finish_id");
  return { asOfMs: readTime(point.value, "as_of_time") };
}

const isNested = (left: string, right: string): boolean =>
  (right !== "" && isWithin(left, right)) || isWithin(right, left);
