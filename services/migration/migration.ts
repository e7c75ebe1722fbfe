/**
 * Takes a volume of any earlier release to the current format (docs/internals/migration.md). No pack and no record is
 * rewritten. Each step finds its work on the volume, so the migration may be killed anywhere, and several processes may
 * run it at once.
 */
import assert from "node:assert/strict";
import { assertCurrent, leastOf } from "../history/manifest/evidence.js";
import { beginHistory } from "../history/manifest/first-manifest.js";
import { EMPTY, type Manifest } from "../history/manifest/manifest.js";
import { HISTORY, Manifests } from "../history/manifest/manifests.js";
import { withRootRights } from "../history/manifest/root-rights.js";
import { sharingAmong } from "../history/manifest/sharing.js";
import { assertKeys } from "../history/store/locked-packs.js";
import { until } from "../model/async/waiting.js";
import { type IncarnationId, isIncarnationId } from "../model/operation.js";
import { clockEpoch } from "../storage/protocol/clock-epoch.js";
import {
  FORMAT_VERSION,
  type Format,
  HISTORY_ROOT,
  MIGRATING,
  openFormat,
  writeFormat,
} from "../storage/protocol/format.js";
import { remakeDirectories } from "../storage/recovery/directories.js";
import { RepairMark } from "../storage/recovery/repair-mark.js";
import type { Volume } from "../volume/volume.js";
import { moveOldBatons, oldBatonDirectories } from "./old-batons.js";
import { restoreDirectories } from "./old-directories.js";
import type { OldReplicas } from "./old-replicas.js";

const POLL_MS = 100;

/** The migration's own incarnation on the volume. It needs no Redis. */
export interface MigrationSession {
  readonly manifests: Manifests;
  /** Ensures that an incarnation commits nothing more. */
  fence(incarnation: IncarnationId): Promise<void>;
  /** Recovers the volume, ends the incarnations `dead`, and packs all journals. */
  pack(dead: readonly IncarnationId[]): Promise<void>;
}

export interface MigrationDependencies {
  readonly old: OldReplicas;
  readonly keys: Parameters<typeof assertKeys>[0]["keys"];
  inSession(work: (session: MigrationSession) => Promise<void>): Promise<void>;
  /** Called repeatedly while replicas of an earlier format run. It throws to end the wait. */
  waiting(replicas: readonly string[]): void;
  /** A step begins, or has done `done` of its `total` parts. */
  progress(step: string, parts?: { readonly done: number; readonly total: number }): void;
}

export const isMigrated = ({ version }: Format): boolean => version === FORMAT_VERSION;

const reader = (volume: Volume) => new Manifests(volume, () => assert.fail("a read changes no manifest"));

/** Does nothing on a volume of the current format. A volume that no replica could serve is refused unchanged. */
export async function migrate(volume: Volume, on: MigrationDependencies): Promise<void> {
  if (isMigrated(await openFormat(volume))) return;
  const haveStopped = () =>
    until({ pauseMs: POLL_MS }, async () => {
      const survey = await on.old.survey();
      if (survey.running.length > 0) on.waiting(survey.running);
      return survey.haveStopped && survey;
    });
  await haveStopped();
  const format = await openFormat(volume);
  if (isMigrated(format)) return;
  await assertSound(volume, format, on);
  // Another process may be ahead. A second mark could replace the format with which that process ends.
  const latest = await openFormat(volume);
  if (isMigrated(latest)) return;
  if (latest.features.includes(MIGRATING)) await volume.syncDirectory(volume.control("."));
  else await markMigrating(volume, latest);
  on.progress(`the volume of format ${format.version} is closed to earlier releases`);
  // An old replica that has started meanwhile has either seen the mark, or has registered before this second look.
  const { silent, ended } = await haveStopped();
  await restoreDirectories(volume);
  await remakeDirectories(volume);
  await on.inSession(async ({ manifests, fence, pack }) => {
    await addManifest(volume, format, manifests);
    await beginHistory(volume, manifests);
    for (const incarnation of silent) await fence(incarnation);
    const { manifest } = await manifests.durable();
    await moveOldBatons(volume, manifest, (done, total) => on.progress("moving ownership records", { done, total }));
    if (format.version < 3 || manifest.epochFloor === undefined) {
      // Format 2 could pack a change before its predecessor. Retention and the index rely on the opposite (H12).
      on.progress("packing the journals");
      await pack([...ended, ...silent]);
    }
    // An old replica that a full volume has kept from registering fails at this manifest.
    // Its snapshots and captured states move into the catalog.
    await manifests.update((now) => {
      const oldParentsAfter = format.version < 4 ? "" : now.oldParentsAfter;
      return withRootRights(volume, { ...now, epochFloor: now.epochFloor ?? clockEpoch(), oldParentsAfter });
    });
  });
  const { volumeId, features } = await openFormat(volume);
  const kept = features.filter((each) => each === HISTORY_ROOT);
  await writeFormat(volume, { volumeId, version: FORMAT_VERSION, features: kept });
  on.progress(`the volume has format ${FORMAT_VERSION}`);
}

/** Whether a replica can read the volume as it is. Those of formats 1 and 2 have batons that only a migration finds. */
export async function isReadable(volume: Volume): Promise<boolean> {
  const { manifest } = await reader(volume).current();
  return manifest.epochFloor !== undefined && !(await volume.isThere(volume.control("starts")));
}

/** Whether a repair can survey the volume only after `migrateForRepair`. */
export const hasOldLayout = async (volume: Volume, format: Format, manifest: Manifest | undefined): Promise<boolean> =>
  manifest?.epochFloor === undefined && (format.version < 3 || (await oldBatonDirectories(volume)).length > 0);

/**
 * For a repair, the steps that work on a damaged volume, after the mark and `restoreDirectories`.
 * `format` may be only a guess of the repair, so they run whatever it says. The next start does the other steps.
 */
export async function migrateForRepair(volume: Volume, format: Format, manifests: Manifests, current?: Manifest) {
  await addManifest(volume, format, manifests);
  await moveOldBatons(volume, current, () => undefined);
}

async function assertSound(volume: Volume, format: Format, { keys }: MigrationDependencies): Promise<void> {
  await new RepairMark(volume).assertNotBegun();
  if (await isBeforeManifest(volume, format)) return;
  const manifests = reader(volume);
  await assertCurrent(volume, manifests);
  await assertKeys({ volume, keys }, manifests.known.manifest);
}

/** From here on, earlier releases refuse the volume. */
export async function markMigrating(volume: Volume, format: Format): Promise<void> {
  const features = [...new Set([...format.features, MIGRATING])];
  await writeFormat(volume, { ...format, features });
}

/** A volume of format 1 has no manifest, and one of format 2 gets it at its first compaction. */
const isBeforeManifest = async (volume: Volume, { version }: Format): Promise<boolean> =>
  version < 3 && !(await volume.isThere(volume.control(HISTORY))) && (await leastOf(volume)).epoch === 0;

/** The manifest has no retention policy, so the volume goes on keeping every revision. */
async function addManifest(volume: Volume, format: Format, manifests: Manifests): Promise<void> {
  if (!(await isBeforeManifest(volume, format))) return;
  const journals = ((await volume.list(volume.control("journal"))) ?? []).filter(isIncarnationId);
  await manifests.create({ ...EMPTY, sharing: await sharingAmong(volume, journals) });
}
