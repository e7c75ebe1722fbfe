/**
 * Each replica process (an "incarnation") appends the records of its changes to its own journal, and stores large
 * contents in separate files ("objects"). Its checkpoint says up to where all records are resolved, that is, committed
 * or aborted. The "base" of a change is the previous change of its path, which may be in any journal.
 */

import { RevisionCorruptError } from "../../errors/index.js";
import { memory } from "../../memory/budget.js";
import type { Content } from "../../model/content.js";
import { type IncarnationId, isIncarnationId, partsOf } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { type HeadEntry, HistoryDamagedError } from "../../storage/journal/packed.js";
import { JOURNAL_START, type Mark } from "../../storage/journal/position.js";
import type { Scanned } from "../../storage/journal/scans.js";
import { isSealed, objectNameOf } from "../../storage/objects/store.js";
import { namesIn } from "../../storage/protocol/names.js";
import { isClosed } from "../coordination/members.js";
import { bytesToPack, NewDeltas } from "../deltas/new-deltas.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest, PackedJournal } from "../manifest/manifest.js";
import { changeIn } from "../packs/packed-change.js";
import { withCarried } from "../retention/policy-moves.js";
import { assertStillExpired } from "../retention/retention.js";
import { expiredUnpacked } from "../retention/unpacked.js";
import { Layouts } from "../store/layouts.js";
import { hasObjects, objectToLeave } from "../writers/loose.js";
import { headAfter, headsOf } from "../writers/new-heads.js";
import { gapOf, idOf, NewPack, OvertakenError, successorOf } from "../writers/new-pack.js";
import { ClosedCuts } from "./closed-cuts.js";
import { CommitStatus, type KnownRecords } from "./commit-status.js";
import { CompactionInput, type PackingTarget, type Portion, stopAt } from "./input.js";
import { withLostBases } from "./lost-ends.js";
import { keepUnrecorded } from "./quarantine.js";
import { ObjectReadAhead } from "./read-ahead.js";
import { liveCopyOf } from "./salvage.js";
import type { CompactionRun } from "./steps.js";

type Recorded = Extract<Scanned, { type: "operation" }>;
type Heads = ReadonlyMap<FilePath, HeadEntry>;

/** The next records of some journals. */
interface Batch {
  committed: Recorded[];
  readonly marks: Record<string, PackedJournal>;
  /** For each committed record, the journal position just before it. Packing stops there if the record must wait. */
  readonly before: Map<Recorded, PackedJournal>;
}

/**
 * One run that moves resolved journal records and their objects into packs. It drops revisions only on a full volume.
 *
 * The manifest has a mark for each journal: the position up to which it is packed. A step reads from the marks towards
 * the checkpoints, writes a pack and a head table, fsyncs and reads them back, and then lists them and advances the
 * marks in one compare-and-swap of the manifest. So after any crash, a committed revision is in exactly one listed pack
 * or after its journal's mark (H2).
 *
 * A mark never passes a record whose outcome is undecided (H9). Lost records are skipped, and what remains of them is
 * quarantined in `found/` (I18).
 */
export class Compaction {
  private readonly cuts: ClosedCuts;
  private readonly commitStatus: CommitStatus;
  /** The journals that have waited for a base since the last batch that made progress. */
  private readonly stalled = new Set<IncarnationId>();

