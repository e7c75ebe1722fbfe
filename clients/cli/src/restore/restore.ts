import {
  RestoreAction,
  type RestoreItem,
  type RestoreOptions,
  type RestoreProgress,
  RestoreState,
  restoreError,
  SafefileError,
  type StartRestoreResponse,
} from "@safefile/client";
import { asHint } from "#services/model/async/hint.js";
import { sizeText } from "#services/model/size-text.js";
import { type CommandContext, count, volumePath } from "../command-context.js";
import { asOfFrom, type PointFlags } from "../commands/point.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import { Reasons } from "../reasons.js";
import { itemDocument, nameOf, progressDocument } from "../shown.js";
import { treeExcludes, treeIncludes, withoutRepeats } from "../tree-excludes.js";
import { finishLines } from "./finish.js";
import { checkSaveTo, saveDrops } from "./save-drops.js";
import { confirmDrops, proposeMakeRoom, savingLine, spaceLines } from "./space.js";
import { checkComplete, checkFinished, followJob } from "./watch.js";

export interface RestoreFlags extends PointFlags {
  readonly tree?: boolean;
  readonly to?: string;
  readonly include?: string[];
  readonly exclude?: string[];
  readonly excludeFrom?: string[];
  readonly deleteExtra?: boolean;
  readonly rescue?: boolean;
  readonly undelete?: boolean;
  readonly keepTimes?: boolean;
  readonly overwrite: RestoreOptions["overwrite"];
  readonly allowWriters?: boolean;
  readonly makeRoom?: boolean;
  readonly saveTo?: string;
  readonly yes?: boolean;
  readonly dryRun?: boolean;
  readonly requestId?: string;
  readonly lockId?: string;
  readonly watch: boolean;
}

const VERBS: Readonly<Partial<Record<RestoreAction, readonly [done: string, planned: string]>>> = {
  [RestoreAction.RESTORED]: ["restored", "would restore"],
  [RestoreAction.DELETED]: ["deleted", "would delete"],
  [RestoreAction.FAILED]: ["failed", "would fail"],
  [RestoreAction.LEFT]: ["left alone", "would leave alone"],
};

/** Actions that a dry run counts but does not print, so that it lists only changes. */
const QUIET: ReadonlySet<RestoreAction> = new Set([RestoreAction.UNCHANGED, RestoreAction.KEPT]);

/** Saving can take hours. If others fill the volume meanwhile, `--save-to` makes up to this many plans. */
const PLANS_MAX = 3;

/** `restore PATH` to a point in the past. */
export async function restoreAt(context: CommandContext, typed: string, flags: RestoreFlags): Promise<void> {
  const { client, signal } = context;
  if (flags.deleteExtra && flags.overwrite === "never")
    throw new CliError("--delete-extra does not go with --overwrite never. Nothing was done.", EXIT.usage);
  const targetPath = flags.to === undefined ? "" : volumePath(flags.to);
  // Reject the root as a target, because the service would read its empty path as "restore in place".
  if (flags.to !== undefined && targetPath === "")
    throw new CliError("--to needs the new path of the file or tree, and the root cannot be that.", EXIT.usage);
  const path = volumePath(typed);
  const include = await treeIncludes(context, path, flags);
  const exclude = await treeExcludes(context, path, flags);
  const start = (more: Partial<RestoreOptions>) => {
    const options = { ...flags, include, exclude, asOf: asOfFrom(flags)!, targetPath, signal, ...more };
    return client.startRestore(path, { ...options, tree: path === "" || isAboutTree(flags), treeIfDirectory: true });
  };
  const { saveTo } = flags;
  await checkSaveTo(context, flags);
  const plansFirst = flags.makeRoom && !flags.dryRun && (saveTo !== undefined || !flags.yes);
  if (plansFirst && (await restoreByPlan(context, start, flags))) return;
  let started: StartRestoreResponse | undefined;
  try {
    // If `plansFirst` is set here, the dry run found nothing to drop. Turn `makeRoom` off then: if free space has shrunk
    // since, the job must not drop data that nobody has saved or confirmed.
    started = await start(plansFirst ? { makeRoom: false } : {});
    await showStarted(context, started, flags);
  } catch (error) {
    await proposeMakeRoom(context, path, flags, started?.restoreId, error);
    throw error;
  }
}

