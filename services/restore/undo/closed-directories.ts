/**
 * An undo may take back the change that has closed a directory to some users. Files that came since then may rely on
 * that closing. So the undo opens the directory last, and only if no such file stays in it.
 */
import { asHint } from "../../model/async/hint.js";
import type { Items } from "../../model/async/sequences.js";
import { admitsMore } from "../../model/attributes/directory-access.js";
import { ancestorsOf, type FilePath } from "../../model/paths/path.js";
import { rightsOf } from "../../past/stored-rights.js";
import { isLeftOut } from "../../read/query/listing.js";
import { revisionsOf } from "../../read/query/revisions.js";
import type { Spill } from "../../volume/spill/spill.js";
import { unless } from "../../volume/volume.js";
import type { RestoreDependencies } from "../dependencies.js";
import { failed, left, type RestoreStep } from "../step.js";
import { type UndoHistory, type UndoRevision, undoToOf } from "./undo-history.js";

type Dependencies = Pick<RestoreDependencies, "volume" | "files" | "listing" | "revisions">;

/** Later than the rounds of moves. */
const LAST_ROUND = 1_000_000;
const OWNER_BITS = 0o700;
const OWNER_LISTS = 0o500;

export const STAYS_CLOSED =
  "It stays closed, since files in it may have come or changed while it was closed. If others may read them, open it by chmod, chgrp or setfacl.";

/**
 * The steps that carry out `step`, which takes back `oldest` and the changes after it. If it opens a directory, an
 * auxiliary step first gives the owner its rights, which the service needs for the files there.
 *
 * The undo of a capture opens at once. It repairs accidents such as `chmod -R 700`, after which services go on writing.
 */
export async function openingSteps(
  { volume }: Dependencies,
  step: RestoreStep,
  oldest: UndoRevision,
  { head = oldest }: UndoHistory,
): Promise<RestoreStep[]> {
  const { path, change } = step;
  if (!change?.keepsDirectory || oldest.isCaptured) return [step];
  const [live, liveRights] = await Promise.all([volume.peek(path), volume.rights(path)]);
  const rights = rightsOf(change.rights);
  if (!live || !liveRights || !rights) return [step];
  const { mode = live.mode } = change;
  if (!admitsMore({ mode: live.mode, rights: liveRights }, { mode, rights })) return [step];
  const last = { ...step, round: LAST_ROUND, change: { ...change, closedMs: oldest.recordedMs ?? 0 } };
  const forOwner = live.mode | (mode & OWNER_BITS);
  if (forOwner === live.mode) return [last];
  // This step reverts no revision, so that a later undo can still open the directory.
  const first = { kind: change.kind, keepsDirectory: true, mode: forOwner, undoTo: head.revision };
  return [{ ...step, serves: path, change: first }, last];
}

/**
 * Whether `step` would open a directory that has a file which is newer than its closing. What the service cannot list
 * counts as newer. `isChanged` leaves files out.
 */
export async function staysClosed(
  on: Dependencies,
  { path, change }: RestoreStep,
  signal: AbortSignal,
  isChanged = async (_: FilePath) => false,
): Promise<boolean> {
  if (change?.closedMs === undefined) return false;
  for await (const entry of on.listing.entriesBelow(path, true, new Uint8Array())) {
    signal.throwIfAborted();
    if (isLeftOut(entry)) return true;
    if (entry.type === "directory" || (await isChanged(entry.path))) continue;
    if ((await liveTimeOf(on, entry.path)) >= change.closedMs) return true;
  }
  return false;
}

/** For a dry run: marks the directories that the undo would leave closed. `steps` are in the order of execution. */
export async function withClosedLeft(
  on: Dependencies,
  spill: Spill,
  steps: Items<RestoreStep>,
  signal: AbortSignal,
): Promise<Items<RestoreStep>> {
  using closedAt = spill.map<FilePath, number>();
  for await (const { path, change } of steps)
    if (change?.closedMs !== undefined) await closedAt.set(path, change.closedMs);
  if (closedAt.size === 0) return steps;
  using changed = await spill.setOf(steps, ({ path, change }) => (change ? [path] : []));
  using getsNewerFile = spill.set<FilePath>();
  // The service cannot list all of these before the owner has its rights. Only the job can then decide.
  using unreadable = spill.set<FilePath>();
  const predict = async (step: RestoreStep): Promise<RestoreStep> => {
    const { path, change, serves, sourceRevision } = step;
    if (change?.kind === "RESTORE") {
      const timeMs = await revisionTimeOf(on, path, sourceRevision);
      for (const above of ancestorsOf(path))
        if (timeMs >= ((await closedAt.get(above)) ?? Number.NaN)) await getsNewerFile.add(above);
    }
    if (change?.keepsDirectory && serves && ~((await on.volume.peek(path))?.mode ?? 0) & OWNER_LISTS)
      for (const each of [path, ...ancestorsOf(path)]) await unreadable.add(each);
    if (change?.closedMs === undefined) return step;
    const isClosed =
      (await getsNewerFile.has(path)) ||
      (!(await unreadable.has(path)) && (await staysClosed(on, step, signal, (each) => changed.has(each))));
    return isClosed ? left(step, STAYS_CLOSED) : step;
  };
  const predicted = spill.list<RestoreStep>();
  for await (const step of steps) {
    await predicted.push(await predict(step).catch((error: unknown) => failed(step, error)));
    signal.throwIfAborted();
  }
  return predicted;
}

/** When a file got its content at this path. One that an undo has put back has the time of the revision that it shows. */
async function liveTimeOf(on: Dependencies, path: FilePath): Promise<number> {
  const head = await on.revisions.head(path);
  const newest = head && revisionsOf(path, head).at(-1);
  const undoTo = newest && undoToOf(newest);
  if (undoTo && (await on.files.peek(path))?.revision === newest?.revision)
    return await revisionTimeOf(on, path, undoTo);
  // A capture is later than the change that it records.
  const changedMs = head && !head.change.captured ? head.record.timeMs : 0;
  const ctimeNs = (await unless(["ENOENT"], on.volume.peek(path)))?.ctimeNs ?? 0n;
  return Math.max(changedMs, Number(ctimeNs / 1_000_000n));
}

/** A revision that cannot be read counts as new. */
const revisionTimeOf = async ({ revisions }: Dependencies, path: FilePath, revision: number): Promise<number> =>
  (await asHint(revisions.find(path, revision)))?.timeMs ?? Number.POSITIVE_INFINITY;
