/**
 * Rebuilds a volume from its history root, a directory on a second file system that holds the packs and the manifest.
 * The history root is kept. Only the `.safefile` directory in the served tree is recreated.
 */

import assert from "node:assert/strict";
import { decodeTime } from "ulid";
import { withoutLaterStates } from "../../history/manifest/catalog-changes.js";
import { assertCurrent } from "../../history/manifest/evidence.js";
import { type Manifest, packsOf } from "../../history/manifest/manifest.js";
import { MANIFESTS, Manifests } from "../../history/manifest/manifests.js";
import { Witness } from "../../history/manifest/witness.js";
import type { PackKey } from "../../history/packs/keys.js";
import { PACKS_DIRECTORY } from "../../history/packs/pack.js";
import { Packs } from "../../history/packs/packs.js";
import { isFromBeforeMove } from "../../history/pairing.js";
import { Archive } from "../../history/store/archive.js";
import { assertKeys } from "../../history/store/locked-packs.js";
import { RUNS, SCHEDULES } from "../../jobs/schedule-files.js";
import { isIncarnationId, isOperationId } from "../../model/operation.js";
import { Catalog } from "../../monitoring/audit/catalog.js";
import { callsBefore } from "../../monitoring/audit/listing.js";
import { chainsOn, incarnationOfChain } from "../../monitoring/audit/segment.js";
import { ownerOf } from "../../storage/objects/store.js";
import { formatLeft, HISTORY_ROOT } from "../../storage/protocol/format.js";
import { keepFound } from "../../storage/protocol/found.js";
import { ignoreDamage } from "../../storage/protocol/heads.js";
import { isMarkOf, readHistoryMark } from "../../storage/protocol/history-mark.js";
import { removeTree } from "../../storage/protocol/names.js";
import { livingReplica } from "../../storage/recovery/living-replica.js";
import { RebuildMark } from "../../storage/recovery/rebuild-mark.js";
import { RepairMark } from "../../storage/recovery/repair-mark.js";
import { inHistory } from "../../volume/store/history-root.js";
import type { Volume } from "../../volume/volume.js";
import { DamagedStore } from "../damaged-store.js";
import { readPackedMs } from "../packed-time.js";
import { completeCatalog, firstManifest, installManifest, markClosed } from "./first-manifest.js";
import { many, type RebuildReport, timeText } from "./report.js";
import { RebuildRefusedError } from "./request.js";

const NAMED_MAX = 100;
/** The job directories that a rebuild deletes, because the plans of those jobs refer to the lost tree. */
const JOBS_OF_THE_TREE = ["restores", "tree-jobs", "imports"];

const list = async (volume: Volume, directory: string): Promise<string[]> =>
  (await volume.list(volume.control(directory))) ?? [];

/**
 * Returns the volume id stored in a history root. Throws RebuildRefusedError if the id or the manifest is unreadable.
 */
export async function idOfHistory(history: Volume, historyPath: string): Promise<string> {
  const mark = await readHistoryMark({ history });
  if (mark && (await new DamagedStore(history).manifest())) return mark.volumeId;
  throw new RebuildRefusedError(
    `${historyPath} holds no history that reads. Mount it, or name the mirror with --from.`,
  );
}

/** Returns the lost changes. Throws RebuildRefusedError unless `.safefile` is lost or outdated. Changes nothing. */
export async function inspectTree(volume: Volume, keys: readonly PackKey[], watchMs: number): Promise<string[]> {
  const roots = volume.roots!;
  const other = await livingReplica(volume, watchMs);
  if (other) throw new RebuildRefusedError(`A replica (${other}) serves it. Stop all replicas first.`);
  const format = await formatLeft(volume);
  if (format && !isMarkOf(await readHistoryMark(roots), format.volumeId))
    throw new RebuildRefusedError(
      `It holds the volume ${format.volumeId}, whose history is not in ${roots.historyPath}.`,
    );
  const isOutside = format?.features.includes(HISTORY_ROOT);
  if (format && !(await (isOutside ? new Witness(volume).isTreeOutdated() : isFromBeforeMove(roots))))
    throw new RebuildRefusedError(
      "Its .safefile is no older than the history root. `safefile restore` brings lost files back, " +
        "and `safefile-server repair` mends the store.",
    );
  const manifests = new Manifests(roots.history, () => assert.fail("reading changes no manifest"));
  const archive = new Archive(manifests, new Packs(volume, { keys }));
  await archive.refresh();
  await assertCurrent(roots.history, manifests);
  await assertKeys(archive.packs, manifests.known.manifest);
  return await lostChanges(volume, archive);
}

