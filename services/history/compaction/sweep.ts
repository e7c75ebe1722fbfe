/**
 * Terms: an "incarnation" is one run of a replica, with its own journal. It is "closed" once it has ended and all its
 * operations are resolved. A journal's "mark" is the position up to which it is packed. An "object" is a file with the
 * content of a journal record. A "hold" protects the revisions that a running restore needs.
 */

import { eachOf } from "../../model/async/each.js";
import { type IncarnationId, isIncarnationId, partsOf } from "../../model/operation.js";
import { andMore } from "../../monitoring/incidents/incident.js";
import { journalDirectory, segmentOf } from "../../storage/journal/position.js";
import { ownerOf } from "../../storage/objects/store.js";
import { DoubtError, keepFound } from "../../storage/protocol/found.js";
import { namesIn, removeTree } from "../../storage/protocol/names.js";
import { unlessFull } from "../../volume/reserve/reserve-use.js";
import { TemporaryFile } from "../../volume/spill/temporary-file.js";
import { inEachRoot } from "../../volume/store/history-root.js";
import { unless } from "../../volume/volume.js";
import { CatalogDamagedError } from "../catalog/entries.js";
import { CATALOG_DIRECTORY, copiesOfTable, epochOfTable } from "../catalog/table-format.js";
import { TREES } from "../claims/work-dir.js";
import { isClosed } from "../coordination/members.js";
import type { HistoryDependencies } from "../dependencies.js";
import { withoutExpired } from "../manifest/catalog-changes.js";
import { assertCurrent } from "../manifest/evidence.js";
import { type Manifest, packsOf } from "../manifest/manifest.js";
import { type Current, MANIFESTS, numberOf } from "../manifest/manifests.js";
import { claimOf, isUncommitted } from "../manifest/tree-claim.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import { isLoose } from "../writers/loose.js";
import { DRAFT } from "../writers/new-table.js";
import { isMarkerOfAny } from "../writers/tentative.js";
import { sweepContents } from "./content-sweep.js";
import { hasLostEnd } from "./lost-ends.js";
import { keepUnrecorded } from "./quarantine.js";
import { Redundancy } from "./redundancy.js";
import { draftsUnderWay, isErasedDraft, isRewriteDraft } from "./rewrite-draft.js";

type NameTest = (name: string) => Promise<boolean> | boolean;

/** The age at which a closed incarnation's hold is dropped. The delay lets another replica take the restore over. */
const HOLD_MS = 3_600_000;
/** How many object directories are cleaned concurrently. Serial deletion could not keep up with busy writers. */
const SHARDS_PARALLEL = 8;

/**
 * Garbage collection: removes the files that a durable manifest no longer needs (H7, H8). No later manifest can need
 * them again, so a sweep may be late, interrupted, or concurrent with others. It abandons any uncommitted pack of this
 * replica, except the draft of a running rewrite.
 *
 * A file that the previous sweep's manifest still needed has just been superseded, and is deleted. Any other file is a
 * crash leftover or comes from a backup. It is deleted only if `Redundancy` finds its data elsewhere, and is otherwise
 * moved to `found/` (I19). Files listed in `keptForRepair` stay.
 */
export class Sweep {
  /** The manifest of the last sweep. */
  private before: Manifest | undefined;

  constructor(private readonly dependencies: HistoryDependencies) {}