/**
 * Makes a dry run of `--make-room`, saves its drops or asks about them, and applies exactly that plan. Returns false, and
 * changes nothing, if nothing would be dropped.
 */
async function restoreByPlan(
  context: CommandContext,
  start: (more: Partial<RestoreOptions>) => Promise<StartRestoreResponse>,
  flags: RestoreFlags,
): Promise<boolean> {
  const { client, output, signal } = context;
  const savesDrops = flags.saveTo !== undefined;
  if (!savesDrops && !output.isAttended)
    throw new CliError(
      "--make-room drops data for good. Nothing was done; give --save-to DIRECTORY to save that data first, or try --dry-run and give --yes to its apply-plan.",
      EXIT.usage,
    );
  for (let plans = 1; ; plans++) {
    const { restoreId: planId } = await start({ dryRun: true, requestId: undefined });
    const last = await listDrops(context, planId, savesDrops);
    checkFinished(planId, last);
    if (last.room?.fits === false) checkComplete(planId, last, {});
    if (last.contentsDropped === 0n) return false;
    if (!savesDrops) await confirmDrops(context, planId);
    const started = await startPlan(context, planId, flags);
    try {
      await showStarted(context, started, flags);
      return true;
    } catch (error) {
      if (!savesDrops || plans === PLANS_MAX || !(error instanceof CliError) || signal.aborted) throw error;
      if ((await client.getRestore(started.restoreId, { signal })).progress?.room?.fits !== false) throw error;
      output.note("The volume has less free space than the plan found, so a new plan is made.");
    }
  }
}

const listDrops = (context: CommandContext, planId: string, savesDrops = false) =>
  followJob(context, planId, { label: "plan", dryRun: true, notableOnly: true, savesDrops }, async () => {});

/** Whether an option is given that only a directory takes. */
const isAboutTree = ({ tree, include, exclude, excludeFrom, deleteExtra }: RestoreFlags): boolean =>
  Boolean(tree || include || exclude || excludeFrom || deleteExtra);

/** `apply-plan PLAN_ID` */
export async function applyPlan(
  context: CommandContext,
  planId: string,
  flags: Pick<RestoreFlags, "requestId" | "lockId" | "watch" | "yes" | "saveTo">,
): Promise<void> {
  await checkSaveTo(context, flags);
  if (flags.saveTo === undefined && !flags.yes) await confirmDrops(context, planId, () => listDrops(context, planId));
  await showStarted(context, await startPlan(context, planId, flags), flags);
}

/** `jobs finish JOB_ID`. Each part of a deleted directory is a job, and the service keeps at most five. */
export async function finishRestore(
  context: CommandContext,
  jobId: string,
  { dryRun = false, lockId }: Pick<RestoreFlags, "dryRun" | "lockId">,
): Promise<void> {
  const { client, signal } = context;
  const started = await client.finishRestore(jobId, { dryRun, lockId, signal });
  const isDryRun = started.restore?.request?.dryRun ?? dryRun;
  const last = await showStarted(context, started, { dryRun: isDryRun, watch: true, goesOn: !isDryRun });
  if (!last?.complete) await finishRestore(context, started.restoreId, { lockId });
}

/** Starts the job of a plan. With `saveTo`, it first saves what the plan drops. */
async function startPlan(
  context: CommandContext,
  planId: string,
  { requestId, lockId, saveTo }: Pick<RestoreFlags, "requestId" | "lockId" | "saveTo">,
): Promise<StartRestoreResponse> {
  const { client, signal } = context;
  const unsavedPaths = saveTo === undefined ? undefined : await saveDrops(context, planId, saveTo);
  return await client.startPlan(planId, { requestId, lockId, unsavedPaths, signal });
}

