/**
 * `restore --make-room` frees disk space by purging stored revisions that the restore chooses. Terms: a "hold" protects
 * the revisions that a running restore needs, a "barrier" flushes all journals into packs, and a path's "head" is its
 * newest revision.
 */

import { drawFor } from "../../admission/call-memory.js";
import { OWN_WORK } from "../../admission/shares.js";
import { keyOf, type RevisionId } from "../../model/delta.js";
import { mayLoseRevisions, type Snapshot } from "../../model/snapshot.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { Maintenance } from "../compaction/maintenance.js";
import { deltasOn, memberOf } from "../deltas/dependents.js";
import type { HistoryDependencies } from "../dependencies.js";
import { withRecords } from "../manifest/catalog-changes.js";
import type { Manifest } from "../manifest/manifest.js";
import { manifestAt } from "../manifest/path-manifest.js";
import { snapshotsWith } from "../manifest/snapshot-retention.js";
import { changeIn } from "../packs/packed-change.js";
import { isProtected, type Keepers } from "../retention/retention.js";
import { lackingAlso, mergeUncaptured } from "../snapshots/captured-states.js";
import { sharesOf } from "../store/pack-shares.js";
import { REVISION_BYTES } from "./purge-memory.js";
import { type Named, PurgeSelection } from "./selection.js";

/**
 * The approximate size of a revision's record. It does not count as freed, because a marker of about the same size
 * replaces the record.
 */
const RECORD_BYTES = 256;

type Wanted = Omit<RevisionId, "operation"> & Partial<RevisionId>;

/** The part of `restore --make-room` that is a purge: it removes revisions which the restore names. */
export class StoredDrops {
  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly run: Maintenance,
    /** Passes a new barrier. */
    private readonly settle: () => Promise<void>,
    /** The hold of the restore itself. */
    private readonly holdId: string,
  ) {}

  /** The bytes that removing each revision would free, by `keyOf`. Omits revisions that must be kept. */
  async weigh(wanted: readonly Wanted[]): Promise<Map<string, number>> {
    if (wanted.length === 0) return new Map();
    const { packs } = this.dependencies.archive;
    await this.settle();
    const heads = await this.headsOf(wanted);
    return await this.run.withManifestRetry(async (manifest) => {
      const free = await this.unprotected(manifest, heads, wanted);
      const byKey = new Map(free.map((each) => [keyOf(each), each]));
      const isFree = memberOf(free);
      // Omit the base of a delta that stays. Removing the base would free nothing: its bytes would move into the delta.
      for (const { deltaBase, dependent } of await deltasOn(packs, manifest, free))
        if (!isFree(dependent)) byKey.delete(keyOf(deltaBase));
      const namedIn = (packed: Parameters<typeof changeIn>[0]) => {
        const { path, revision, external } = changeIn(packed);
        return byKey.get(keyOf({ path, revision: external ? revision - 1 : revision }));
      };
      const names = new Set(free.map(({ pack }) => pack));
      const weights = new Map<string, number>();
      for (const pack of manifest.packs.filter(({ name }) => names.has(name)))
        for (const [each, share] of await sharesOf(
          packs,
          pack,
          namedIn,
          this.run.signal ?? new AbortController().signal,
        ))
          weights.set(keyOf(each), Math.floor(Math.min(each.sizeBytes, share - RECORD_BYTES)));
      return weights;
    });
  }

  /** Removes the `wanted` revisions that are unprotected and not the newest of their path. Safe to interrupt. */
  async erase(wanted: readonly Wanted[]): Promise<void> {
    await this.settle();
    const heads = await this.headsOf(wanted);
    // Pass a second barrier after reading the heads. Then no journal record builds on a revision older than them (H11).
    await this.settle();
    await this.run.erasing.remove(async (manifest) => {
      const going = (await this.unprotected(manifest, heads, wanted)).filter(({ isLast }) => !isLast);
      await this.markRestorePoints(going);
      return going;
    }, this.keepers);
  }

  /** The manifest without this restore's own hold, and without the snapshots that may lose revisions. */
  private readonly keepers: Keepers = (manifest) => ({
    ...manifest,
    holds: manifest.holds.filter(({ id }) => id !== this.holdId),
    snapshots: manifest.snapshots.filter((each) => !mayLoseRevisions(each)),
  });

  private async unprotected(manifest: Manifest, heads: readonly HeadEntry[], wanted: readonly Wanted[]) {
    const operations = new Map(wanted.map((each) => [keyOf(each), each.operation]));
    const selection = new PurgeSelection(this.dependencies, manifest, this.run.throttle);
    using drawn = drawFor(OWN_WORK, "purges");
    const found: Named[] = [];
    for (const head of heads) {
      const target = { path: head.path, revision: 0, isRecursive: false };
      const keeping = this.keepers(await manifestAt(this.dependencies.archive.manifests, manifest, head.path));
      for await (const each of selection.of(target, [head]))
        if (operations.get(keyOf(each)) === each.operation && !isProtected(keeping, each))
          drawn.resize(REVISION_BYTES * found.push(each));
    }
    return found;
  }

  private async headsOf(wanted: readonly Wanted[]): Promise<HeadEntry[]> {
    const heads: HeadEntry[] = [];
    for (const path of new Set(wanted.map((each) => each.path))) {
      const head = await this.dependencies.archive.headOf(path);
      if (head) heads.push(head);
    }
    return heads;
  }

  /** Marks the paths of `going` as uncaptured in automatic snapshots, so that those do not appear complete. */
  private async markRestorePoints(going: readonly Named[]): Promise<void> {
    const { manifests } = this.dependencies.archive;
    await manifests.update(async (now) => {
      const losing = new Map<number, { snapshot: Snapshot; paths: string[] }>();
      for (const each of going)
        for (const snapshot of snapshotsWith(await manifestAt(manifests, now, each.path), each)) {
          if (!mayLoseRevisions(snapshot)) continue;
          if (!losing.has(snapshot.id)) losing.set(snapshot.id, { snapshot, paths: [] });
          losing.get(snapshot.id)?.paths.push(each.path);
        }
      const all = [...losing.values()];
      const after = await Array.fromAsync(all, ({ snapshot, paths }) => lackingAlso(snapshot, mergeUncaptured(paths)));
      const next = await withRecords(manifests, now, {
        snapshots: { before: all.map((each) => each.snapshot), after },
      });
      return next === now ? undefined : next;
    });
  }
}
