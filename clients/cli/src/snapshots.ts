import { type Incident, type Snapshot, type SnapshotProgress, SnapshotRole } from "@safefile/client";
import { sizeText } from "#services/model/size-text.js";
import { noteAlarms, notingAlarms, openAlarms } from "./capture/open-alarms.js";
import { type CommandContext, count, volumePath } from "./command-context.js";
import { CliError, EXIT } from "./failure.js";
import { shellWord, shownName } from "./names.js";
import { Progress } from "./progress.js";
import { nameOf, timeText } from "./shown.js";
import { excludeText, noteStored, treeExcludes, withoutRepeats } from "./tree-excludes.js";
import { unsteadyLines } from "./unsteady.js";

const ROLES: Readonly<Partial<Record<SnapshotRole, string>>> = {
  [SnapshotRole.RESTORE_POINT]: "restore point",
  [SnapshotRole.PRECAUTION]: "kept for a while in case of an alarm",
  [SnapshotRole.GOOD_STATE]: "kept by an open alarm",
  [SnapshotRole.FORMER_GOOD_STATE]: "the good state of a closed alarm",
};

/** How many snapshots are fetched and printed at a time. */
const PAGE_SIZE = 1_000;

type Labels = Readonly<Record<string, string>>;

interface ListFlags {
  readonly label?: Labels;
  readonly limit?: number;
}

interface CreateFlags {
  /** In seconds. */
  readonly expires?: number;
  readonly exclude?: readonly string[];
  readonly excludeFrom?: readonly string[];
  readonly label?: Labels;
  readonly capture: boolean;
  readonly requestId?: string;
  readonly lockId?: string;
}

/** `snapshot create PATH NAME` */
export async function createSnapshot(context: CommandContext, typed: string, name: string, flags: CreateFlags) {
  const { client, output, signal } = context;
  const { expires, capture, requestId, lockId } = flags;
  const exclude = await treeExcludes(context, volumePath(typed), flags);
  let bar: Progress | undefined;
  let awaited = "";
  const onProgress = async ({ captured, entriesSeen, bytesRecorded, awaitedIncarnation }: SnapshotProgress) => {
    if (!captured) {
      bar ??= new Progress(output, "capture", context.progress);
      const bytes = { bytesDone: Number(bytesRecorded), bytesTotal: 0 };
      return await bar.update({ ...bytes, filesDone: 0, filesTotal: 0, filesExamined: Number(entriesSeen) });
    }
    bar?.stop();
    bar = undefined;
    if (awaitedIncarnation && awaitedIncarnation !== awaited && !output.json && (context.progress ?? output.isAttended))
      output.note(`The snapshot waits for the replica ${awaitedIncarnation}.`);
    awaited = awaitedIncarnation;
  };
  const options = { lifetimeMs: expires && expires * 1_000, exclude, skipCapture: !capture, requestId, lockId };
  const { snapshot, progress, leftOut, replayed, unsteadyPaths, warnings } = await client.snapshots
    .create(volumePath(typed), name, { ...options, labels: flags.label, onProgress, signal })
    .finally(() => bar?.stop())
    .catch(notingAlarms(context, volumePath(typed)));
  noteStored(context, snapshot.exclude, exclude);
  const entriesSeen = Number(progress?.entriesSeen ?? 0);
  const entriesRecorded = Number(progress?.entriesRecorded ?? 0);
  const bytesRecorded = Number(progress?.bytesRecorded ?? 0);
  const expiry = snapshot.expireTime ? `, until ${timeText(snapshot.expireTime)}` : "";
  const captured = `: ${entriesSeen} seen, ${entriesRecorded} captured (${sizeText(bytesRecorded)})`;
  await output.item(
    {
      ...{ ...documentOf(snapshot), replayed, entriesSeen, entriesRecorded, bytesRecorded },
      leftOut: leftOut.map(({ path, problem }) => ({ path, problem })),
      ...(unsteadyPaths.length > 0 && { unsteadyPaths }),
      ...(warnings.length > 0 && { warnings }),
    },
    ...leftOut.map(({ path, problem }) => `left out: ${shownName(path)} ${problem}`),
    ...withoutRepeats(warnings),
    ...unsteadyLines(unsteadyPaths, snapshot.unsteadyCount),
    ...(snapshot.unsteady
      ? [
          `unsteady: other programs kept changing ${unsteadyPlacesOf(snapshot)} while it was read, so the files there may not belong together`,
        ]
      : []),
    `${replayed ? "an earlier call made" : "made"} the snapshot ${name} of ${treeOf(snapshot)}${expiry}${capture && !replayed ? captured : ""}`,
  );
  if (capture) await noteAlarms(context, volumePath(typed));
  if (snapshot.leftOutCount > 0n)
    throw new CliError(
      `The snapshot ${name} is made, but its capture left out ${count(Number(snapshot.leftOutCount), "path")}. It has their last recorded state, if any. Fix the cause or give --exclude, and make another one.`,
      EXIT.partial,
    );
}