async function showStarted(
  context: CommandContext,
  { restoreId, restore: started }: StartRestoreResponse,
  flags: Pick<RestoreFlags, "dryRun" | "watch" | "saveTo"> & { readonly goesOn?: boolean },
): Promise<RestoreProgress | undefined> {
  const { output } = context;
  for (const warning of withoutRepeats(started?.warnings)) output.doubt(started?.request?.path ?? "", warning);
  if (!flags.watch) {
    const state = nameOf(RestoreState, started?.progress?.state ?? RestoreState.PENDING);
    await output.result(
      { restoreId, state },
      `restore ${restoreId} is ${state}; see ${output.proposal`jobs watch ${restoreId}`}`,
    );
    return undefined;
  }
  await output.item({ event: "started", restoreId });
  output.note(`restore ${restoreId}${flags.dryRun ? " (dry run: nothing is changed)" : ""}`);
  const { dryRun = false, saveTo, goesOn } = flags;
  const isPlannedAnew = started?.request?.rescue === true && !started.request.makeRoom;
  return await watchRestore(context, restoreId, { dryRun, isPlan: dryRun, isOwn: true, isPlannedAnew, saveTo, goesOn });
}

/** Follows a restore to its end, and throws unless it is complete. */
export async function watchRestore(
  context: CommandContext,
  restoreId: string,
  flags: {
    readonly dryRun: boolean;
    readonly isPlan?: boolean;
    /** Whether this command has started the job. */
    readonly isOwn?: boolean;
    /** Whether `apply-plan` compares the tree again, as for a rescue. */
    readonly isPlannedAnew?: boolean;
    readonly saveTo?: string;
    /** Whether the command adds the missing parts of a deleted directory by itself. */
    readonly goesOn?: boolean | undefined;
  },
): Promise<RestoreProgress> {
  const { output } = context;
  const { dryRun, isPlan, saveTo } = flags;
  const notes = new Reasons();
  const failures = new Reasons();
  let named = 0n;
  const notableOnly = !dryRun && !output.json;
  const last = await followJob(
    context,
    restoreId,
    { label: "restore", notableOnly, dryRun, savesDrops: saveTo !== undefined && !dryRun },
    async (item, seen) => {
      const isFew = item.note === "" || notes.add(item.path, shownName(item.note));
      const isShown = dryRun ? item.narrowed || !QUIET.has(item.action) : item.action === RestoreAction.LEFT && isFew;
      await output.item(
        { event: "item", cursor: seen, ...itemDocument(item) },
        isShown ? itemLine(item, dryRun) : undefined,
      );
      if (item.action === RestoreAction.LEFT || item.action === RestoreAction.FAILED) named += 1n;
      if (item.action === RestoreAction.FAILED) failures.add(item.path, failureText(item));
    },
  );
  for (const line of [...notes.lines, ...failures.lines]) output.note(line);
  if (last.filesFailed + last.filesLeft > named) output.note(`safefile: ${HIDDEN}`);
  await output.item({ event: "end", restoreId, ...progressDocument(last) }, summary(last, dryRun));
  for (const line of remarksOn(last, dryRun)) output.note(`safefile: ${line}`);
  for (const line of spaceLines(last, dryRun, saveTo, !dryRun && !flags.isOwn)) output.note(line);
  const hasChanges = last.filesRestored + last.filesDeleted > 0n;
  const hasDrops = last.contentsDropped > 0n;
  if (hasChanges && !dryRun)
    output.note(
      hasDrops
        ? `${output.proposal`undo PATH --restore ${restoreId}`} brings back what the history has kept of the replaced and deleted files at PATH`
        : `${output.proposal`undo --restore ${restoreId}`} takes this back`,
    );
  if (!dryRun && last.incompleteError && !(flags.goesOn && lacksOnlyParts(restoreId, last))) {
    const ended = await asHint(context.client.getRestore(restoreId, { signal: context.signal }));
    for (const line of finishLines(output, ended)) output.note(line);
  }
  checkFinished(restoreId, last);
  if (isPlan && hasDrops) output.note(savingLine(context, restoreId, last, saveTo));
  const effect = flags.isPlannedAnew ? "compares the tree again, and takes back the damage" : "does exactly this";
  if (hasChanges && isPlan && last.room?.fits !== false && !(hasDrops && saveTo))
    output.note(`${output.proposal`apply-plan ${restoreId}`} ${effect}`);
  if (flags.goesOn && lacksOnlyParts(restoreId, last)) return last;
  checkComplete(restoreId, last, {
    nothing_selected:
      "`safefile log` shows since when a file has revisions; --include takes names relative to the path.",
  });
  return last;
}

