import type { Maintenance } from "../../history/compaction/maintenance.js";
import { isClosed } from "../../history/coordination/members.js";
import { hotAmong, Offer } from "../../history/coordination/offer.js";
import { Borrowing } from "../../history/loans/borrowing.js";
import type { ListedPack, Manifest } from "../../history/manifest/manifest.js";
import { numberOf } from "../../history/manifest/manifests.js";
import { isPackDamage } from "../../history/packs/failures.js";
import { PACKS_DIRECTORY } from "../../history/packs/pack.js";
import { Throttle } from "../../history/packs/throttle.js";
import { Layouts } from "../../history/store/layouts.js";
import { headAfter, headsOf } from "../../history/writers/new-heads.js";
import { idOf, NewPack, OvertakenError, successorOf } from "../../history/writers/new-pack.js";
import { discard, newTable, publish, rowsOf } from "../../history/writers/new-table.js";
import { Tentative } from "../../history/writers/tentative.js";
import { isIncarnationId, partsOf } from "../../model/operation.js";
import type { OperationRecord } from "../../model/record.js";
import { waitForReplica } from "../../scheduler/waits.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { Entry } from "../../volume/scan/scanner.js";
import { type Batch, type Lent, type Offered, PATHS_MAX } from "./batch.js";
import { changeOf, provingCtimeNs, recordOf } from "./changes.js";
import type { CaptureDependencies } from "./dependencies.js";
import type { Item } from "./item.js";
import type { CaptureRequest } from "./outcome.js";
import type { Tidings } from "./tidings.js";

/** The paths of one operation, whose receipt names them all. A transaction has no more. */
const OPERATION_PATHS_MAX = 1000;
/** When an offer of so few paths fails, they go through the journal, where writers wait their turn. */
const SHARE_MIN = 32;
/** Files that borrow would be stored whole there, so they get so many more attempts. */
const LENT_ATTEMPTS_MAX = 3;
/** A batch lets a pack of another replica go first for as long as earlier batches have taken, within these bounds. */
const RIVAL_MS = { min: 500, max: 60_000 };

/** What one swap has done. */
interface Swapped {
  readonly records: readonly OperationRecord[];
  readonly recorded: readonly Item[];
  /** The paths that were hot, or had another head by then. */
  readonly outdated: readonly Item[];
}

/** Makes the revisions of cold paths count, under an offer and without their batons (docs/internals/capture.md). */
export class Offering {
  /** The paths of one attempt. A smaller one takes less time, and meets fewer writers. */
  private share = PATHS_MAX;
  private readonly throttle: Throttle;
  private waitedFor = "";
  private firstBatchMs: number | undefined;

  constructor(
    private readonly dependencies: CaptureDependencies,
    private readonly request: CaptureRequest,
    private readonly tidings: Tidings,
  ) {
    this.throttle = new Throttle(0, request.signal);
  }

  /** Returns the items that need a revision and have got none. */
  async commit(
    batch: Batch,
    onRecorded: (item: Item) => void,
    onRecord: (record: OperationRecord) => void,
  ): Promise<Item[]> {
    const { history } = this.dependencies;
    const rest: Item[] = [];
    for (let at = 0, attempts = 0; at < batch.offered.length; ) {
      const some = batch.offered.slice(at, at + this.share);
      await this.yieldToRivals();
      try {
        const { records, recorded, outdated } = await this.tidings.around(() =>
          history.maintain("batch of a capture", this.request.signal, (run) => this.attempt(run, batch, some)),
        );
        for (const record of records) this.request.onRecord?.(record);
        records.forEach(onRecord);
        recorded.forEach(onRecorded);
        rest.push(...outdated);
        this.share = Math.min(PATHS_MAX, 2 * this.share);
      } catch (error) {
        if (!(error instanceof OvertakenError)) throw error;
        this.share = Math.max(SHARE_MIN, Math.ceil(some.length / 2));
        if (some.length > SHARE_MIN) continue;
        if (some.some(({ lent }) => lent) && attempts++ < LENT_ATTEMPTS_MAX) continue;
        rest.push(...some.map(({ item }) => item));
      }
      at += some.length;
      attempts = 0;
    }
    return rest.filter(({ verdict }) => verdict === "differs");
  }

