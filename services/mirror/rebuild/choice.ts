/** Chooses the state from which a volume is rebuilt. A state is a manifest that was uploaded to the mirror. */

import { CatalogDamagedError } from "../../history/catalog/entries.js";
import { ignoreDamagedCatalog } from "../../history/catalog/flush.js";
import { allOf } from "../../model/async/each.js";
import type { Snapshot } from "../../model/snapshot.js";
import { MirrorDamagedError } from "../blocks.js";
import { ContentLists } from "../content-lists.js";
import { MirroredCatalogs } from "../mirrored-catalog.js";
import { holds, type Inventory, isForeignObject, type MirrorReader } from "../reader.js";
import { isPartKey } from "../schedule-parts.js";
import { filesOf, isContentKey, type MirrorFile, type MirrorState, type StateName } from "../state.js";
import { MirrorFileMissingError, MirrorFileUnreadableError } from "../stores/store.js";
import { many, type RebuildReport, timeText } from "./report.js";
import { RebuildRefusedError } from "./request.js";

/** The maximum number of states downloaded in parallel. The search starts with one, and doubles up to this limit. */
const OPENED_MAX = 16;
const NAMED_MAX = 5;

export interface Criteria {
  readonly asOfMs: number | undefined;
  readonly snapshot: string | undefined;
  readonly allowIncomplete: boolean;
  /** Advice on rebuilding from older object versions of an S3 bucket. It is appended to some error messages. */
  readonly otherWay: string;
}

export interface StateChoice {
  readonly state: MirrorState;
  /**
   * The `epochFloor` (lower bound of fencing tokens) of the newest readable state after `state`; 0 if there is none.
   * The rebuilt volume must start above it.
   */
  readonly newestFloor: number;
  /** Set if a newer state was skipped as unreadable or incomplete. It describes which changes are lost, and why. */
  readonly loss: string | undefined;
  /** The snapshot that was asked for. */
  readonly snapshot: Snapshot | undefined;
}

/** A state that matches the criteria, but some of whose files are missing. */
interface Incomplete {
  readonly lack: string;
  /** The number of revisions in its remaining packs. */
  readonly revisions: number;
}

/**
 * Chooses the newest mirror state that matches `wanted` and has all its packs and objects. Throws RebuildRefusedError
 * if there is none, or if it lacks the snapshot. It also throws if a newer, incomplete state has more revisions left than the complete state. Both
 * states then lose data, so the operator must choose.
 */
export async function chooseState(reader: MirrorReader, wanted: Criteria, report: RebuildReport): Promise<StateChoice> {
  const { asOfMs = Number.POSITIVE_INFINITY, snapshot, otherWay } = wanted;
  const names = await reader.names();
  if (names.length === 0)
    throw new RebuildRefusedError(`The mirror holds no state. Give --from the mirrorUrl of the old volume.${otherWay}`);
  const early = names.filter(({ endMs }) => endMs <= asOfMs);
  const progress = report.begin("search", early.length);
  // List the files after the states: files are uploaded first, so no file of a listed state is missed.
  const inventory = await reader.inventory();
  const lists = new ContentLists(reader, undefined);
  let passed: string | undefined;
  let incomplete: Incomplete | undefined;
  for await (const { name, state } of opened(reader, early)) {
    progress.done += 1;
    const which = `the state of ${timeText(name.timeMs)}`;
    if (state instanceof MirrorFileUnreadableError && !isForeignObject(state) && !wanted.allowIncomplete) throw state;
    if (state instanceof Error) {
      passed ??= `${which} cannot be read (${state.message})`;
      continue;
    }
    const missing = wanted.allowIncomplete
      ? []
      : [...filesOf(state), ...(await lists.of(state.manifest.packs)).files].filter((file) =>
          isMissed(file, inventory),
        );
    const revisions = revisionsOf(state, missing);
    if (missing.length > 0) {
      const lack = `${which} lacks ${many(missing.length, "file")}, such as ${missing[0]!.key}`;
      incomplete ??= { lack, revisions };
      passed ??= `${lack}. --allow-incomplete takes it without them`;
      continue;
    }
    const untilMs = lastMsOf(name, early);
    if (incomplete && incomplete.revisions > revisions)
      throw new RebuildRefusedError(
        `In the mirror, ${incomplete.lack}. --allow-incomplete takes it with the ${many(incomplete.revisions, "revision")} that are left, and names each live file that is lost. The last whole state has ${many(revisions, "revision")}; --as-of ${timeText(untilMs)} takes that one.${otherWay}`,
      );
    const where = passed?.endsWith("without them") ? ", in another directory" : "";
    const loss = passed && `the changes after ${timeText(state.timeMs)}: ${passed}${where}`;
    const found = snapshot === undefined ? undefined : await snapshotIn(reader, state, early, snapshot);
    return { state, newestFloor: await newestFloorOf(reader, state, names), loss, snapshot: found };
  }
  if (passed) throw new RebuildRefusedError(`The mirror has no whole state that fits: ${passed}.${otherWay}`);
  throw new RebuildRefusedError(
    `The mirror has no state from before ${timeText(asOfMs)}; its oldest is of ${timeText(names.at(-1)!.endMs)}. The history reaches further: rebuild without --as-of, then use \`safefile restore --as-of\`.`,
  );
}