  /** Runs one sweep, and returns the manifest as it is afterwards. */
  async run(nowMs: number): Promise<Manifest> {
    const { manifests } = this.dependencies.archive;
    await assertCurrent(this.dependencies.volume, manifests);
    // Continue on a full volume: the removals below may be the only way to free space.
    await this.abandonPacks().catch(unlessFull);
    const tables = await this.list(CATALOG_DIRECTORY);
    const { name, manifest } = await manifests.durable();
    await this.removeTables(tables, { name, manifest });
    await this.remove(MANIFESTS, (each) => numberOf(each) <= numberOf(name) && ![name, `${name}.copy`].includes(each));
    await this.removeUnlisted(manifest);
    await this.remove(PACKS_DIRECTORY, (each) => this.isDeadDraft(each, manifest));
    await sweepContents(this.dependencies);
    const redundancy = new Redundancy(this.dependencies, manifest);
    await this.removeJournals(manifest, redundancy);
    await this.removeObjects(manifest, redundancy);
    this.before = manifest;
    const { volume } = this.dependencies;
    for (const fenced of inEachRoot(volume, "fenced")) {
      const isOrphan = (each: string) => TemporaryFile.isOrphan(volume, volume.control(`${fenced}/${each}`));
      await this.remove(fenced, async (each) => (await isOrphan(each)) || (await this.isOfClosed(each.split(".")[0])));
    }
    await this.remove(TREES, (each) => this.isDeadWorkDir(each));
    await this.forget(manifest, nowMs).catch(unlessFull);
    return manifests.known.manifest;
  }

  /**
   * Removes the packs and head tables that `manifest`, which must be durable, does not list. Those named after its
   * current generation stay, since they may yet be committed. Then it removes the content packs that only they needed.
   */
  async removePacks(manifest: Manifest): Promise<void> {
    await this.removeUnlisted(manifest);
    await sweepContents(this.dependencies);
  }

  /**
   * Removes those of `files` that the catalog does not list. They were found before the manifest was read, so only a
   * table for the next epoch may yet be committed.
   */
  private async removeTables(files: readonly string[], { name, manifest }: Current): Promise<void> {
    const listed = new Set(manifest.catalog.tables.flatMap(copiesOfTable));
    const garbage = new Set(
      files.filter((each) => !listed.has(`${CATALOG_DIRECTORY}/${each}`) && epochOfTable(each) !== numberOf(name) + 1),
    );
    if (garbage.size > 0) await this.remove(CATALOG_DIRECTORY, (each) => garbage.has(each));
  }

  private async removeUnlisted(manifest: Manifest): Promise<void> {
    const { generation, packs, heads = [], keptForRepair } = manifest;
    const redundancy = new Redundancy(this.dependencies, manifest);
    const replaced = new Set(this.before?.packs.map(({ name }) => name));
    const needed = new Set([...[...packs, ...heads].map(({ name }) => `${PACKS_DIRECTORY}/${name}`), ...keptForRepair]);
    await this.remove(
      PACKS_DIRECTORY,
      (each) =>
        (numberOf(each) < generation && !needed.has(`${PACKS_DIRECTORY}/${each}`)) || isErasedDraft(each, manifest),
      // Head tables and rewrite drafts are derived from packs, so they are always redundant.
      async (each) =>
        isRewriteDraft(each) ||
        replaced.has(each) ||
        each.endsWith(".heads") ||
        isUncommitted(manifest, each) ||
        (await redundancy.ofPack(each)),
    );
  }

  /**
   * Whether the work directory of a large transaction is garbage: its owner is closed, and the manifest has no claim
   * (entry) for it. The owner is checked first, because a live owner could add a claim after the manifest was read.
   */
  private async isDeadWorkDir(name: string): Promise<boolean> {
    if (!(await this.isOfClosed(name.split(".")[0]))) return false;
    return !claimOf((await this.dependencies.archive.manifests.durable()).manifest, name);
  }

  private async isDeadDraft(name: string, { packs }: Manifest): Promise<boolean> {
    const [, writer] = name.split(".");
    if (isRewriteDraft(name) && writer === this.dependencies.incarnation.id) return !draftsUnderWay.has(name);
    if (!name.startsWith(`${DRAFT}.`) || !(await this.isOfClosed(writer))) return false;
    const unlisted = (await this.list(PACKS_DIRECTORY)).filter((each) => !packs.some((pack) => pack.name === each));
    return !isMarkerOfAny(name, unlisted);
  }

