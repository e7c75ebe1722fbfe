import {
  RestoreAction,
  type RestoreItem,
  type RestoreOptions,
  type RestoreProgress,
  RestoreState,
  SafefileError,
  type StartRestoreResponse,
} from "@safefile/client";
import { type CommandContext, count, volumePath } from "../command-context.js";
import { asOfFrom, type PointFlags } from "../commands/point.js";
import { CliError, EXIT } from "../failure.js";
import { shownName } from "../names.js";
import { Reasons } from "../reasons.js";
import { itemDocument, nameOf, progressDocument, sizeText } from "../shown.js";
import { treeExcludes, withoutRepeats } from "../tree-excludes.js";
import { confirmDrops, proposeMakeRoom, spaceLines } from "./space.js";
import { checkComplete, checkFinished, followJob } from "./watch.js";

export interface RestoreFlags extends PointFlags {
  readonly tree?: boolean;
  readonly to?: string;
  readonly include?: string[];
  readonly exclude?: string[];
  readonly excludeFrom?: string[];
  readonly deleteExtra?: boolean;
  readonly keepTimes?: boolean;
  readonly overwrite: RestoreOptions["overwrite"];
  readonly allowWriters?: boolean;
  readonly makeRoom?: boolean;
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

/** `restore PATH` to a point in the past. Retries as a tree if the service reports that the path is a directory. */
export async function restoreAt(context: CommandContext, typed: string, flags: RestoreFlags): Promise<void> {
  const { client, signal } = context;
  if (flags.deleteExtra && (flags.to !== undefined || flags.overwrite === "never"))
    throw new CliError(
      "--delete-extra goes neither with --to nor with --overwrite never. Nothing was done.",
      EXIT.usage,
    );
  const targetPath = flags.to === undefined ? "" : volumePath(flags.to);
  // Reject the root as a target, because the service would read its empty path as "restore in place".
  if (flags.to !== undefined && targetPath === "")
    throw new CliError("--to needs the new path of the file or tree, and the root cannot be that.", EXIT.usage);
  const path = volumePath(typed);
  const exclude = await treeExcludes(context, path, flags);
  const start = (more: Partial<RestoreOptions>) => {
    const options = { ...flags, exclude, asOf: asOfFrom(flags)!, targetPath, signal, ...more };
    return client
      .startRestore(path, { ...options, tree: path === "" || isAboutTree(flags) })
      .catch((error: unknown) => {
        if (!(error instanceof SafefileError && error.metadata.field === "tree")) throw error;
        return client.startRestore(path, { ...options, tree: true });
      });
  };
  const asks = flags.makeRoom && !flags.yes && !flags.dryRun;
  const planId = asks ? await planWithDrops(context, start) : undefined;
  if (planId) {
    await confirmDrops(context, planId);
    return await applyPlan(context, planId, { ...flags, yes: true });
  }
  let started: StartRestoreResponse | undefined;
  try {
    // `asks` means that the user must confirm before --make-room drops any data. If it is set here, the dry run found
    // nothing to drop, so no question was asked. Turn `makeRoom` off then: if free space has shrunk since, the real run
    // must not drop data without confirmation.
    started = await start(asks ? { makeRoom: false } : {});
    if (flags.makeRoom && !asks && !started.restore?.request?.makeRoom)
      context.output.doubt(path, "this replica is too old for --make-room, and drops nothing");
    await showStarted(context, started, flags);
  } catch (error) {
    await proposeMakeRoom(context, path, flags, started?.restoreId, error);
    throw error;
  }
}

/**
 * Makes a dry run that lists the data which `--make-room` would drop to free space. Returns the id of that dry run, or
 * undefined if nothing would be dropped.
 */
async function planWithDrops(
  context: CommandContext,
  start: (more: Partial<RestoreOptions>) => Promise<StartRestoreResponse>,
): Promise<string | undefined> {
  if (!context.output.isAttended)
    throw new CliError(
      "--make-room drops data for good. Nothing was done; try --dry-run, then give --yes.",
      EXIT.usage,
    );
  const { restoreId } = await start({ dryRun: true, requestId: undefined });
  const last = await listDrops(context, restoreId);
  await checkFinished(context, restoreId, last);
  if (last.room?.fits === false) checkComplete(restoreId, last, {});
  return last.contentsDropped > 0n ? restoreId : undefined;
}

const listDrops = (context: CommandContext, planId: string) =>
  followJob(context, planId, { label: "plan", dryRun: true, notableOnly: true }, async () => {});

/** Whether an option is given that only a directory takes. */
const isAboutTree = ({ tree, include, exclude, excludeFrom, deleteExtra }: RestoreFlags): boolean =>
  Boolean(tree || include || exclude || excludeFrom || deleteExtra);

/** `apply-plan PLAN_ID` */
export async function applyPlan(
  context: CommandContext,
  planId: string,
  flags: Pick<RestoreFlags, "requestId" | "lockId" | "watch" | "yes">,
): Promise<void> {
  const { client, signal } = context;
  const { requestId, lockId } = flags;
  if (!flags.yes) await confirmDrops(context, planId, () => listDrops(context, planId));
  await showStarted(context, await client.startPlan(planId, { requestId, lockId, signal }), flags);
}

async function showStarted(
  context: CommandContext,
  { restoreId, restore: started }: StartRestoreResponse,
  flags: Pick<RestoreFlags, "dryRun" | "watch">,
): Promise<void> {
  const { output } = context;
  for (const warning of withoutRepeats(started?.warnings)) output.doubt(started?.request?.path ?? "", warning);
  if (!flags.watch) {
    const state = nameOf(RestoreState, started?.progress?.state ?? RestoreState.PENDING);
    await output.result(
      { restoreId, state },
      `restore ${restoreId} is ${state}; see ${output.proposal`jobs watch ${restoreId}`}`,
    );
    return;
  }
  await output.item({ event: "started", restoreId });
  output.note(`restore ${restoreId}${flags.dryRun ? " (dry run: nothing is changed)" : ""}`);
  await watchRestore(context, restoreId, { dryRun: flags.dryRun ?? false, isPlan: flags.dryRun ?? false });
}

/** `watch-restore RESTORE_ID`. `restore` does the same unless --no-watch is given. */
export async function watchRestore(
  context: CommandContext,
  restoreId: string,
  flags: { readonly dryRun?: boolean; readonly isPlan?: boolean; readonly cursor?: string },
): Promise<void> {
  const { output } = context;
  const { dryRun = await isDryRun(context, restoreId), isPlan, cursor = "" } = flags;
  const notes = new Reasons();
  const failures = new Reasons();
  let named = 0n;
  const notableOnly = !dryRun && !output.json;
  const last = await followJob(
    context,
    restoreId,
    { label: "restore", cursor, notableOnly, dryRun },
    async (item, seen) => {
      const isFew = item.note === "" || notes.add(item.path, shownName(item.note));
      const isShown = dryRun ? !QUIET.has(item.action) : item.action === RestoreAction.LEFT && isFew;
      await output.item(
        { event: "item", cursor: seen, ...itemDocument(item) },
        isShown ? itemLine(item, dryRun) : undefined,
      );
      if (item.action === RestoreAction.LEFT || item.action === RestoreAction.FAILED) named += 1n;
      if (item.action === RestoreAction.FAILED) failures.add(item.path, failureText(item));
    },
  );
  for (const line of [...notes.lines, ...failures.lines]) output.note(line);
  if (last.filesFailed + last.filesLeft > named && cursor === "") output.note(`safefile: ${HIDDEN}`);
  await output.item({ event: "end", restoreId, ...progressDocument(last) }, summary(last, dryRun));
  for (const line of remarksOn(last, dryRun)) output.note(`safefile: ${line}`);
  for (const line of spaceLines(last, dryRun)) output.note(line);
  const hasChanges = last.filesRestored + last.filesDeleted > 0n;
  if (hasChanges && !dryRun && last.contentsDropped === 0n)
    output.note(`${output.proposal`undo --restore ${restoreId}`} takes this back`);
  await checkFinished(context, restoreId, last);
  if (hasChanges && isPlan && last.room?.fits !== false)
    output.note(`${output.proposal`apply-plan ${restoreId}`} does exactly this`);
  checkComplete(restoreId, last, {
    nothing_selected:
      "`safefile log` shows since when a file has revisions; --include takes names relative to the path.",
  });
}

/**
 * Whether the job is a dry run. Returns false if the lookup fails, because an older replica does not implement
 * GetRestore. Other errors are not lost: the caller watches the job next, and that call fails in the same way.
 */
async function isDryRun({ client, signal }: CommandContext, restoreId: string): Promise<boolean> {
  const found = await client.getRestore(restoreId, { signal }).catch(() => undefined);
  return found?.request?.dryRun ?? false;
}

export const HIDDEN = "Paths that you may not read are not named; the audit trail has those that were refused.";

function itemLine(item: RestoreItem, dryRun: boolean): string {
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
  if (progress.filesFailed > 0n) parts.push(`${progress.filesFailed} failed`);
  return `${parts.join(", ")}; ${sizeText(Number(progress.bytesDone))}`;
}
