import { flattened, type Items, mapped } from "../../model/async/sequences.js";
import { changeOf, contentAt } from "../../model/record.js";
import type { Spill, SpillList } from "../../volume/spill/spill.js";
import { byPack } from "../compaction/by-pack.js";
import { holdersOf } from "../deltas/dependents.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";
import { WHOLE_BYTES_MAX } from "../packs/chunker.js";
import { ignorePackDamage } from "../packs/failures.js";
import { asKey } from "../packs/table.js";
import type { Throttle } from "../packs/throttle.js";
import type { Sought } from "./copies.js";
import { type LaterHolders, laterHoldersOf } from "./later-holders.js";
import { purgePartsOf } from "./purge-memory.js";
import {
  type Named,
  type Numbered,
  type PurgedPath,
  type PurgeHead,
  PurgeSelection,
  type PurgeTarget,
  sortKeyOf,
} from "./selection.js";

/**
 * A content counts as one more revision for each LOCATED_BYTES of its size, when `findSharers` splits its work into
 * batches. The reason is that `holdersOf` keeps the location of every chunk in memory.
 */
const LOCATED_BYTES = 128 * 1024;

/** What a purge has to find out before it removes anything. */
export class PurgeSurvey implements Disposable {
  /** The revisions that the purge targets, grouped by path. */
  readonly named: SpillList<Named>;
  readonly deleted: SpillList<PurgedPath>;
  /** Revisions that share stored bytes with purged ones. May include duplicates and purged revisions. */
  readonly sharers: SpillList<Numbered>;
  readonly selection: PurgeSelection;
  /** How many of `named` can be removed. */
  goingCount = 0;
  later: LaterHolders = { found: [], unsearched: 0 };

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly spill: Spill,
    private readonly manifest: Manifest,
    private readonly throttle: Throttle,
  ) {
    this.named = spill.list();
    this.deleted = spill.list();
    this.sharers = spill.list();
    this.selection = new PurgeSelection(dependencies, manifest, throttle);
  }

  get going(): AsyncIterable<Named> {
    return mapped(this.named, (each) => (each.reason ? undefined : each));
  }

  async run(target: PurgeTarget, heads: Items<PurgeHead>): Promise<void> {
    for await (const each of this.selection.of(target, heads, this.deleted)) {
      await this.named.push(each);
      if (!each.reason) this.goingCount += 1;
    }
    // If a single revision is purged, search the file's later revisions for its content. A purge of all revisions needs
    // no such search, since it reports every revision that stays.
    const [only] = target.revision > 0 ? await Array.fromAsync(this.named) : [];
    if (only?.digest) {
      const all = new PurgeSelection(this.dependencies, this.manifest, this.throttle).of(
        { ...target, revision: 0 },
        heads,
      );
      this.later = await laterHoldersOf(this.dependencies, this.spill, only, all);
    }
    await this.findSharers();
  }

  /** The digests by which a later purge finds the same holders, once the revisions are gone. */
  async *sought(): AsyncGenerator<Sought> {
    for await (const { digest } of this.later.found) if (digest) yield [digest, "SHARED_BYTES"];
    using seen = await this.spill.setOf(this.sharers.length > 0 ? this.going : [], (each) => [sortKeyOf(each)]);
    for await (const sharer of this.sharers) {
      const { path, revision } = sharer;
      if (!(await seen.add(sortKeyOf(sharer)))) continue;
      const record = await this.dependencies.archive.at(path, revision).catch(ignorePackDamage);
      const change = record && changeOf(record, path);
      const content = change && contentAt(change, revision);
      if (content) yield [asKey(content.sha256), "SHARED_BYTES"];
    }
    for await (const { digest } of this.going) if (digest) yield [digest, "SAME_CONTENT"];
  }

  [Symbol.dispose](): void {
    for (const list of [this.named, this.deleted, this.sharers]) list[Symbol.dispose]();
  }

  private async findSharers(): Promise<void> {
    const { manifest } = this;
    const { packs } = this.dependencies.archive;
    let hasLoans = false;
    for (const pack of manifest.packs) hasLoans ||= pack.hasLoans ?? (await packs.hasDeltas(pack).catch(() => true));
    // If no pack has deltas, skip small contents. They are a single chunk, so only an identical content can share their
    // bytes, and `CopySearch` finds those by digest.
    const shared = mapped(this.going, (each) =>
      each.digest && (hasLoans || each.sizeBytes > WHOLE_BYTES_MAX) ? each : undefined,
    );
    // Group by pack, since each batch reads all records of every pack that it touches.
    const lists = [...(await byPack(this.spill, shared)).values()];
    for await (const part of purgePartsOf(flattened(lists), ({ sizeBytes }) => 1 + sizeBytes / LOCATED_BYTES))
      await this.sharers.pushAll(await holdersOf(packs, manifest, part));
    for (const list of lists) list[Symbol.dispose]();
  }
}
