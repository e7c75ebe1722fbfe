/**
 * After a purge, other revisions may still contain the purged content. This file finds those "holders", so that the
 * purge can report them. Its collections "spill": they move to disk when they outgrow memory.
 */

import { byText } from "../../model/async/event-loop.js";
import { type Items, mapped } from "../../model/async/sequences.js";
import type { FilePath } from "../../model/paths/path.js";
import { contentAt } from "../../model/record.js";
import { giveWay } from "../../scheduler/waits.js";
import type { Spill, SpillList, SpillMap, SpillSet } from "../../volume/spill/spill.js";
import { addToFilter, bloomHashOf, emptyFilter, mayHold } from "../heads/bloom.js";
import type { PackedPath } from "../packs/pack.js";
import { changeIn } from "../packs/packed-change.js";
import { recordFilterOf } from "../packs/stored-path.js";
import { asKey } from "../packs/table.js";
import type { Archive } from "../store/archive.js";
import { byRevision, type Named, type Numbered, sortKeyOf } from "./selection.js";

/**
 * The most passes of a search. Each reads the records of all packs, and finds copies of the copies found so far. Any
 * copies beyond that are found when the user purges the reported ones.
 */
const PASSES_MAX = 4;
/** The most digests and paths for which records are filtered before decoding. With more, most records would match. */
const FILTERED_MAX = 50_000;

interface Seen extends Numbered {
  readonly digest: string | undefined;
  readonly isEdit: boolean;
  readonly formerPath?: FilePath | undefined;
}

type Relation = "SAME_CONTENT" | "SHARED_BYTES";

/** A digest to look for, and what a revision with that digest is to the purged content. */
export type Sought = readonly [digest: string, relation: Relation];

interface Holder extends Numbered {
  /** Undefined for a purge target that no pass has found in the packs. */
  readonly reason?: Relation;
  /** The path from which a move has brought this revision. */
  readonly formerPath?: FilePath | undefined;
}

/**
 * Finds the packed revisions that have the content of a purged revision, or were derived from it by appends and
 * patches. Following stored deltas would not be enough, since not every edit is stored as a delta.
 *
 * It computes a closure: a revision is a holder if it has the digest of a holder, or is an edit of a holder. Each pass
 * compares all packed records with the digests and paths of the holders so far.
 *
 * Those digests and paths may have spilled to disk, where random lookups are slow. So a pass first selects candidate
 * records with a Bloom filter, and then looks the candidates up in sorted order.
 */
export class CopySearch {
  /** Whether a damaged pack may hide more copies. */
  isDoubtful = false;
  private readonly holders: SpillMap<string, Holder>;
  private readonly digests: SpillMap<string, Relation>;
  private readonly paths: SpillSet<FilePath>;

  constructor(
    private readonly archive: Archive,
    private readonly spill: Spill,
  ) {
    this.holders = spill.map();
    this.digests = spill.map();
    this.paths = spill.set();
  }

  /** Before `run`, adds what an earlier purge has removed. `edited` is its revision, which edits may follow. */
  async include(sought: Items<Sought>, edited: Numbered | undefined): Promise<void> {
    await this.digests.setAll(sought);
    if (edited) await this.add(edited);
  }

  /**
   * Yields the holders. `named` are the purge targets, which may be removed already. `containing` are revisions that
   * are already known to contain their bytes. Scans the whole store, and lets other tasks run meanwhile.
   */
  async *run(named: Items<Named>, containing: Items<Named>): AsyncGenerator<Holder & { reason: Relation }> {
    for await (const each of containing) await this.add(each, "SHARED_BYTES");
    await this.addDigests(containing, "SHARED_BYTES");
    for await (const each of named) if (each.digest) await this.add(each);
    await this.addDigests(named, "SAME_CONTENT");
    for (let pass = 0, searched = 0; pass < PASSES_MAX && searched < this.keyCount; pass++) {
      searched = this.keyCount;
      using byDigest = this.spill.list<Seen>((left, right) => byText(left.digest!, right.digest!));
      using byPath = this.spill.list<Seen>(byRevision);
      for await (const [, { path, revision }] of this.holders)
        await byPath.push({ path, revision, digest: undefined, isEdit: false });
      await this.scan(byDigest, byPath);
      await this.addCopies(byDigest);
      await this.addDigests(this.addEdits(byPath), "SHARED_BYTES");
    }
    for await (const [, { reason, ...id }] of this.holders) if (reason) yield { ...id, reason };
  }

