import { type IncarnationId, isIncarnationId, partsOf } from "../model/operation.js";
import { journalDirectory, segmentOf } from "../storage/journal/position.js";
import { ownerOf } from "../storage/objects/store.js";
import { namesIn, removeTree } from "../storage/protocol/names.js";
import { unless } from "../volume/volume.js";
import type { HistoryDependencies } from "./dependencies.js";
import { DRAFT } from "./heads/new-table.js";
import type { Manifest } from "./manifest.js";
import { MANIFESTS, numberOf } from "./manifests.js";
import { isClosed } from "./members.js";
import { PACKS_DIRECTORY } from "./packs/pack.js";

/** How long the hold of a closed incarnation lasts, for the replica that takes its restore over. */
const HOLD_MS = 3_600_000;

/**
 * Removes what a durable manifest has made unnecessary (H7, H8). That stays unnecessary under every later manifest, so
 * a sweep may come late, break off, or run beside others. This replica must not be writing a pack meanwhile.
 */
export class Sweep {
  constructor(private readonly dependencies: HistoryDependencies) {}

  /** Returns the manifest to go on with. */
  async run(nowMs: number): Promise<Manifest> {
    const { manifests } = this.dependencies.archive;
    await this.abandonPacks();
    const { name, manifest } = await manifests.durable();
    await this.remove(MANIFESTS, (each) => numberOf(each) <= numberOf(name) && ![name, `${name}.copy`].includes(each));
    await this.removePacks(manifest);
    await this.remove(PACKS_DIRECTORY, (each) => each.startsWith(`${DRAFT}.`) && this.isOfClosed(each.split(".")[1]));
    await this.removeObjects(manifest);
    await this.removeJournals(manifest);
    await this.remove("fenced", (each) => this.isOfClosed(each.split(".")[0]));
    await this.forget(manifest, nowMs);
    return manifests.known.manifest;
  }

  /** `manifest` must be durable. A pack of its own generation may still come to count. */
  async removePacks({ generation, packs, heads = [], keptForRepair }: Manifest): Promise<void> {
    const needed = new Set([...[...packs, ...heads].map(({ name }) => `${PACKS_DIRECTORY}/${name}`), ...keptForRepair]);
    await this.remove(
      PACKS_DIRECTORY,
      (each) => numberOf(each) < generation && !needed.has(`${PACKS_DIRECTORY}/${each}`),
    );
  }

  /** Begins a new generation if a writer has died or failed, so that what it has left can never count. */
  private async abandonPacks(): Promise<void> {
    const { archive, incarnation } = this.dependencies;
    const { name, manifest } = await archive.manifests.current();
    const { generation } = manifest;
    let isLeft = false;
    for (const pack of await this.list(PACKS_DIRECTORY)) {
      const [, writer] = pack.split(".");
      isLeft ||= numberOf(pack) === generation && (writer === incarnation.id || (await this.isOfClosed(writer)));
    }
    for (const each of await this.list(MANIFESTS))
      isLeft ||= numberOf(each) > numberOf(name) && (await this.isOfClosed(each.split(".")[1]));
    if (isLeft)
      await archive.manifests.update((now) =>
        now.generation === generation ? { ...now, generation: generation + 1 } : undefined,
      );
  }

  /** An object belongs to the operation in its name (H10). It goes when that is packed, or can have no record. */
  private async removeObjects(manifest: Manifest): Promise<void> {
    const { volume, archive } = this.dependencies;
    const kept = new Set(manifest.keptForRepair);
    for (const shard of (await namesIn(volume, "objects")).filter((name) => /^[0-9]{2}$/.test(name)))
      await this.remove(`objects/${shard}`, async (object) => {
        const operation = ownerOf(object)?.operation;
        if (!operation || kept.has(`objects/${shard}/${object}`)) return false;
        if (manifest.journals[partsOf(operation).incarnation]?.isOver) return true;
        return (await archive.receipt(manifest, operation).catch(() => undefined)) !== undefined;
      });
  }

  private async removeJournals({ journals }: Manifest): Promise<void> {
    const isOver = (name: string): boolean => journals[name]?.isOver === true;
    await this.remove("journal", isOver);
    await this.remove("checkpoints", isOver);
    for (const [incarnation, { at }] of Object.entries(journals).filter(([name]) => !isOver(name))) {
      const isPacked = (name: string): boolean => (segmentOf(name) ?? at.segment) < at.segment;
      await this.remove(journalDirectory(incarnation as IncarnationId), isPacked);
    }
  }

  /** Drops lapsed holds, and the marks of removed journals from which nothing was packed. */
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
    if (lapsed.size + empty.size === 0) return;
    // Another sweep may have removed those journals and not synced that yet.
    await checkpoints.syncNames();
    await archive.manifests.update((now) => ({
      ...now,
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

  private async remove(directory: string, isGarbage: (name: string) => Promise<boolean> | boolean): Promise<void> {
    const { volume } = this.dependencies;
    let isChanged = false;
    for (const name of await this.list(directory)) {
      if (!(await isGarbage(name))) continue;
      // An NFS client keeps an open file under a hidden name until it is closed. The next sweep meets what is left.
      await unless(["EBUSY", "ESTALE"], removeTree(volume, `${directory}/${name}`));
      isChanged = true;
    }
    if (isChanged) await unless(["ENOENT"], volume.syncDirectory(volume.control(directory)));
  }
}
