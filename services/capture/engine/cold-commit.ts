import type { Maintenance } from "../../history/compaction/maintenance.js";
import { isClosed } from "../../history/coordination/members.js";
import { hotAmong, Reservation } from "../../history/coordination/reservation.js";
import { PendingDelta } from "../../history/deltas/pending-delta.js";
import type { ListedPack, Manifest } from "../../history/manifest/manifest.js";
import { numberOf } from "../../history/manifest/manifests.js";
import { isPackDamage } from "../../history/packs/failures.js";
import { PACKS_DIRECTORY } from "../../history/packs/pack.js";
import { Throttle } from "../../history/packs/throttle.js";
import { Layouts } from "../../history/store/layouts.js";
import { headAfter, headsOf } from "../../history/writers/new-heads.js";
import { idOf, NewPack, OvertakenError, successorOf } from "../../history/writers/new-pack.js";
import {
  commitPacks,
  discard,
  isListedIn,
  mayHaveCommitted,
  newTable,
  rowsOf,
} from "../../history/writers/new-table.js";
import { Tentative } from "../../history/writers/tentative.js";
import { isIncarnationId, partsOf } from "../../model/operation.js";
import type { OperationRecord } from "../../model/record.js";
import { waitForReplica } from "../../scheduler/waits.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { etagOfEntry, storedEtagOf } from "../../storage/protocol/heads.js";
import type { ScannedEntry } from "../../volume/scan/scanner.js";
import { type CaptureBatch, type CapturedDelta, type ColdItem, PATHS_MAX } from "./batch.js";
import { capturedChangeOf, captureRecordOf, parentsOfTree, provingCtimeNs } from "./changes.js";
import type { CaptureDependencies } from "./dependencies.js";
import type { Item } from "./item.js";
import type { CaptureRequest } from "./outcome.js";
import type { WatchNotifier } from "./watch-notifier.js";

/** The limit of paths per operation record, the same as for a transaction. */
const OPERATION_PATHS_MAX = 1000;
/**
 * After a conflict with another writer, a commit is retried with half as many paths, down to this number. If that still
 * conflicts, the paths are committed through the journal instead, where leases make other writers wait.
 */
const SHARE_MIN = 32;
/**
 * How many more times an attempt of the smallest size is retried if it includes delta-encoded files. Falling back to
 * the journal is costly for those, because the journal stores them in full.
 */
const DELTA_ATTEMPTS_MAX = 3;
/** The bounds of the timeout in `yieldToRivals`, where a commit waits for another replica's compaction. */
const RIVAL_MS = { min: 500, max: 60_000 };

/** The result of one successful attempt. */
interface Swapped {
  readonly records: readonly OperationRecord[];
  /**
   * The items that were not committed, as when a writer has taken the path or has added a revision since it was read.
   */
  readonly outdated: readonly Item[];
}

/**
 * Commits the captured revisions of cold paths (those without a baton) directly as a pack, by a compare-and-swap of the
 * manifest. It uses no leases, batons or journal (docs/internals/capture.md).
 *
 * Invariant: each new revision succeeds its path's current head (newest revision). After the pack is written, the paths
 * get an optimistic reservation in the manifest. Any writer of a reserved path cancels the reservation. The paths are
 * then checked to be still cold. The swap succeeds only if the reservation stands and the manifest generation is
 * unchanged, so no head can have moved.
 *
 * After a conflict, the attempt is repeated from memory with half of the paths. At SHARE_MIN paths they are returned to
 * the caller for the journal. So a busy volume slows a capture down, but cannot starve it.
 */
export class ColdCommit {
  /** How many paths the next attempt takes. A smaller attempt is faster, and conflicts with fewer writers. */
  private share = PATHS_MAX;
  private readonly throttle: Throttle;
  private waitedFor = "";
  private firstBatchMs: number | undefined;

  constructor(
    private readonly dependencies: CaptureDependencies,
    private readonly request: CaptureRequest,
    private readonly notifier: WatchNotifier,
  ) {
    this.throttle = new Throttle(0, request.signal);
  }