/** Describes the lost changes: those that the audit trail shows as committed, but that no pack contains. */
async function lostChanges(volume: Volume, archive: Archive): Promise<string[]> {
  const sinceMs = await wholeUntilMs(volume, archive.manifests.known.manifest);
  const end = { timeMs: Number.MAX_SAFE_INTEGER, chain: "", sequence: 0 };
  const lines: string[] = [];
  let count = 0;
  for await (const { timeMs, call } of callsBefore(new Catalog(volume), end, sinceMs, new Set())) {
    const { operation = "", outcome, replayed, method, paths } = call;
    if (outcome !== "COMMITTED" || replayed || !isOperationId(operation)) continue;
    if ((await archive.find(operation).catch(ignoreDamage)) || ++count > NAMED_MAX) continue;
    const more = paths.length > 1 ? ` and ${many(paths.length - 1, "more path")}` : "";
    lines.push(`${method} of ${JSON.stringify(paths[0])}${more} at ${timeText(timeMs)}: no pack has it`);
  }
  return count > NAMED_MAX ? [...lines, `${many(count - NAMED_MAX, "earlier change")} that no pack has`] : lines;
}

/**
 * The time before which all acknowledged changes are in packs. Replicas store it periodically in the history root. If
 * none has done so yet, use the start time of the oldest replica whose journal is not fully packed.
 */
async function wholeUntilMs(volume: Volume, { journals }: Manifest): Promise<number> {
  const ids = [...Object.keys(journals), ...(await chainsOn(volume))].filter(isIncarnationId).sort();
  const oldest = ids.find((id) => !journals[id]?.isOver) ?? ids.at(-1);
  return (await readPackedMs(volume)) ?? (oldest ? decodeTime(oldest) : 0);
}

/** Cleans up the unfinished work that the lost tree's replicas have left in the history root. Idempotent. */
export async function continueHistory(
  volume: Volume,
  report: RebuildReport,
): Promise<{ timeMs: number; schedules: number }> {
  await completeCatalog(volume, report);
  const { manifest } = (await new DamagedStore(volume).manifest()) ?? assert.fail("the manifest was read before");
  const timeMs = await wholeUntilMs(volume, manifest);
  await markClosed(volume, (await chainsOn(volume)).map(incarnationOfChain));
  for (const directory of [PACKS_DIRECTORY, MANIFESTS, inHistory(volume, "fenced")]) {
    const words = (await list(volume, directory)).flatMap((name) => name.split("."));
    await markClosed(volume, new Set(words.filter(isIncarnationId)));
  }
  let kept = 0;
  // An object file whose operation is in no pack belongs to a lost journal record, and may be the only copy of that
  // content. Move it to the quarantine `found/`, or garbage collection would delete it (I19).
  for (const shard of await list(volume, "objects"))
    for (const object of await list(volume, `objects/${shard}`)) {
      const operation = ownerOf(object)?.operation;
      if (!operation || packsOf(manifest, operation).length > 0) continue;
      if (await keepFound(volume, `objects/${shard}/${object}`)) kept += 1;
    }
  if (kept > 0)
    report.say(`${volume.roots?.historyPath}/found has ${many(kept, "content")} of changes that no pack has.`);
  for (const name of JOBS_OF_THE_TREE) await removeTree(volume, name);
  // Remove the past runs of the capture schedules, so that each schedule is due at once and captures the current files.
  await removeTree(volume, RUNS);
  for (const name of await list(volume, SCHEDULES))
    if (/\.\d+$/.test(name)) await removeTree(volume, `${SCHEDULES}/${name}`);
  const { keptForRepair, forgottenPacks } = manifest;
  // A captured state says that the history had a tree whole. Drop those after `timeMs`, because some of their revisions
  // may have been only in the lost journals.
  const reader = new Manifests(volume, () => assert.fail("reading changes no manifest"));
  const proven = await withoutLaterStates(reader, manifest, reader.catalogOf(manifest).capturesAround(""), timeMs);
  await installManifest(volume, { ...firstManifest(proven, 0), keptForRepair, forgottenPacks });
  // These marks tell the next replica to keep using the volume's Redis key space, and to rebuild the index there.
  await new RebuildMark(volume).set();
  const mark = new RepairMark(volume);
  await mark.begin();
  await mark.end();
  await volume.syncAll();
  const schedules = (await list(volume, SCHEDULES)).filter((name) => /^[0-9a-f]{64}$/.test(name));
  return { timeMs, schedules: schedules.length };
}
