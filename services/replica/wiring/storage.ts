import assert from "node:assert/strict";
import { LRUCache } from "lru-cache";
import type { Config } from "../../config/config.js";
import { ColdHeads } from "../../history/coordination/cold-heads.js";
import { RecordedContents } from "../../history/deltas/revision-contents.js";
import { assertCurrent } from "../../history/manifest/evidence.js";
import { Manifests } from "../../history/manifest/manifests.js";
import { withRootRights } from "../../history/manifest/root-rights.js";
import { Packs } from "../../history/packs/packs.js";
import { SealedObjects } from "../../history/packs/sealed-objects.js";
import { Archive } from "../../history/store/archive.js";
import { assertKeys } from "../../history/store/locked-packs.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import { Checkpointer } from "../../storage/checkpoint/checkpointer.js";
import { Checkpoints } from "../../storage/checkpoint/checkpoints.js";
import { Journals } from "../../storage/journal/journals.js";
import { OpenOperations } from "../../storage/journal/open-operations.js";
import { JournalWriter } from "../../storage/journal/writer.js";
import { Store } from "../../storage/objects/store.js";
import { AppendPublisher } from "../../storage/protocol/append-publisher.js";
import { Batons } from "../../storage/protocol/batons.js";
import { openFastPath } from "../../storage/protocol/fast-path/fast-path.js";
import { Heads } from "../../storage/protocol/heads.js";
import type { Incarnation } from "../../storage/protocol/incarnation.js";
import type { IndexedHead } from "../../storage/protocol/lost-changes.js";
import { Resolver } from "../../storage/protocol/resolver.js";
import { WaitingOperations } from "../../storage/protocol/waiting.js";
import { DroppedFiles } from "../../storage/recovery/dropped-files.js";
import { RepairMark } from "../../storage/recovery/repair-mark.js";
import { ignoreRefusal, type Volume } from "../../volume/volume.js";

/** How many damage errors are remembered, so that each is reported once. */
const DAMAGES_MAX = 10_000;

export interface StorageOptions {
  /** The encryption keys of packs, and the executor that compresses them. */
  readonly packs: ConstructorParameters<typeof Packs>[1];
  /** The journal cannot be made durable. Nothing more may be acknowledged (I10). */
  onJournalFailed(error: unknown): void;
  onCheckpointFailed(error: unknown): void;
  /** A record or a pack is damaged or missing, and the work has gone on without it (I18). */
  onDamage?(error: unknown): void;
  /** Another program had unlinked the open journal segment `name`, and it was saved from the open file. */
  readonly onRescue?: (name: string) => void;
  readonly indexedHead?: IndexedHead;
}

/**
 * Throws ManifestLostError, PackKeyError or UnfinishedRepairError if serving the volume would harm its history (I19).
 * It runs before this process registers on the volume as an incarnation, so a refused start leaves no files behind.
 */
export async function assertServable(volume: Volume, packs: StorageOptions["packs"] = {}): Promise<void> {
  await new RepairMark(volume).assertNotBegun();
  const manifests = new Manifests(volume, () => assert.fail("a read changes no manifest"));
  await assertCurrent(volume, manifests);
  await assertKeys({ volume, keys: packs.keys ?? [] }, manifests.known.manifest);
}

/** Opens what an incarnation needs of the volume, without Redis: for a replica, and for the command `recover`. */
export async function openStorage(volume: Volume, incarnation: Incarnation, config: Config, options: StorageOptions) {
  const limits = {
    segmentBytesMax: config.segmentBytesMax,
    growBytes: config.journalGrowBytes,
    reserveBytes: config.journalReserveBytes,
    recordBytesMax: config.recordBytesMax,
  };
  await openFastPath(volume);
  const reported = new LRUCache<string, true>(entriesAtMost(DAMAGES_MAX));
  const onDamage = (error: unknown): void => {
    if (!reported.has(String(error))) options.onDamage?.(error);
    reported.set(String(error), true);
  };
  const manifests = new Manifests(
    volume,
    () => incarnation.nextOperation(),
    (next) => withRootRights(volume, next),
  );
  const archive = new Archive(manifests, new Packs(volume, options.packs), onDamage);
  const cold = new ColdHeads(volume, archive, incarnation);
  await archive.refresh();
  // `join` registers this incarnation on the volume, and gives a new volume its first manifest. If the volume refuses
  // the writes, as when it is full, start anyway. `beforeBegin` below then creates a missing manifest later.
  await cold.join().catch(ignoreRefusal);
  const { onJournalFailed, onRescue, onCheckpointFailed } = options;
  const beforeBegin = () => cold.beforeJournal();
  const writer = await JournalWriter.open(volume, incarnation.id, limits, onJournalFailed, beforeBegin, onRescue);
  const journals = new Journals(volume, incarnation.id, writer, config, archive, onDamage);
  const openOperations = new OpenOperations(writer);
  const checkpoints = new Checkpoints(volume, incarnation.id, config.recordBytesMax, archive);
  const batons = new Batons(volume, cold, config.headsCachedMax, config.batonKeepMs);
  const sealing = new SealedObjects(archive.packs, () => incarnation.nextOperation());
  const store = new Store(volume, archive, new RecordedContents(journals), sealing);
  const resolver = new Resolver(volume, journals, new AppendPublisher(volume, journals, store), batons);
  cold.claims.lateRights.subscribe((path, mode) => resolver.correctLateRights(path, mode));
  const nextOperation = () => incarnation.nextOperation();
  const dropped = new DroppedFiles({ volume, store, journals, batons, resolver, nextOperation, report: onDamage });
  volume.dropped?.subscribe((path) => dropped.putBack(path));
  manifests.erased.subscribe(() => {
    for (const each of [journals, store, archive.packs]) each.emptyCaches();
  });
  const checkpointer = new Checkpointer(journals, openOperations, checkpoints, writer, config, onCheckpointFailed);
  manifests.struck.subscribe((id) => checkpointer.markCut(id));
  const { instant } = manifests.known.manifest;
  if (instant?.struck) checkpointer.markCut(instant.id);
  return {
    writer,
    archive,
    claims: cold.claims,
    journals,
    openOperations,
    checkpoints,
    checkpointer,
    batons,
    resolver,
    waiting: new WaitingOperations(volume, journals, batons, resolver),
    heads: new Heads(volume, journals, config.headsCachedMax, batons, options.indexedHead),
    store,
  };
}
