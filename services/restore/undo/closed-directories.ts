/**
 * An undo may take back the change that has closed a directory to some users. Files that came since then may rely on
 * that closing. So the undo opens the directory last, and only if no such file stays in it.
 */
import { inBatches } from "../../model/async/batches.js";
import { asHint } from "../../model/async/hint.js";
import type { Items } from "../../model/async/sequences.js";
import { admitsMore, type DirectoryAccess } from "../../model/attributes/directory-access.js";
import { ancestorsOf, type FilePath } from "../../model/paths/path.js";
import { rightsOf, storedRights } from "../../past/stored-rights.js";
import { isLeftOut, type ListedPath } from "../../read/query/listing.js";
import { revisionsOf } from "../../read/query/revisions.js";
import type { Spill } from "../../volume/spill/spill.js";
import { unless } from "../../volume/volume.js";
import type { RestoreDependencies } from "../dependencies.js";
import { failed, left, type RestoreStep } from "../step.js";
import { type UndoHistory, type UndoRevision, undoToOf } from "./undo-history.js";

export type Dependencies = Pick<RestoreDependencies, "volume" | "files" | "listing" | "revisions">;

/** Later than the rounds of moves. */
const LAST_ROUND = 1_000_000;
const OWNER_BITS = 0o700;
const OWNER_LISTS = 0o500;

export const STAYS_CLOSED =
  "It stays closed, since files in it may have come or changed while it was closed. If others may read them, open it by chmod, chgrp or setfacl.";
const UNREADABLE =
  "The dry run cannot look into all of it. It stays closed if it has files that are newer than its closing.";

/**
 * The steps that carry out `step`, which takes back `oldest` and the changes after it. If it opens a directory, an
 * auxiliary step first gives the owner its rights, which the service needs for the files there. That step also brings
 * back a directory that is gone, as closed as it was last.
 *
 * The undo of a capture opens at once. It repairs accidents such as `chmod -R 700`, after which services go on writing.
 */
export async function openingSteps(
  on: Dependencies,
  step: RestoreStep,
  oldest: UndoRevision,
  history: UndoHistory,
): Promise<RestoreStep[]> {
  const { path, change } = step;
  const rights = rightsOf(change?.rights);
  if (change?.mode === undefined || !rights || oldest.isCaptured) return [step];
  const closed = change.keepsDirectory ? await liveStateOf(on, path, history) : lastStateOf(history, oldest.revision);
  if (!closed || !admitsMore(closed, { mode: change.mode, rights })) return [step];
  const opening = { ...change, keepsDirectory: true, closedMs: oldest.recordedMs ?? 0 };
  const last = { ...step, round: LAST_ROUND, change: opening };
  const mode = closed.mode | (change.mode & OWNER_BITS);
  if (change.keepsDirectory && mode === closed.mode) return [last];
  const first = { ...change, mode, rights: storedRights(closed.rights), undoTo: closed.revision };
  return [{ ...step, serves: path, change: first }, last];
}

/** The rights of a directory at a revision. A step back to it leaves the closing in effect, for a later undo. */
type DirectoryState = DirectoryAccess & { readonly revision: number };

export async function liveStateOf(
  { files, volume }: Dependencies,
  path: FilePath,
  { head }: UndoHistory,
): Promise<DirectoryState | undefined> {
  const live = await files.peek(path);
  if (live?.type !== "directory" || !head) return undefined;
  const rights = await volume.rights(path);
  return rights && { mode: live.mode, rights, revision: head.revision };
}

/** The state of a directory before the newest change that has removed or replaced it. */
export function lastStateOf(history: UndoHistory, afterRevision = 0): DirectoryState | undefined {
  for (const change of history.inEffect()) {
    if (change.revision <= afterRevision) break;
    const last = change.before ?? (change.kind === "REMOVE_DIRECTORY" ? change : undefined);
    const rights = rightsOf(last?.rights);
    if (last?.mode !== undefined && rights) return { mode: last.mode, rights, revision: change.revision - 1 };
  }
  return undefined;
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
  const closedMs = change?.closedMs;
  if (closedMs === undefined) return false;
  const isNewer = async (entry: ListedPath): Promise<boolean> =>
    isLeftOut(entry) ||
    (entry.type !== "directory" && !(await isChanged(entry.path)) && (await liveTimeOf(on, entry.path)) >= closedMs);
  for await (const batch of inBatches(on.listing.entriesBelow(path, true, new Uint8Array()), isNewer)) {
    signal.throwIfAborted();
    if (batch.includes(true)) return true;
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
    if (await getsNewerFile.has(path)) return left(step, STAYS_CLOSED);
    if (await unreadable.has(path)) return { ...step, note: UNREADABLE };
    const isClosed = step.seen === "directory" && (await staysClosed(on, step, signal, (each) => changed.has(each)));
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
  const ctimeMs = Number(((await unless(["ENOENT"], on.volume.peek(path)))?.ctimeNs ?? 0n) / 1_000_000n);
  if (!newest) return ctimeMs;
  if ((await on.files.peek(path))?.revision !== newest.revision)
    return newest.isCaptured ? ctimeMs : Math.max(newest.timeMs, ctimeMs);
  // Both times of a captured file can be too late: a change of another hard link sets the ctime, and a first capture
  // assumes that a changed directory was just moved in.
  if (newest.isCaptured) return Math.min(newest.timeMs, ctimeMs);
  const undoTo = undoToOf(newest);
  return undoTo ? await revisionTimeOf(on, path, undoTo) : newest.timeMs;
}

/** A revision that cannot be read counts as new. */
export const revisionTimeOf = async ({ revisions }: Dependencies, path: FilePath, revision: number): Promise<number> =>
  (await asHint(revisions.find(path, revision)))?.timeMs ?? Number.POSITIVE_INFINITY;
