/**
 * After a purge, other revisions may still contain the purged content. This file finds those "holders", so that the
 * purge can report them. Its collections "spill": they move to disk when they outgrow memory.
 */

import { byText, yieldIfDue } from "../../model/async/event-loop.js";
import { type Items, mapped } from "../../model/async/sequences.js";
import type { FilePath } from "../../model/paths/path.js";
import { giveWay } from "../../scheduler/waits.js";
import type { Spill, SpillList, SpillMap, SpillSet } from "../../volume/spill/spill.js";
import { addToFilter, bloomHashOf, emptyFilter, mayHold } from "../heads/bloom.js";
import type { ListedPack } from "../manifest/manifest.js";
import type { Block } from "../packs/block.js";
import { isPackDamage } from "../packs/failures.js";
import type { ScanOptions } from "../packs/packs.js";
import type { StoredChange, StoredRevision } from "../packs/stored-change.js";
import { asKey } from "../packs/table.js";
import type { Archive } from "../store/archive.js";
import { byRevision, type Named, type Numbered, sortKeyOf } from "./selection.js";

/**
 * The most rounds of a search. Each finds the copies of what the one before has found. Any copies beyond that are found
 * when the user purges the reported ones.
 */
const ROUNDS_MAX = 16;
/** The filter of a round is this many times the usual size, since each false hit costs the read of a block. */
const FILTER_FACTOR = 4;

interface Seen extends Numbered {
  readonly digest: string | undefined;
  readonly isEdit: boolean;
  readonly formerPath?: FilePath | undefined;
}

/** The hashes of the digests in one block of revisions, and of the paths that have an edit there. */
interface BlockHashes {
  readonly offset: number;
  readonly hashes: Uint32Array;
}

type Relation = "SAME_CONTENT" | "SHARED_BYTES";

/** A digest to look for, and what a revision with that digest is to the purged content. */
export type Sought = readonly [digest: string, relation: Relation];

interface Holder extends Numbered {
  /** Undefined for a purge target that no round has found in the packs. */
  readonly reason?: Relation;
  /** The path from which a move has brought this revision. */
  readonly formerPath?: FilePath | undefined;
}

/**
 * Finds the packed revisions that have the content of a purged revision, or were derived from it by appends and
 * patches. Following stored deltas would not be enough, since not every edit is stored as a delta.
 *
 * It computes a closure: a revision is a holder if it has the digest of a holder, or is an edit of a holder. The first
 * round reads the records of all packs, and notes four bytes for each digest and each edit. By those notes, later
 * rounds read only the blocks that have a digest or a path of a new holder.
 *
 * The digests and paths may have spilled to disk, where random lookups are slow. So a round first selects candidate
 * records with a Bloom filter, and then looks the candidates up in sorted order.
 */
export class CopySearch {
  /** Whether a damaged pack may hide more copies. */
  isDoubtful = false;
  /** How many packed changes it has read for the first time. */
  examined = 0;
  private readonly holders: SpillMap<string, Holder>;
  private readonly digests: SpillMap<string, Relation>;
  private readonly paths: SpillSet<FilePath>;
  /** The hashes of the digests and paths that no round has looked for yet. */
  private unsought: SpillList<number>;
  /** For each pack that was read whole. */
  private readonly notes = new Map<string, SpillList<BlockHashes>>();

  constructor(
    private readonly archive: Archive,
    private readonly spill: Spill,
  ) {
    this.holders = spill.map();
    this.digests = spill.map();
    this.paths = spill.set();
    this.unsought = spill.list();
  }

  /** Before `run`, adds what an earlier purge has removed. `edited` is its revision, which edits may follow. */
  async include(sought: Items<Sought>, edited: Numbered | undefined): Promise<void> {
    await this.seek(sought);
    if (edited) await this.add(edited);
  }

  /**
   * Yields the holders. `named` are the purge targets, which may be removed already. `containing` are revisions that
   * are already known to contain their bytes. Scans the whole store once, and lets other tasks run meanwhile.
   */
  async *run(named: Items<Named>, containing: Items<Named>): AsyncGenerator<Holder & { reason: Relation }> {
    for await (const each of containing) await this.add(each, "SHARED_BYTES");
    await this.addDigests(containing, "SHARED_BYTES");
    for await (const each of named) if (each.digest) await this.add(each);
    await this.addDigests(named, "SAME_CONTENT");
    for (let round = 0; round < ROUNDS_MAX && this.unsought.length > 0; round++) {
      using copies = this.spill.list<Seen>((left, right) => byText(left.digest!, right.digest!));
      using edited = this.spill.list<FilePath>(byText);
      await this.scan(copies, edited);
      await this.addCopies(copies);
      using revisions = await this.revisionsOf(edited);
      await this.addDigests(this.addEdits(revisions), "SHARED_BYTES");
    }
    for await (const [, { reason, ...id }] of this.holders) if (reason) yield { ...id, reason };
  }