const lacksOnlyParts = (restoreId: string, last: RestoreProgress): boolean =>
  restoreError(restoreId, last)?.metadata.cause === "parts_missing";

export const HIDDEN = "Paths that you may not read are not named; the audit trail has those that were refused.";

function itemLine(item: RestoreItem, dryRun: boolean): string {
  if (item.narrowed && item.action === RestoreAction.KEPT) return `would narrow ${item.path}`;
  if (dryRun && item.replaces)
    return `would replace ${item.path}${item.sourceRevision > 0n ? ` with revision ${item.sourceRevision}` : ""}`;
  const [done, planned] = VERBS[item.action] ?? [
    nameOf(RestoreAction, item.action),
    nameOf(RestoreAction, item.action),
  ];
  const isFromRevision = item.action === RestoreAction.RESTORED && item.sourceRevision > 0n;
  const source = isFromRevision ? ` to revision ${item.sourceRevision}` : "";
  return `${dryRun ? planned : done} ${item.path}${source}`;
}

export const failureLine = (item: RestoreItem): string => `safefile: ${item.path}: ${failureText(item)}`;

function failureText(item: RestoreItem): string {
  const error = item.error === undefined ? undefined : SafefileError.fromStatus(item.error);
  return `${error?.message ?? "failed"}${error?.reason === undefined ? "" : ` [${error.reason}]`}`;
}

/** Remarks on how the result differs from the original tree, apart from the paths reported individually. */
export function remarksOn(
  { pointNote, filesExtra, extraPaths, timesNotKept }: RestoreProgress,
  dryRun: boolean,
): string[] {
  const remarks = pointNote ? [pointNote] : [];
  if (filesExtra > 0n) {
    const names = [...extraPaths.map((path) => shownName(path)), ...(filesExtra > extraPaths.length ? ["…"] : [])];
    const files = count(Number(filesExtra), "newer file");
    const them = filesExtra === 1n ? "it" : "them";
    const stay = dryRun ? "would stay" : filesExtra === 1n ? "stays" : "stay";
    remarks.push(`${files} ${stay}, which did not exist then (${names.join(", ")}); --delete-extra deletes ${them}.`);
  }
  if (timesNotKept > 0n)
    remarks.push(
      `${count(Number(timesNotKept), "file")} ${dryRun ? "would get" : "got"} the present as modification time; --keep-times gives the old ones back.`,
    );
  return remarks;
}

export function summary(progress: RestoreProgress, dryRun: boolean): string {
  const would = dryRun ? "would be " : "";
  const parts = [
    `${count(Number(progress.filesRestored), "path")} ${would}restored`,
    `${progress.filesSkipped} needed nothing`,
  ];
  if (progress.filesDeleted > 0n) parts.push(`${progress.filesDeleted} ${would}deleted`);
  if (progress.filesLeft > 0n) parts.push(`${progress.filesLeft} ${would}left alone`);
  if (progress.filesFailed > 0n) parts.push(`${progress.filesFailed} ${dryRun ? "would fail" : "failed"}`);
  if (progress.incompleteError && progress.filesTotal > progress.filesDone)
    parts.push(`${progress.filesTotal - progress.filesDone} not reached`);
  return `${parts.join(", ")}; ${sizeText(Number(progress.bytesDone))}`;
}