  private get keyCount(): number {
    return this.digests.size + this.paths.size;
  }

  private async scan(byDigest: SpillList<Seen>, byPath: SpillList<Seen>): Promise<void> {
    const { paths, digests } = this;
    const filter = emptyFilter(this.keyCount);
    for (const keys of [paths.keys(), digests.keys()])
      for await (const key of keys) addToFilter(filter, bloomHashOf(key));
    const recordFilter =
      this.keyCount <= FILTERED_MAX &&
      recordFilterOf(await Array.fromAsync(paths.keys()), await Array.fromAsync(digests.keys()));
    const onDamage = (): void => {
      this.isDoubtful = true;
    };
    for await (const stored of this.archive.storedPaths(onDamage)) {
      await giveWay();
      for (const seen of !recordFilter || stored.mayMatch(recordFilter) ? revisionsIn(stored.decode()) : []) {
        if (seen.digest && mayHold(filter, bloomHashOf(seen.digest))) await byDigest.push(seen);
        // `addEdits` treats neighbours in `byPath` as consecutive revisions, so it must get all revisions of a path or
        // none. `recordFilter` is sure to pass all of them only for a path in `paths`. So when that filter is in use, a
        // hit in the Bloom filter is confirmed by an exact lookup.
        if (mayHold(filter, bloomHashOf(seen.path)) && (!recordFilter || (await paths.has(seen.path))))
          await byPath.push(seen.isEdit ? seen : { ...seen, digest: undefined });
      }
    }
  }

  private async addCopies(candidates: Items<Seen>): Promise<void> {
    using copies = this.spill.list<Holder>(byRevision);
    for await (const { path, revision, digest, formerPath } of candidates) {
      const reason = await this.digests.get(digest!);
      if (reason) await copies.push({ path, revision, reason, formerPath });
    }
    for await (const copy of copies) await this.add(copy, copy.reason);
  }

  /** Adds and yields the edits that follow a holder, also across revisions that retention has removed. */
  private async *addEdits(revisions: Items<Seen>): AsyncGenerator<Seen> {
    let holdingPath: FilePath | undefined;
    for await (const each of revisions) {
      if (await this.holders.has(sortKeyOf(each))) holdingPath = each.path;
      else if (holdingPath === each.path && each.isEdit && each.digest) {
        await this.add(each, "SHARED_BYTES");
        yield each;
      } else holdingPath = undefined;
    }
  }

  private async add({ path, revision, formerPath }: Omit<Holder, "reason">, reason?: Relation): Promise<void> {
    await this.holders.set(sortKeyOf({ path, revision }), { path, revision, ...(reason && { reason, formerPath }) });
    await this.paths.add(path);
  }

  private async addDigests(revisions: Items<Pick<Seen, "digest">>, reason: Relation): Promise<void> {
    await this.digests.setAll(mapped(revisions, ({ digest }) => (digest ? ([digest, reason] as const) : undefined)));
  }
}

function* revisionsIn({ changes }: PackedPath): Generator<Seen> {
  for (const { record } of changes) {
    const change = changeIn({ record });
    const { path, kind, external } = change;
    for (const revision of external ? [change.revision - 1, change.revision] : [change.revision]) {
      const content = contentAt(change, revision);
      const isEdit = revision === change.revision && (kind === "APPEND" || kind === "PATCH" || kind === "ATTRIBUTES");
      const digest = content?.sizeBytes ? asKey(content.sha256) : undefined;
      yield {
        path,
        revision,
        digest,
        isEdit,
        formerPath: revision === change.revision ? change.movedFrom?.path : undefined,
      };
    }
  }
}