/** `snapshot list [PATH]` */
export async function listSnapshots(context: CommandContext, typed: string | undefined, flags: ListFlags) {
  const { output } = context;
  let alarms: readonly Incident[] | undefined;
  let width = 0;
  output.onlyPrints();
  for await (const snapshots of batchesOf(context, volumePath(typed ?? ""), flags)) {
    if (!output.json && snapshots.some(({ role }) => role === SnapshotRole.GOOD_STATE))
      alarms ??= await openAlarms(context, "");
    for (const { name } of snapshots) width = Math.max(width, name.length);
    await output.items(snapshots, documentOf, (each) => lineOf(each, width, alarmNote(each, alarms ?? [])));
  }
}

/** Yields the snapshots to list, oldest first. Those of a limit are fetched newest first, so they come as one batch. */
async function* batchesOf({ client, signal }: CommandContext, path: string, { label: labels, limit }: ListFlags) {
  const pageSize = Math.min(limit ?? PAGE_SIZE, PAGE_SIZE);
  const batch: Snapshot[] = [];
  for await (const each of client.snapshots.find(path, { labels, pageSize, newestFirst: Boolean(limit), signal })) {
    batch.push(each);
    if (batch.length === limit) break;
    if (!limit && batch.length === PAGE_SIZE) yield batch.splice(0);
  }
  yield limit ? batch.reverse() : batch;
}

/** `snapshot delete NAME...` */
export async function deleteSnapshots({ client, output, signal }: CommandContext, names: readonly string[]) {
  const distinct = new Set(names);
  // Check all names first, so that nothing is deleted if one is mistyped.
  for (const name of distinct) await client.snapshots.get(name, { signal });
  for (const name of distinct) {
    const snapshot = await client.snapshots.delete(name, { signal });
    await output.item(documentOf(snapshot), `deleted the snapshot ${name} of ${treeOf(snapshot)}`);
  }
}

const treeOf = ({ path, pathHidden }: Snapshot): string =>
  pathHidden ? "a path that you may not read" : shownName(path || ".");

const unsteadyPlacesOf = ({ unsteadyDirectories }: Snapshot): string =>
  unsteadyDirectories.map((each) => shownName(each || ".")).join(", ") || "the tree";

function documentOf(snapshot: Snapshot) {
  const { name, snapshotId, path, pathHidden, identity, exclude, captured, uncapturedPaths } = snapshot;
  const times = { createTime: timeText(snapshot.createTime), expireTime: timeText(snapshot.expireTime) };
  const leftOutCount = Number(snapshot.leftOutCount);
  return {
    name,
    snapshotId,
    role: snapshot.role ? nameOf(SnapshotRole, snapshot.role) : null,
    path,
    ...(pathHidden && { pathHidden }),
    ...(snapshot.suspect && { suspect: true }),
    ...times,
    ...(snapshot.editTime && { editTime: timeText(snapshot.editTime) }),
    identity,
    labels: snapshot.labels,
    exclude,
    captured,
    leftOutCount,
    ...(snapshot.unsteadyCount > 0n && { unsteadyCount: Number(snapshot.unsteadyCount) }),
    ...(snapshot.unsteady && { unsteady: true, unsteadyDirectories: snapshot.unsteadyDirectories }),
    uncapturedPaths,
  };
}

/**
 * Returns a remark on how a snapshot relates to an alarm, if it does. When a capture detects damage, it opens an alarm
 * and keeps the state from before the damage as a snapshot. That snapshot's creation time is later than the state that
 * it holds, so the remark gives the time of the state.
 */
function alarmNote(snapshot: Snapshot, alarms: readonly Incident[]): string | undefined {
  const own = alarms.find(({ alarm }) => alarm?.snapshot === snapshot.name)?.alarm;
  if (own) return `the good state, with the files of ${timeText(own.snapshotTime)}`;
  return snapshot.suspect ? "may hold the damage of an alarm" : undefined;
}

function lineOf(snapshot: Snapshot, width: number, ofAlarm: string | undefined): string {
  const { name, createTime, expireTime, identity, exclude, captured, leftOutCount, uncapturedPaths } = snapshot;
  const labels = Object.entries(snapshot.labels).map(([key, value]) => `${shellWord(key)}=${shellWord(value)}`);
  const notes = [
    ROLES[snapshot.role],
    ofAlarm,
    expireTime && `expires ${timeText(expireTime)}`,
    identity && `by ${shownName(identity)}`,
    labels.join(" "),
    exclude.length > 0 && `excludes ${exclude.map(excludeText).join(" ")}`,
    snapshot.editTime && `edited by a purge at ${timeText(snapshot.editTime)}`,
    !captured && "without a capture",
    leftOutCount > 0n && `${leftOutCount} left out`,
    snapshot.unsteadyCount > 0n && `${snapshot.unsteadyCount} unsteady`,
    snapshot.unsteady && `unsteady in ${unsteadyPlacesOf(snapshot)}`,
    captured && leftOutCount === 0n && uncapturedPaths.length > 0 && "may lack paths since a repair",
  ].filter(Boolean);
  return `${name.padEnd(width)}  ${timeText(createTime)}  ${treeOf(snapshot)}${notes.length > 0 ? `  (${notes.join("; ")})` : ""}`;
}