  /** Collects the revisions that may have an unsought digest, and the unsought paths that may have an edit. */
  private async scan(copies: SpillList<Seen>, edited: SpillList<FilePath>): Promise<void> {
    using unsought = this.unsought;
    this.unsought = this.spill.list();
    const filter = emptyFilter(FILTER_FACTOR * unsought.length);
    for await (const hash of unsought) addToFilter(filter, hash);
    const onDamage = (): void => {
      this.isDoubtful = true;
    };
    for await (const seen of this.archive.throughAll(
      (pack, scan) => this.hitsIn(pack, scan, filter),
      undefined,
      onDamage,
    ))
      await (seen.digest ? copies.push(seen) : edited.push(seen.path));
  }

  /** A hit without a digest is one of an edit's path. */
  private async *hitsIn(pack: ListedPack, scan: ScanOptions, filter: Uint8Array): AsyncGenerator<Seen> {
    const known = this.notes.get(pack.name);
    const wanted = new Set<number>();
    for await (const { offset, hashes } of known ?? [])
      if (hashes.some((hash) => mayHold(filter, hash))) wanted.add(offset);
    if (known && wanted.size === 0) return;
    const selects = known && (({ offset }: Block) => wanted.has(offset));
    const notes = known ? undefined : this.spill.list<BlockHashes>();
    for await (const [{ offset }, changes] of this.archive.packs.changeBlocks(pack, { ...scan, selects })) {
      const hashes: number[] = [];
      const isHit = (key: string): boolean => mayHold(filter, hashes[hashes.push(bloomHashOf(key)) - 1]!);
      for (const change of changes) {
        for (const { revision, content } of change.revisions) {
          const digest = digestOf(content);
          if (digest && isHit(digest)) yield seenAt(change, revision, digest);
        }
        if (change.isEdit && isHit(change.path)) yield seenAt(change, change.revision, undefined);
      }
      await notes?.push({ offset, hashes: Uint32Array.from(hashes) });
      if (notes) this.examined += changes.length;
      await (giveWay() ?? yieldIfDue());
    }
    if (notes) this.notes.set(pack.name, notes);
  }

  private async addCopies(candidates: Items<Seen>): Promise<void> {
    using copies = this.spill.list<Holder>(byRevision);
    for await (const { path, revision, digest, formerPath } of candidates) {
      const reason = await this.digests.get(digest!);
      if (reason) await copies.push({ path, revision, reason, formerPath });
    }
    for await (const copy of copies) await this.add(copy, copy.reason);
  }

  /**
   * All packed revisions of those of the sorted `edited` that have a holder, and the holders themselves, which may be
   * removed. `addEdits` takes neighbours in this list for consecutive revisions.
   */
  private async revisionsOf(edited: SpillList<FilePath>): Promise<SpillList<Seen>> {
    const revisions = this.spill.list<Seen>(byRevision);
    for await (const [, { path, revision }] of edited.length > 0 ? this.holders : [])
      await revisions.push({ path, revision, digest: undefined, isEdit: false });
    let last: FilePath | undefined;
    for await (const path of edited) {
      if (path === last || !(await this.paths.has(path))) continue;
      last = path;
      await giveWay();
      for (const change of await this.changesOf(path))
        for (const { revision, content } of change.revisions)
          await revisions.push(seenAt(change, revision, digestOf(content)));
    }
    return revisions;
  }

  private async changesOf(path: FilePath): Promise<StoredChange[]> {
    const { archive } = this;
    const { packs } = archive;
    return await archive.withManifestRetry(async (manifest) => {
      const found: StoredChange[][] = [];
      for (const pack of packs.hints.candidates(manifest.packs, path))
        try {
          found.push((await packs.storedPath(pack, path))?.changes ?? []);
        } catch (error) {
          if (!isPackDamage(error) || (await archive.refresh()) !== manifest.generation) throw error;
          this.isDoubtful = true;
        }
      return found.flat();
    });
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
    const holder = { path, revision, ...(reason && { reason, formerPath }) };
    if (await this.holders.set(sortKeyOf(holder), holder)) return;
    await this.paths.add(path);
    await this.unsought.push(bloomHashOf(path));
  }

  private addDigests(revisions: Items<Pick<Seen, "digest">>, reason: Relation): Promise<void> {
    return this.seek(mapped(revisions, ({ digest }) => (digest ? ([digest, reason] as const) : undefined)));
  }

  /** Of two relations for one digest, the later counts. */
  private async seek(sought: Items<Sought>): Promise<void> {
    using sorted = await this.spill.listOf<Sought>(sought, ([left], [right]) => byText(left, right));
    for await (const [digest, relation] of sorted)
      if (!(await this.digests.set(digest, relation))) await this.unsought.push(bloomHashOf(digest));
  }
}

/** Undefined for an empty content, which is no copy of anything. */
const digestOf = (content: StoredRevision["content"]): string | undefined =>
  content?.sizeBytes ? asKey(content.sha256) : undefined;

function seenAt(change: StoredChange, revision: number, digest: string | undefined): Seen {
  const isOwn = revision === change.revision;
  return {
    path: change.path,
    revision,
    digest,
    isEdit: isOwn && change.isEdit,
    formerPath: isOwn ? change.movedFrom : undefined,
  };
}