  /**
   * Batches follow each other closely, so each of them would overtake a compaction that takes longer. It waits for one
   * pack only, since the packs of a busy rival follow each other closely, too. A short capture starves no rival, so it
   * waits little: the file may be one that a failed swap has left.
   */
  private async yieldToRivals(): Promise<void> {
    const { volume, archive, incarnation } = this.dependencies;
    const generation = await archive.refresh();
    const look = async (): Promise<string | undefined> => {
      if ((await archive.refresh()) !== generation) return undefined;
      for (const name of (await volume.list(volume.control(PACKS_DIRECTORY))) ?? []) {
        const [, writer = ""] = name.split(".");
        const isRival = numberOf(name) === generation && name !== this.waitedFor && writer !== incarnation.id;
        if (isRival && isIncarnationId(writer) && !(await isClosed(volume, writer))) return name;
      }
      return undefined;
    };
    this.firstBatchMs ??= performance.now();
    const msMax = Math.min(RIVAL_MS.max, Math.max(RIVAL_MS.min, performance.now() - this.firstBatchMs));
    const patience = { msMax, signal: this.request.signal };
    this.waitedFor = (await waitForReplica("pack", patience, look, (name) => name?.split(".")[1])) ?? this.waitedFor;
  }

  /** Throws OvertakenError. */
  private async attempt(run: Maintenance, batch: Batch, all: readonly Offered[]): Promise<Swapped> {
    const { dependencies, throttle } = this;
    const { volume, archive } = dependencies;
    // The merge comes first: nothing may fail between the swap and its report.
    await run.tendTables();
    const paths = all.map(({ item }) => item.path);
    const hot = await hotAmong(volume, paths);
    const { manifest } = await archive.manifests.durable();
    const heads = await run.under(manifest, headsOf(archive.tables, manifest, paths, throttle));
    const borrowings = await run.under(manifest, this.borrowingsOf(manifest, all));
    // A path without a head may have had a file of the service when it was read, and have been purged since.
    const isCurrent = ({ item: { path, head }, lent }: Offered): boolean =>
      (!lent || borrowings.has(lent)) &&
      !hot.has(path) &&
      heads.get(path)?.operation === head?.operation &&
      (!!head || manifest.erasures === batch.erasures);
    const { current = [], outdated = [] } = Object.groupBy(all, (each) => (isCurrent(each) ? "current" : "outdated"));
    const differing = current.filter(({ item }) => item.verdict === "differs");
    const records = await this.recordsOf(differing, manifest);
    const entries = current.flatMap(({ item }) =>
      item.verdict === "touched" ? touched(heads.get(item.path)!, item) : [],
    );
    for (const record of records)
      for (const change of record.changes)
        entries.push(headAfter(manifest, heads.get(change.path), [{ record: { ...record, changes: [change] } }]));
    if (entries.length > 0)
      await run.under(manifest, this.swap(run, manifest, batch, { differing, records, entries, borrowings }));
    return { records, recorded: differing.map(({ item }) => item), outdated: outdated.map(({ item }) => item) };
  }

  /** The loans whose lenders `manifest` has. They stay, since the swap counts only in the same generation (H15). */
  private async borrowingsOf(manifest: Manifest, all: readonly Offered[]): Promise<Map<Lent, Borrowing>> {
    const layouts = new Layouts(this.dependencies.archive.packs, manifest);
    const borrowings = new Map<Lent, Borrowing>();
    for (const lent of all.flatMap((each) => each.lent ?? [])) {
      const borrowing = await Borrowing.of(layouts, lent.loan).catch((error: unknown) => {
        if (!isPackDamage(error)) throw error;
      });
      if (borrowing?.isWhole) borrowings.set(lent, borrowing);
      // A pack that was replaced a moment ago looks like a missing one.
      else if ((await this.dependencies.archive.refresh()) !== manifest.generation) throw new OvertakenError();
      await this.throttle.spend(0);
    }
    return borrowings;
  }