  /**
   * Advances the manifest's generation if a dead or failed writer has left an uncommitted pack or manifest. A pack can
   * be committed only in the generation that its name gives, so the leftovers are then safe to delete.
   */
  private async abandonPacks(): Promise<void> {
    const { archive, incarnation } = this.dependencies;
    const { name, manifest } = await archive.manifests.current();
    const { generation } = manifest;
    let isLeft = false;
    for (const pack of await this.list(PACKS_DIRECTORY)) {
      const [, writer] = pack.split(".");
      const mayCount = numberOf(pack) === generation || isRewriteDraft(pack);
      isLeft ||= mayCount && (writer === incarnation.id ? !draftsUnderWay.has(pack) : await this.isOfClosed(writer));
    }
    for (const each of await this.list(MANIFESTS))
      isLeft ||= numberOf(each) > numberOf(name) && (await this.isOfClosed(each.split(".")[1]));
    if (isLeft)
      await archive.manifests.update((now) =>
        now.generation === generation ? { ...now, generation: generation + 1 } : undefined,
      );
  }

  /**
   * Removes the objects that are no longer needed. An object belongs to the operation in its name (H10). It is garbage
   * once that operation is packed (a pack has its summary record, the "receipt"), or its incarnation is closed and
   * fully packed. The exception is a "loose" object, which a pack refers to instead of holding a copy.
   */
  private async removeObjects(manifest: Manifest, redundancy: Redundancy): Promise<void> {
    const { volume, archive } = this.dependencies;
    const kept = new Set(manifest.keptForRepair);
    const isRedundant = async (object: string): Promise<boolean> => {
      const operation = ownerOf(object)?.operation;
      const packs = operation && packsOf(manifest, operation);
      if (operation && redundancy.doubted.has(partsOf(operation).incarnation)) return false;
      // The object is redundant if a pack for its operation was added since the last sweep. That pack has just been
      // verified by its writer, so there is no need to check that it exists.
      if (!packs || packs.some(({ name }) => this.before?.packs.every((pack) => pack.name !== name))) return true;
      return (await redundancy.ofOperation(operation)) && (await redundancy.hasContentPacksOf(operation));
    };
    const judged = new Map<IncarnationId, Promise<boolean>>();
    /**
     * Whether an incarnation's objects without records may be deleted. If its journal has lost records, the objects
     * must first be linked into `found/`.
     */
    const mayGo = async (incarnation: IncarnationId): Promise<boolean> => {
      if (!(await hasLostEnd(this.dependencies, incarnation))) return true;
      return (await keepUnrecorded(this.dependencies, incarnation).then(() => true, unlessFull)) ?? false;
    };
    const shards = (await namesIn(volume, "objects")).filter((name) => /^[0-9]{2}$/.test(name));
    await eachOf(shards, SHARDS_PARALLEL, (shard) =>
      this.remove(
        `objects/${shard}`,
        async (object) => {
          const operation = ownerOf(object)?.operation;
          if (!operation || kept.has(`objects/${shard}/${object}`)) return false;
          if (await isLoose(this.dependencies, manifest, object)) return false;
          if (await archive.receipt(manifest, operation).catch(() => undefined)) return true;
          const { incarnation } = partsOf(operation);
          if (!manifest.journals[incarnation]?.isOver) return false;
          // `remove` moves a non-redundant object to `found/` instead of deleting it.
          if (!(await isRedundant(object))) return true;
          if (!judged.has(incarnation)) judged.set(incarnation, mayGo(incarnation));
          return (await judged.get(incarnation)) === true;
        },
        isRedundant,
      ),
    );
  }

  private async removeJournals(manifest: Manifest, redundancy: Redundancy): Promise<void> {
    const isOver = (name: string): boolean => manifest.journals[name]?.isOver === true;
    for (const incarnation of (await this.list("journal")).filter(isIncarnationId)) {
      if (!manifest.journals[incarnation]) continue;
      const isRedundant = async (name: string): Promise<boolean> =>
        (this.before !== undefined && !isPacked(this.before, incarnation, name)) ||
        (await redundancy.ofSegment(incarnation, segmentOf(name) ?? 0));
      await this.remove(journalDirectory(incarnation), (name) => isPacked(manifest, incarnation, name), isRedundant);
    }
    // Remove a journal's directory only if it has no segments. On a full volume, a segment may still be there because
    // moving it to `found/` has failed.
    const isEmpty = async (name: string) => !(await this.list(`journal/${name}`)).some((each) => segmentOf(each));
    await this.remove("journal", async (name) => isOver(name) && (await isEmpty(name)));
    await this.remove("checkpoints", isOver);
  }