/**
 * The `--as-of` that selects a state: the last moment before the next newer one. The state's own timestamp would not
 * select it in a versioned bucket, where a state counts only from its upload time.
 */
const lastMsOf = (name: StateName, names: readonly StateName[]): number =>
  Math.max(name.endMs, (names[names.indexOf(name) - 1]?.endMs ?? 0) - 1);

/**
 * Throws if `chosen` lacks the snapshot. An older state that has it would take the whole volume back, and not only the
 * snapshot's tree, so only the operator may choose that.
 */
async function snapshotIn(reader: MirrorReader, chosen: MirrorState, names: readonly StateName[], wanted: string) {
  const catalogs = new MirroredCatalogs(reader);
  const own = await catalogs
    .of(chosen)
    .named(wanted)
    .catch((error: unknown) => {
      if (!(error instanceof CatalogDamagedError)) throw error;
      throw new RebuildRefusedError(`The state of ${timeText(chosen.timeMs)} is damaged: ${error.message}.`);
    });
  if (own) return own;
  const older = names.filter(({ key }) => key < chosen.key);
  for await (const { name, state } of opened(reader, older))
    if (!(state instanceof Error) && (await catalogs.of(state).named(wanted).catch(ignoreDamagedCatalog)))
      throw new RebuildRefusedError(
        `The snapshot ${JSON.stringify(wanted)} was deleted or has expired before the state of ${timeText(chosen.timeMs)}. --as-of ${timeText(lastMsOf(name, names))} takes the last state that has it. That takes the whole volume back: all trees lose their later changes, and what was purged since comes back. To keep those, use it with --path in another directory.`,
      );
  const some: string[] = [];
  for await (const { name } of catalogs.of(chosen).snapshotsAfter(Number.POSITIVE_INFINITY, true))
    if (some.push(name) > NAMED_MAX) break;
  const listed = some.slice(0, NAMED_MAX).join(", ") + (some.length > NAMED_MAX ? ", and more" : "");
  throw new RebuildRefusedError(
    `No state of the mirror has a snapshot ${JSON.stringify(wanted)}. The newest has ${listed || "none"}.`,
  );
}

/**
 * Whether a required file is missing. Head tables are not required: they can be rebuilt from the packs.
 * Neither are the parts with the schedules, which are not worth the changes that an earlier state lacks.
 */
const isMissed = (file: MirrorFile, inventory: Inventory): boolean =>
  !file.name.endsWith(".heads") && !isPartKey(file.key) && !holds(inventory, file);

function revisionsOf({ manifest }: MirrorState, missing: readonly MirrorFile[]): number {
  const gone = new Set(missing.map(({ name }) => name));
  const left = manifest.packs.filter(({ name }) => !gone.has(name));
  const contentPacks = missing.filter(({ key }) => isContentKey(key)).length;
  const revisions = left.reduce((sum, { counts, changes }) => sum + (counts?.revisions ?? changes), 0);
  return Math.max(0, revisions - contentPacks);
}

/**
 * Downloads the states, and yields them in order. For a damaged or archived state it yields the error instead. A state
 * that was deleted since the listing is skipped.
 */
async function* opened(reader: MirrorReader, names: readonly StateName[]) {
  for (let [at, count] = [0, 1]; at < names.length; at += count, count = Math.min(OPENED_MAX, 2 * count)) {
    const some = names.slice(at, at + count);
    const states = await allOf(some.map((name) => reader.open(name).catch(asDamage)));
    for (const [index, state] of states.entries()) if (state) yield { name: some[index]!, state };
  }
}

function asDamage(error: unknown): Error | undefined {
  if (error instanceof MirrorFileMissingError) return undefined;
  if (error instanceof MirrorDamagedError || error instanceof MirrorFileUnreadableError) return error;
  throw error;
}

async function newestFloorOf(reader: MirrorReader, chosen: MirrorState, names: readonly StateName[]): Promise<number> {
  const newer = names.filter(({ key }) => key > chosen.key);
  for await (const { state } of opened(reader, newer))
    if (!(state instanceof Error)) return state.manifest.epochFloor ?? 0;
  return 0;
}