  /** Commits the cold items of a batch. Returns the items that still need a revision, for the caller to journal. */
  async commit(
    batch: CaptureBatch,
    onRecorded: (item: Item) => void,
    onRecord: (record: OperationRecord) => void,
  ): Promise<Item[]> {
    const { history } = this.dependencies;
    const rest: Item[] = [];
    for (let at = 0, attempts = 0; at < batch.coldItems.length; ) {
      const some = batch.coldItems.slice(at, at + this.share);
      await this.yieldToRivals();
      try {
        const { records, outdated } = await this.notifier.around(() =>
          history.maintain("batch of a capture", this.request.signal, (run) =>
            this.attempt(run, batch, some, onRecorded),
          ),
        );
        for (const record of records) this.request.onRecord?.(record);
        records.forEach(onRecord);
        rest.push(...outdated);
        this.share = Math.min(PATHS_MAX, 2 * this.share);
      } catch (error) {
        if (!(error instanceof OvertakenError)) throw error;
        this.share = Math.max(SHARE_MIN, Math.ceil(some.length / 2));
        if (some.length > SHARE_MIN) continue;
        if (some.some(({ asDelta }) => asDelta) && attempts++ < DELTA_ATTEMPTS_MAX) continue;
        rest.push(...some.map(({ item }) => item));
      }
      at += some.length;
      attempts = 0;
    }
    return rest.filter(({ verdict }) => verdict === "differs");
  }