  /**
   * Drops obsolete entries from the manifest: expired holds and snapshots, a path reservation (`offer`) of a closed
   * incarnation, and the mark of each deleted journal of which no pack has a record.
   */
  private async forget(manifest: Manifest, nowMs: number): Promise<void> {
    const { volume, archive, checkpoints } = this.dependencies;
    const lapsed = new Set<string>();
    for (const { id, incarnation, takenMs } of manifest.holds)
      if (takenMs + HOLD_MS < nowMs && (await this.isOfClosed(incarnation))) lapsed.add(`${id} ${incarnation}`);
    const there = new Set([
      ...(await namesIn(volume, "journal")),
      ...manifest.packs.flatMap(({ spans }) => Object.keys(spans)),
    ]);
    const empty = new Set<string>();
    for (const [name, { isOver, foreignAborts }] of Object.entries(manifest.journals))
      if (isOver && !there.has(name) && foreignAborts.length === 0) empty.add(name);
    const reservation = (await this.isOfClosed(manifest.offer?.id.split(".")[0])) ? manifest.offer : undefined;
    // A damaged table of the catalog must not stop compaction.
    const expire = (now: Manifest) =>
      withoutExpired(archive.manifests, now, nowMs).catch((error: unknown) => {
        if (!(error instanceof CatalogDamagedError)) throw error;
        this.dependencies.warn("expired snapshots stay while their table is damaged", error);
        return now;
      });
    if (lapsed.size + empty.size === 0 && !reservation && (await expire(manifest)) === manifest) return;
    // Make the removal of those journals durable before dropping their marks. Another sweep may have removed them
    // without having synced that yet.
    await checkpoints.syncNames();
    await archive.manifests.update(async (now) => ({
      ...(await expire(now)),
      offer: now.offer?.id === reservation?.id ? undefined : now.offer,
      holds: now.holds.filter(({ id, incarnation }) => !lapsed.has(`${id} ${incarnation}`)),
      journals: Object.fromEntries(Object.entries(now.journals).filter(([name]) => !empty.has(name))),
    }));
  }

  private async isOfClosed(incarnation = ""): Promise<boolean> {
    return isIncarnationId(incarnation) && (await isClosed(this.dependencies.volume, incarnation));
  }

  private async list(directory: string): Promise<string[]> {
    return (await this.dependencies.volume.list(this.dependencies.volume.control(directory))) ?? [];
  }

  private async remove(directory: string, isGarbage: NameTest, isRedundant: NameTest = () => true): Promise<void> {
    const { volume } = this.dependencies;
    const found: string[] = [];
    let isChanged = false;
    for (const name of await this.list(directory)) {
      if (!(await isGarbage(name))) continue;
      // Ignore EBUSY: NFS keeps a deleted file under a hidden name while it is open. The next sweep tries again.
      if (await isRedundant(name)) await unless(["EBUSY"], removeTree(volume, `${directory}/${name}`));
      else found.push((await keepFound(volume, `${directory}/${name}`).catch(unlessFull)) ?? "");
      isChanged = true;
    }
    this.report(directory, found.filter(Boolean));
    if (isChanged) await unless(["ENOENT"], volume.syncDirectory(volume.control(directory)));
  }

  private report(directory: string, found: readonly string[]): void {
    if (found.length === 0) return;
    const message = `The manifest does not need ${found.length} of the files in ${directory}/, but they may hold revisions that are missing elsewhere. They are kept as ${found[0]}${andMore(found.length)}. Run \`safefile verify\`, and keep them while it reports a loss.`;
    this.dependencies.warn("files were moved to found/", new DoubtError(message));
  }
}

/** Whether the file `name` of a journal is a segment that lies wholly before the mark. */
function isPacked({ journals }: Manifest, incarnation: IncarnationId, name: string): boolean {
  const mark = journals[incarnation];
  const segment = segmentOf(name);
  return mark !== undefined && segment !== undefined && (mark.isOver || segment < mark.at.segment);
}