  private constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly targets: Set<PackingTarget>,
    private readonly run: CompactionRun,
  ) {
    this.cuts = new ClosedCuts(dependencies.journals);
    this.commitStatus = new CommitStatus(dependencies, run.signal);
  }

  static async begin(dependencies: HistoryDependencies, run: CompactionRun) {
    const { volume, checkpoints, archive } = dependencies;
    const targets = new Set<PackingTarget>();
    for (const incarnation of (await namesIn(volume, "journal")).filter(isIncarnationId).sort()) {
      const isLast = await isClosed(volume, incarnation);
      const checkpoint = await checkpoints.read(incarnation);
      const mark = archive.markOf(incarnation);
      // A snapshot in progress needs the journals packed exactly up to its consistent cut (`instant`), so stop there.
      // On a full volume, pack past the cut to free space. The snapshot then retries.
      const end = checkpoint?.instant;
      const isAtCut = end && end.id === archive.manifests.known.manifest.instant?.id && !run.steps.isTight;
      if (isAtCut && end.sequence < checkpoint.at.sequence) {
        if (end.sequence > (mark?.at.sequence ?? 0))
          targets.add({ incarnation, sequence: end.sequence, at: checkpoint.at, isLast: false });
        continue;
      }
      // An incarnation is "closed" once it has ended and all its operations are resolved. So if its final checkpoint is
      // lost, the journal can still be packed to its end.
      const isUnbounded = isLast && !checkpoint?.isFinal;
      if (isUnbounded) await checkpoints.syncNames();
      const sequence = isUnbounded ? Number.POSITIVE_INFINITY : (checkpoint?.at.sequence ?? 0);
      if (isLast ? !mark?.isFinal : sequence > (mark?.at.sequence ?? 0))
        targets.add({ incarnation, sequence, at: checkpoint?.at, isLast });
    }
    return new Compaction(dependencies, targets, run);
  }

  get isDone(): boolean {
    return this.targets.size === 0;
  }

  /** Packs the next records. Throws OvertakenError. */
  async step(manifest: Manifest): Promise<void> {
    const batch: Batch = { committed: [], marks: {}, before: new Map() };
    for (const target of this.targets) if (manifest.journals[target.incarnation]?.isOver) this.targets.delete(target);
    const read = [...this.targets];
    const share = memory.hasSpace("compaction") ? 1 : 1 / 4;
    using _drawn = memory.draw("compaction", share);
    const portions = await new CompactionInput(this.dependencies, this.run, share).read(read, manifest);
    const all = portions.flatMap(({ frames }) => frames.flatMap((each) => ("record" in each ? each.record : [])));
    const known = new Map(all.map((record) => [record.operation, record]));
    await this.commitStatus.prepare(known);
    for (const portion of portions) if (!(await this.take(portion, known, batch))) this.targets.delete(portion.target);
    const paths = new Set(batch.committed.flatMap(({ record }) => record.changes.map(({ path }) => path)));
    const heads = await headsOf(this.dependencies.archive.tables, manifest, paths, this.run.throttle);
    await this.close(batch, read, manifest, heads);
    const records = batch.committed.map(({ record }) => record);
    for (const incarnation of await withLostBases(this.dependencies, manifest, records, heads))
      await keepUnrecorded(this.dependencies, incarnation);
    if (batch.committed.length > 0) await this.write(manifest, batch, heads);
    else if (Object.keys(batch.marks).length > 0)
      await this.dependencies.archive.manifests.update((now) =>
        marked(successorOf(now, manifest.generation), batch.marks),
      );
    for (const { record } of batch.committed) await this.commitStatus.forget(record);
  }

  /** Shortens the batch, so that the base of each remaining record is in the batch or is already packed (H12). */
  private async close(batch: Batch, read: readonly PackingTarget[], manifest: Manifest, heads: Heads): Promise<void> {
    const byJournal = Map.groupBy(batch.committed, ({ record }) => partsOf(record.operation).incarnation);
    const lengths = await this.cuts.lengthsOf({
      slices: [...byJournal].map(([incarnation, own]) => ({ incarnation, records: own.map(({ record }) => record) })),
      ends: { ...manifest.journals, ...batch.marks },
      continuing: new Set([...this.targets].map(({ incarnation }) => incarnation)),
      heads,
    });
    const waiting = new Set<IncarnationId>();
    batch.committed = [...byJournal].flatMap(([incarnation, own], at) => {
      const first = own[lengths[at]!];
      if (!first) return own;
      waiting.add(incarnation);
      const mark = batch.before.get(first)!;
      if (mark.at.sequence > (manifest.journals[incarnation]?.at.sequence ?? 0)) batch.marks[incarnation] = mark;
      else delete batch.marks[incarnation];
      return own.slice(0, lengths[at]);
    });
    if (Object.keys(batch.marks).length > 0) this.stalled.clear();
    else for (const incarnation of waiting) this.stalled.add(incarnation);
    // A journal that waits for a base stays in this run only if another journal can still supply it.
    const isMoreToCome = [...this.targets].some(({ incarnation }) => !this.stalled.has(incarnation));
    for (const target of read.filter(({ incarnation }) => waiting.has(incarnation))) {
      // Move the waiting journal to the end of the read order. Its large contents may have filled the batch, and left
      // no space for the base that it waits for.
      this.targets.delete(target);
      if (isMoreToCome) this.targets.add(target);
    }
  }

  /** Adds records of one journal to the batch. True if more of them can follow in the next one. */
  private async take({ target, from, frames, end }: Portion, known: KnownRecords, batch: Batch): Promise<boolean> {
    const { incarnation } = target;
    const stop = (error: unknown) => stopAt(this.dependencies, incarnation, error);
    let { foreignAborts } = from;
    for (const scanned of frames) {
      await this.run.throttle.spend(0);
      if (scanned.type === "operation") {
        const hasCommitted = await this.commitStatus.hasCommitted(scanned.record, known).catch(stop);
        if (hasCommitted === undefined) {
          const why = new Error(`the ownership records do not tell whether ${scanned.record.operation} committed`);
          this.dependencies.warn(`the rest of the journal ${incarnation} is compacted later`, why);
          return false;
        }
        if (hasCommitted) {
          batch.committed.push(scanned);
          batch.before.set(scanned, batch.marks[incarnation] ?? from);
        }
      } else if (partsOf(scanned.operation).incarnation !== incarnation)
        foreignAborts = [...foreignAborts, scanned.operation];
      batch.marks[incarnation] = { at: scanned.next, isOver: false, foreignAborts };
    }
    if (end === "lost")
      batch.marks[incarnation] = { at: latest(target.at, frames.at(-1)?.next, from.at), isOver: false, foreignAborts };
    if ((end === "target" || end === "lost") && target.isLast)
      batch.marks[incarnation] = { ...(batch.marks[incarnation] ?? from), isOver: true };
    return end === "full";
  }

  private async write(manifest: Manifest, { committed, marks }: Batch, before: Heads): Promise<void> {
    const { store, warn } = this.dependencies;
    const { steps, throttle, nowMs } = this.run;
    const damaged: string[] = [];
    const generation = manifest.generation + 1;
    const changes = committed.flatMap(({ record }) =>
      record.changes.map((change) => ({ record: { ...record, changes: [change] }, generation })),
    );
    const paths = Map.groupBy(changes, (each) => changeIn(each).path);
    const expiry = steps.isTight ? steps.expiry : undefined;
    const records = committed.map(({ record }) => record);
    const { manifests } = this.dependencies.archive;
    const going =
      expiry && (await expiredUnpacked(manifests, withCarried(manifest, records), paths, { tree: expiry.tree, nowMs }));
    const keptBytes = changes.reduce((sum, each) => sum + (going?.has(each) ? 0 : bytesToPack(each.record)), 0);
    if (committed.length > 1) steps.assertFits(keptBytes);
    await using pack = await NewPack.begin(this.dependencies, manifest, 3, throttle, nowMs);
    const layouts = new Layouts(this.dependencies.archive.packs, manifest);
    const deltas = new NewDeltas(this.dependencies, layouts, pack, records, steps.isTight);
    const sorted = [...paths.keys()].sort();
    const inOrder = (path: FilePath): Content[] =>
      (paths.get(path) ?? [])
        .map(changeIn)
        .sort((left, right) => left.revision - right.revision)
        .flatMap(({ content }) => content ?? []);
    await using ahead = new ObjectReadAhead(store, steps.isTight ? [] : sorted.flatMap(inOrder));
    for (const path of sorted) {
      const { kept = [], gone = [] } = Object.groupBy(paths.get(path) ?? [], (each) =>
        going?.has(each) ? "gone" : "kept",
      );
      const gaps = gone.map(gapOf);
      for (const { record } of gone) if (hasObjects(record)) pack.keepReceipt(record.operation);
      // Remove the revisions from the index before the pack is committed, so that a crash leaves no stale entries.
      if (gaps.length > 0)
        await this.dependencies.forget(path, [...new Set(gaps.flatMap(({ first, last }) => [first, last]))]);
      await pack.addPath(path, kept, gaps, async (content, of, which) => {
        const id = idOf(of.record, which);
        const read = () => ahead.read(content);
        const referenced =
          (await deltas.add(id, content)) ?? (await deltas.addCompared(id, of.record, content, read, throttle));
        if (referenced) return referenced;
        const object = steps.isTight && (await objectToLeave(this.dependencies, of.record, content));
        if (object) return pack.leave(content, object);
        const { body } = content;
        const sealed = "object" in body && isSealed(body.object) && objectNameOf(body.object);
        const stays = sealed && content.sizeBytes > store.sealing.plainBytesMax;
        const added = await (stays ? pack.addSealed(content, sealed) : pack.addContent(content, read, true));
        if (!(added instanceof Error)) {
          deltas.noteWhole(id, content);
          return added;
        }
        // Another replica may have packed the content, and removed its object. That is no damage.
        if ((await this.dependencies.archive.refresh()) !== manifest.generation) throw new OvertakenError();
        const copy = await liveCopyOf(this.dependencies.volume, content, path);
        const saved = copy && (await pack.addContent(content, copy));
        if (saved && !(saved instanceof Error)) {
          warn("a damaged content was packed from the live file", new HistoryDamagedError(added.message));
          return saved;
        }
        if ("object" in content.body) damaged.push(objectNameOf(content.body.object));
        const { revision } = id;
        warn("a content cannot be packed", new RevisionCorruptError({ path, revision, where: added.message }, added));
        return "lost";
      });
    }
    for (const each of committed) {
      const { incarnation, sequence } = partsOf(each.record.operation);
      await throttle.spend(0);
      pack.addReceipt(each);
      pack.addSpan(incarnation, { first: sequence, last: sequence, record: each.sequence });
    }
    const heads = manifest.heads && [...paths].map(([path, own]) => headAfter(manifest, before.get(path), own));
    const expired = [...(going?.values() ?? [])];
    await pack.publish(async (now) => {
      await assertStillExpired(this.dependencies, now, manifest.policies, expired);
      return { ...marked(withCarried(now, records), marks), keptForRepair: [...now.keptForRepair, ...damaged] };
    }, heads);
    for (const change of expired) expiry?.onRemoved(change);
  }
}

const latest = (...marks: (Mark | undefined)[]): Mark =>
  marks.reduce<Mark>((most, mark) => (mark && mark.sequence > most.sequence ? mark : most), JOURNAL_START);

/**
 * The manifest with the new journal positions `marks`. When a replica aborts another replica's operation, it records
 * that in its own journal, and `foreignAborts` preserves those aborts after packing. An entry is dropped once the
 * aborted operation's journal is fully packed, since nobody reads that operation again.
 */
function marked(manifest: Manifest, marks: Batch["marks"]): Manifest {
  const journals = { ...manifest.journals, ...marks };
  for (const [incarnation, journal] of Object.entries(journals)) {
    const foreignAborts = journal.foreignAborts.filter((each) => !journals[partsOf(each).incarnation]?.isOver);
    journals[incarnation] = { ...journal, foreignAborts };
  }
  return { ...manifest, journals, sharing: manifest.sharing.filter((each) => !journals[each]?.isOver) };
}