  /**
   * Waits while another replica is writing a pack. Otherwise this capture's frequent commits would make that replica's
   * slower compaction lose every compare-and-swap.
   *
   * The wait covers one pack only, so that a busy replica cannot starve this capture. It also has a timeout, because
   * the pack may be the leftover of a failed commit. The timeout grows with the capture's running time, since only a
   * long capture can starve a compaction.
   */
  private async yieldToRivals(): Promise<void> {
    const { volume, archive, incarnation } = this.dependencies;
    const generation = await archive.refresh();
    const probe = async (): Promise<string | undefined> => {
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
    const retryLimits = { msMax, signal: this.request.signal };
    this.waitedFor =
      (await waitForReplica("pack", retryLimits, probe, (name) => name?.split(".")[1])) ?? this.waitedFor;
  }

  /**
   * Makes one attempt to commit the items in `all`. Throws OvertakenError on a conflict. `onRecorded` gets the committed
   * items even if a later step fails, because a repeated capture would find them unchanged.
   */
  private async attempt(
    run: Maintenance,
    batch: CaptureBatch,
    all: readonly ColdItem[],
    onRecorded: (item: Item) => void,
  ): Promise<Swapped> {
    const { dependencies, throttle } = this;
    const { volume, archive } = dependencies;
    // Each commit adds a head table (a sorted list of heads), so the tables need merging from time to time. Merge
    // before the commit: a merge that failed after it would make a successful commit look failed.
    await run.maintainTables();
    const paths = all.map(({ item }) => item.path);
    const hot = await hotAmong(volume, paths);
    const { manifest } = await archive.manifests.durable();
    const heads = await run.under(manifest, headsOf(archive.tables, manifest, paths, throttle));
    const pendingDeltas = await run.under(manifest, this.pendingDeltasOf(manifest, all));
    // An item may be committed only if its path is still cold and has the same head. "No head" before and after proves
    // nothing, though: the path may have been written and purged in between, and the commit would bring purged content
    // back. So in that case the purge counter `erasures` must be unchanged too.
    const isCurrent = ({ item: { path, head }, asDelta }: ColdItem): boolean =>
      (!asDelta || pendingDeltas.has(asDelta)) &&
      !hot.has(path) &&
      heads.get(path)?.operation === head?.operation &&
      // Another capture has found the entry unchanged since, and a snapshot may rely on that.
      heads.get(path)?.ctimeNs === head?.ctimeNs &&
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
    const plan = { differing, records, entries, pendingDeltas, onRecorded };
    if (entries.length > 0) await run.under(manifest, this.swap(run, manifest, batch, plan));
    return { records, outdated: outdated.map(({ item }) => item) };
  }

  /**
   * Returns the deltas whose bases exist in `manifest`. The bases will still exist at the commit: removing one advances
   * the manifest generation, which makes the commit fail (H15).
   */
  private async pendingDeltasOf(
    manifest: Manifest,
    all: readonly ColdItem[],
  ): Promise<Map<CapturedDelta, PendingDelta>> {
    const layouts = new Layouts(this.dependencies.archive.packs, manifest);
    const pendingDeltas = new Map<CapturedDelta, PendingDelta>();
    for (const asDelta of all.flatMap((each) => each.asDelta ?? [])) {
      const pendingDelta = await PendingDelta.of(layouts, asDelta.delta).catch((error: unknown) => {
        if (!isPackDamage(error)) throw error;
      });
      if (pendingDelta?.isWhole) pendingDeltas.set(asDelta, pendingDelta);
      // The base may seem missing only because its pack was just replaced. So retry if the manifest has advanced.
      else if ((await this.dependencies.archive.refresh()) !== manifest.generation) throw new OvertakenError();
      await this.throttle.spend(0);
    }
    return pendingDeltas;
  }

  private async recordsOf(differing: readonly ColdItem[], { epochFloor = 0 }: Manifest): Promise<OperationRecord[]> {
    const { incarnation, clock, volume } = this.dependencies;
    const parents = await parentsOfTree(volume, this.request);
    const nowMs = await clock.nowMs();
    const records: OperationRecord[] = [];
    for (let at = 0; at < differing.length; at += OPERATION_PATHS_MAX) {
      const some = differing.slice(at, at + OPERATION_PATHS_MAX);
      const changes = some.map(({ item, content }) => capturedChangeOf(item, epochFloor, content, parents));
      const items = some.map(({ item }) => item);
      records.push(captureRecordOf(incarnation.nextOperation(), this.request, nowMs, items, changes));
      await this.throttle.spend(0);
    }
    return records;
  }

  /**
   * Writes the pack and a head table, and commits them. The paths are reserved last, to keep the window for conflicts
   * with writers short.
   */
  private async swap(run: Maintenance, manifest: Manifest, batch: CaptureBatch, plan: Plan): Promise<void> {
    const { dependencies, throttle } = this;
    const { generation } = manifest;
    const paths = plan.differing.map(({ item }) => item.path);
    await using tentative = paths.length > 0 ? await Tentative.begin(dependencies) : undefined;
    const packs = tentative ? [await this.write(run, manifest, tentative, batch, plan)] : [];
    const files: { name: string }[] = [...packs];
    let isHandedOver = false;
    const count = (): void => {
      for (const { item } of plan.differing) plan.onRecorded(item);
    };
    try {
      const table = await newTable(dependencies, generation, rowsOf(plan.entries), throttle);
      files.push(table);
      await using reservation = paths.length > 0 ? await Reservation.make(dependencies, paths) : undefined;
      if (reservation && (await reservation.coldPaths()).length < paths.length) throw new OvertakenError();
      isHandedOver = true;
      await commitPacks(dependencies, files, (now) => {
        const next = successorOf(reservation?.close(now) ?? now, generation);
        // The new head entries were computed under the retention policies of `manifest`, so those must be unchanged.
        if (JSON.stringify(now.policies) !== JSON.stringify(manifest.policies)) throw new OvertakenError();
        return { ...next, packs: [...next.packs, ...packs], heads: next.heads && [...next.heads, table] };
      });
      tentative?.counts();
      count();
    } catch (error) {
      if (mayHaveCommitted(error) && isListedIn(dependencies.archive.manifests.known.manifest, files)) count();
      if (!isHandedOver) await discard(dependencies, files).catch(() => undefined);
      throw error;
    }
  }

  private async write(run: Maintenance, manifest: Manifest, { operation }: Tentative, batch: CaptureBatch, plan: Plan) {
    const { differing, records, pendingDeltas } = plan;
    await using pack = await NewPack.begin(this.dependencies, manifest, 3, this.throttle, run.nowMs, operation);
    const small = differing.flatMap(({ held }) => (held && !pack.isLarge(held.sizeBytes) ? held : []));
    const bodies = await batch.blocks.writeInto(pack, new Set(small));
    const generation = manifest.generation + 1;
    let at = 0;
    for (const record of records) {
      for (const change of record.changes) {
        const { held, asDelta } = differing[at++]!;
        const kept = [{ record: { ...record, changes: [change] }, generation }];
        await pack.addPath(change.path, kept, [], async (content, of, which) => {
          const own = () => asDelta?.own?.read() ?? [];
          const added = asDelta
            ? await pendingDeltas.get(asDelta)!.addTo(pack, idOf(of.record, which), content, own)
            : (bodies.get(held!) ?? (await pack.addContent(content, () => batch.blocks.read(held!))));
          if (added instanceof Error) throw added;
          return added;
        });
      }
      const { incarnation, sequence } = partsOf(record.operation);
      // A receipt is the pack's entry for a whole operation. Its `sequence` is the record's number in a journal, and is
      // 0 here because this record was never journaled.
      pack.addReceipt({ record, sequence: 0 });
      pack.addSpan(incarnation, { first: sequence, last: sequence, record: 0 });
    }
    return (await pack.finish()) satisfies ListedPack;
  }
}

interface Plan {
  readonly differing: readonly ColdItem[];
  readonly records: readonly OperationRecord[];
  readonly pendingDeltas: ReadonlyMap<CapturedDelta, PendingDelta>;
  /** The entries of the new head table. */
  readonly entries: readonly HeadEntry[];
  onRecorded(item: Item): void;
}

/** Updates the inode and times in a head, so that the next capture sees without a read that the file is unchanged. */
function touched(head: HeadEntry, item: Item): HeadEntry {
  const { inode, mtimeNs } = (item.probed as ScannedEntry).stat;
  const etag = head.etag && storedEtagOf(etagOfEntry(head), { inode, sizeBytes: head.sizeBytes, mtimeNs });
  return { ...head, inode, mtimeNs, etag, ctimeNs: provingCtimeNs(item), mayLackXattrs: undefined };
}