  private async recordsOf(differing: readonly Offered[], { epochFloor = 0 }: Manifest): Promise<OperationRecord[]> {
    const { incarnation, clock } = this.dependencies;
    const nowMs = await clock.nowMs();
    const records: OperationRecord[] = [];
    for (let at = 0; at < differing.length; at += OPERATION_PATHS_MAX) {
      const some = differing.slice(at, at + OPERATION_PATHS_MAX);
      const changes = some.map(({ item, content }) => changeOf(item, epochFloor, content));
      const items = some.map(({ item }) => item);
      records.push(recordOf(incarnation.nextOperation(), this.request, nowMs, items, changes));
      await this.throttle.spend(0);
    }
    return records;
  }

  /**
   * The offer comes last, so that writers seldom meet it. If the paths are cold under it and the generation is the same,
   * their heads are those that the records build on.
   */
  private async swap(run: Maintenance, manifest: Manifest, batch: Batch, plan: Plan): Promise<void> {
    const { dependencies, throttle } = this;
    const { generation } = manifest;
    const paths = plan.differing.map(({ item }) => item.path);
    await using tentative = paths.length > 0 ? await Tentative.begin(dependencies) : undefined;
    const packs = tentative ? [await this.write(run, manifest, tentative, batch, plan)] : [];
    const files: { name: string }[] = [...packs];
    let isHandedOver = false;
    try {
      const table = await newTable(dependencies, generation, rowsOf(plan.entries), throttle);
      files.push(table);
      await using offer = paths.length > 0 ? await Offer.make(dependencies, paths) : undefined;
      if (offer && (await offer.coldPaths()).length < paths.length) throw new OvertakenError();
      isHandedOver = true;
      await publish(dependencies, files, (now) => {
        const next = successorOf(offer?.close(now) ?? now, generation);
        // Retention has judged the new entries by the policies of `manifest`.
        if (JSON.stringify(now.policies) !== JSON.stringify(manifest.policies)) throw new OvertakenError();
        return { ...next, packs: [...next.packs, ...packs], heads: next.heads && [...next.heads, table] };
      });
      tentative?.counts();
    } catch (error) {
      if (!isHandedOver) await discard(dependencies, files).catch(() => undefined);
      throw error;
    }
  }

  private async write(run: Maintenance, manifest: Manifest, { operation }: Tentative, batch: Batch, plan: Plan) {
    const { differing, records, borrowings } = plan;
    await using pack = await NewPack.begin(this.dependencies, manifest, 3, this.throttle, run.nowMs, operation);
    const bodies = await batch.blocks.writeInto(pack, new Set(differing.flatMap(({ held }) => held ?? [])));
    const generation = manifest.generation + 1;
    let at = 0;
    for (const record of records) {
      for (const change of record.changes) {
        const { held, lent } = differing[at++]!;
        const kept = [{ record: { ...record, changes: [change] }, generation }];
        await pack.addPath(change.path, kept, [], async (content, of, which) => {
          if (!lent) return bodies.get(held!)!;
          const own = () => lent.own?.read() ?? [];
          const added = await borrowings.get(lent)!.addTo(pack, idOf(of.record, which), content, own);
          if (added instanceof Error) throw added;
          return added;
        });
      }
      const { incarnation, sequence } = partsOf(record.operation);
      // No journal has the record, so it has no place in one.
      pack.addReceipt({ record, sequence: 0 });
      pack.addSpan(incarnation, { first: sequence, last: sequence, record: 0 });
    }
    return (await pack.finish()) satisfies ListedPack;
  }
}

interface Plan {
  readonly differing: readonly Offered[];
  readonly records: readonly OperationRecord[];
  readonly borrowings: ReadonlyMap<Lent, Borrowing>;
  /** For the head tables. */
  readonly entries: readonly HeadEntry[];
}

/** The same head, with the attributes by which the next capture knows the entry without reading it. */
function touched(head: HeadEntry, item: Item): HeadEntry {
  const { inode, mtimeNs } = (item.looked as Entry).stat;
  return { ...head, inode, mtimeNs, ctimeNs: provingCtimeNs(item), mayLackXattrs: undefined };
}
