import { LockDeadlockError, LockFencedError, LockLostError, LockTimeoutError } from "../../errors/index.js";
import { eachOf } from "../../model/async/each.js";
import type { Content, ObjectBody } from "../../model/content.js";
import { NO_OPERATION } from "../../model/operation.js";
import type { Operation } from "../../model/operation-request.js";
import { byTime, type OperationRecord, onlyPath, type PathChange } from "../../model/record.js";
import { isFinished } from "../../storage/protocol/baton.js";
import { UnpublishedError } from "../../storage/protocol/unpublished.js";
import { dataIn } from "../../volume/holes.js";
import { readConsistently } from "../../volume/scan/consistent-read.js";
import { OldNames } from "../../volume/scan/old-names.js";
import { inHistory } from "../../volume/store/history-root.js";
import { isUnchanged } from "../../volume/unchanged.js";
import type { Name } from "../../volume/volume.js";
import { inlineBytesOf } from "../../write/pipeline/backup.js";
import type { LockedOperation } from "../../write/pipeline/locked-operation.js";
import type { Plan } from "../../write/pipeline/plan.js";
import { PATH_BYTES } from "./batch.js";
import { capturedChangeOf, captureRecordOf, contentOf, parentsOfTree } from "./changes.js";
import { type ExamineOptions, type HeadComparison, isStoring } from "./comparison.js";
import { copyFile } from "./copy-file.js";
import type { CaptureDependencies } from "./dependencies.js";
import { type Item, leaveOut, leaveUnpublished, mayLeaveSparse } from "./item.js";
import type { CaptureRequest } from "./outcome.js";
import { assertSpace } from "./space.js";

/** The limit of paths per operation. Writers of these paths are blocked while it runs. */
const PATHS_MAX = 64;
/** An operation takes no further file once its files total this size. */
const COPIED_BYTES_MAX = 256 * 1024 * 1024;
const ROUNDS_MAX = 3;
const PARALLEL = 16;
/**
 * How long an operation on a single path waits for its lease. An operation on several paths does not wait, because the
 * writers of all those paths would queue behind it.
 */
const LOCK_WAIT_MS = 3_000;
/**
 * The upper limit of one wait for a lease. If the lease is held by a running API call rather than by a job,
 * it will be released eventually. The wait is then repeated with a doubled timeout up to this limit, 13 minutes in all.
 */
const LOCK_WAIT_MS_MAX = 384_000;
/** Free space is checked again after copying this much, or half of what was free if that is less. */
const SPACE_CHECK_BYTES = 32 * 1024 * 1024;
const NO_PRECONDITION = { etag: undefined, ifRevision: undefined };

const recordBytesOf = ({ probed }: Item): number =>
  PATH_BYTES + ((probed?.is === "entry" && probed.bytes?.length) || 0);
const firstWaitMsOf = (items: readonly Item[]): number => (items.length > 1 || items[0]?.isMinor ? 0 : LOCK_WAIT_MS);

/**
 * A temporary copy of a file that is too large to be inlined in a journal record. It is made before any lease is taken.
 */
interface Copy extends Pick<ObjectBody, "sums"> {
  readonly name: Name;
  readonly form?: "sealed" | undefined;
}

/**
 * Captures large files, and paths that have a baton, by an ordinary write operation: it takes the leases and batons,
 * appends a journal record, and commits.
 *
 * Files are read before the leases are taken, so that writers do not wait for a large copy. Once the batons are held,
 * each path is checked: its head (newest revision) must be unchanged, and the file must have been read after that head
 * reached the live tree (`followsHead`). Paths that fail the check are read again, up to ROUNDS_MAX times.
 *
 * After a power cut, recovery normally redoes the service's unsynced writes from the journal. It skips a path whose
 * head is a capture, so as not to overwrite another program's data. Earlier writes to that path must therefore be
 * durable already, which is why the file system is synced before the record is journaled.
 */
export class Journaling {
  private readonly copies = new Map<Item, Copy>();
  /**
   * For each item whose baton was idle just before its file was read, the baton's epoch at that time. If the capture
   * later takes the baton at the very next epoch, no other operation has owned the path in between.
   */
  private readonly restingEpochs = new Map<Item, number>();

  constructor(
    private readonly dependencies: CaptureDependencies,
    private readonly comparison: HeadComparison,
    private readonly request: CaptureRequest,
  ) {}

  /** Examines the items again, and commits a revision for each that still differs. Calls `onDone` for every item. */
  async commit(items: readonly Item[], onDone: (item: Item) => void): Promise<void> {
    for (let at = 0; at < items.length; ) {
      const some: Item[] = [];
      for (let sizeBytes = 0; at < items.length && some.length < PATHS_MAX && sizeBytes < COPIED_BYTES_MAX; at++) {
        some.push(items[at]!);
        sizeBytes += items[at]!.walked?.stat?.sizeBytes ?? 0;
      }
      const firstHeads = new Map(some.map((item) => [item, item.head?.operation]));
      let open = some;
      for (let round = 0; round < ROUNDS_MAX && open.length > 0; round++) open = await this.attempt(open);
      // These items have failed every attempt. If the head has changed, the service has written the path, and each
      // write backs up the file that it replaces, so nothing is left to capture. Otherwise report the file as not
      // captured.
      for (const item of open)
        if (item.head?.operation !== firstHeads.get(item)) item.verdict = "same";
        else leaveOut(item, "changing", "was replaced, or its lock was lost, each time before it was stored");
      for (const item of some) {
        // Skipping a minor change (such as a new mtime) is no failure: the history has the file's bytes and
        // permissions.
        if (item.isMinor && item.verdict === "left out") item.verdict = "same";
        onDone(item);
        item.probed = undefined;
        item.record = undefined;
      }
    }
  }

  /**
   * Makes one attempt to commit the items. Returns those to retry, because the head or the file was replaced meanwhile,
   * or the lease was lost.
   */
  private async attempt(items: readonly Item[]): Promise<Item[]> {
    const { volume, limits } = this.dependencies;
    const examining = { bytesMax: inlineBytesOf(limits, items.length), signal: this.request.signal };
    for (const item of items) Object.assign(item, { verdict: "open", isHot: true });
    await this.noteBatons(items);
    await this.comparison.examine(items, examining);
    await this.comparison.confirm(items, examining);
    try {
      for (const item of items) await this.copy(item, items.length, examining);
      const differing = items.filter(({ verdict }) => verdict === "differs");
      if (differing.length === 0) return [];
      const recordBytes = differing.reduce((sum, item) => sum + recordBytesOf(item), 0);
      await assertSpace(volume, recordBytes, differing[0]!.path);
      await this.request.beforeCommit?.(differing);
      // Crash recovery does not redo earlier changes of a captured path, so make those changes durable first.
      await volume.syncAll();
      return await this.recordAll(differing);
    } finally {
      for (const { name } of this.copies.values()) await volume.unlink(name).catch(() => undefined);
      this.copies.clear();
    }
  }

  private async noteBatons(items: readonly Item[]): Promise<void> {
    this.restingEpochs.clear();
    await eachOf(items, PARALLEL, async (item) => {
      const baton = await this.dependencies.batons.probe(item.path);
      if (baton && isFinished(baton)) this.restingEpochs.set(item, baton.epoch);
    });
  }

  /**
   * Makes a temporary copy of a changed file that is too large to be inlined in a record. If fuzzy reads are allowed,
   * it also copies a file that has changed during every attempt to read it.
   */
  private async copy(item: Item, paths: number, examining: ExamineOptions): Promise<void> {
    const { volume, store, incarnation } = this.dependencies;
    const { probed, path, verdict } = item;
    const allowsFuzzyRead = isStoring(examining);
    const isLarge = verdict === "differs" && probed?.is === "entry" && probed.stat.type === "file" && !probed.bytes;
    if (!isLarge && !(allowsFuzzyRead && verdict === "left out" && probed?.is === "changing")) return;
    // The temporary file is named after this incarnation, in `fenced/`. So if the replica dies, its recovery finds and
    // removes the file.
    const place = inHistory(volume, `fenced/${incarnation.nextOperation()}.capture`);
    const name = volume.control(place);
    const sizeBytes = probed?.is === "entry" ? probed.stat.sizeBytes : 0;
    await using file = await copyFile(volume, store, place, sizeBytes);
    this.copies.set(item, { name });
    let grantedBytes = 0;
    const sink = async (bytes: Uint8Array, position: number): Promise<void> => {
      if (position === 0) await file.restart();
      // Count only the data against the free space, because the holes of a sparse file take none.
      const dataBytes = [...dataIn(bytes, position)].reduce((sum, [from, to]) => sum + to - from, 0);
      grantedBytes -= dataBytes;
      if (grantedBytes < 0)
        grantedBytes = Math.min(SPACE_CHECK_BYTES, (await assertSpace(volume, dataBytes, path)) / 2);
      await file.write(bytes, position);
    };
    const settledNs = await this.comparison.settledNs();
    const { signal, tree } = this.request;
    const reading = { reads: () => true, sink, settledNs, refreshes: false, allowsFuzzyRead, signal };
    const copied = await readConsistently(volume, path, { ...reading, leavesSparse: mayLeaveSparse(item, tree) });
    await this.comparison.judgeBy(item, copied, settledNs, examining);
    if (item.verdict !== "differs" || copied.is !== "entry" || !copied.sha256) return;
    this.copies.set(item, { name, ...(await file.end(copied.sha256, copied.stat.sizeBytes, paths)) });
  }

  private async recordAll(items: readonly Item[], waitMs = firstWaitMsOf(items)): Promise<Item[]> {
    try {
      return await this.record(items, waitMs);
    } catch (error) {
      if (error instanceof LockFencedError || error instanceof LockLostError) return [...items];
      if (error instanceof LockTimeoutError && error.isHeldByCall && waitMs > 0 && waitMs < LOCK_WAIT_MS_MAX)
        return await this.recordAll(items, 2 * waitMs);
      const { cause } = error as Error;
      if (cause instanceof UnpublishedError) return await this.recordBeside(items, cause);
      if (!(error instanceof LockTimeoutError || error instanceof LockDeadlockError)) throw error;
    }
    const outdated = new Set<Item>();
    if (items.length === 1) leaveOut(items[0]!, "locked", "is locked by a job");
    else
      await eachOf(items, PARALLEL, async (item) => {
        if ((await this.recordAll([item])).length > 0) outdated.add(item);
      });
    return items.filter((item) => outdated.has(item));
  }

  /** Skips the paths that are blocked by a committed change which has not reached the live tree. Records the others. */
  private async recordBeside(items: readonly Item[], error: UnpublishedError): Promise<Item[]> {
    const paths = new Set(error.paths);
    const waiting = items.length === 1 ? items : items.filter(({ path }) => paths.has(path));
    for (const item of waiting) leaveUnpublished(item, error);
    const rest = items.filter((item) => !waiting.includes(item));
    if (waiting.length > 0) return rest.length > 0 ? await this.recordAll(rest) : [];
    // The error names none of the items, since a large transaction also blocks the ancestors and descendants of its
    // paths. Record the items one by one to find out which are blocked.
    const outdated: Item[] = [];
    for (const item of items) outdated.push(...(await this.recordAll([item])));
    return outdated;
  }

  private async record(items: readonly Item[], lockWaitMs: number): Promise<Item[]> {
    const { stages, announcer, clock } = this.dependencies;
    const plan = { operation: this.operationOf(items, lockWaitMs) } as Plan;
    await using locked = await stages.lock.run(plan);
    const { attempt } = locked;
    let outdated: Item[] = [];
    let record: OperationRecord | undefined;
    try {
      const known = await locked.known;
      await attempt.enter(locked, [], (path) => known.heads.get(path));
      const parents = await parentsOfTree(this.dependencies.volume, this.request);
      const changes: PathChange[] = [];
      const notIndexed: OperationRecord[] = [];
      for (const item of items) {
        const { path } = item;
        const { epoch, last } = attempt.batonOf(path);
        if (last !== (item.head?.operation ?? NO_OPERATION) || !(await this.followsHead(item, epoch))) {
          outdated = [...outdated, item];
          continue;
        }
        const head = await this.dependencies.heads.lastOf(path, last, true);
        for (const each of await stages.backup.chainNotIndexed(path, head, plan, known))
          notIndexed.push(onlyPath(each, path));
        item.head &&= { ...item.head, revision: head?.change.revision ?? 0 };
        changes.push(capturedChangeOf(item, epoch, await this.contentOf(item, locked, changes.length), parents));
      }
      locked.assertHeld();
      if (changes.length === 0) return await attempt.stop("nothing to capture").then(() => outdated);
      record = captureRecordOf(attempt.operation, this.request, await clock.nowMs(), items, changes);
      notIndexed.sort(byTime);
      locked.announcement = announcer.begin([...notIndexed, record]);
      locked.announcement.journaled(await attempt.journal(record));
      await attempt.commit(undefined);
      await attempt.finish();
      locked.announcement.finished();
      locked.committed();
    } catch (failure) {
      await stages.recover.run(plan, locked, failure);
    }
    if (record) this.request.onRecord?.(record);
    return outdated;
  }

  /**
   * Whether the entry was read after the service last wrote to its path. `epoch` is the epoch at which the capture
   * holds the baton. An unchanged head is no proof, because the head's file may have been put in place, or redone by
   * recovery, after the read. So either the baton was idle since before the read, or a new stat must show the same
   * entry.
   */
  private async followsHead(item: Item, epoch: number): Promise<boolean> {
    const { volume } = this.dependencies;
    const { path, head, probed } = item;
    if (head && this.restingEpochs.get(item) === epoch - 1) return true;
    if (probed?.is === "missing" && (await new OldNames(volume).has(path))) return true;
    const now = await readConsistently(volume, path, { reads: () => false, settledNs: 0n, refreshes: true });
    if (probed?.is !== "entry" || now.is !== "entry") return probed?.is === now.is;
    // Normally the file must be unchanged since the read. A file that is written constantly, such as a log, would never
    // pass. So the same inode is enough in two cases. First, the path has no head: the only risk is then that the file
    // was deleted and purged since the read. Second, the file that was read has the head's inode, so it is not an older
    // file.
    //
    // A minor (metadata only) change does not qualify for the second case. The "change" may be just a temporary hard
    // link that the service made while writing the file, and only the full check notices that this link is gone.
    // Nor does an append in place, whose inode was at the path before its bytes were.
    const mayChange = !head || (head.inode === probed.stat.inode && !item.isMinor && !item.record?.change.inPlace);
    return mayChange ? now.stat.inode === probed.stat.inode : isUnchanged(probed.stat, now.stat);
  }

  private async contentOf(item: Item, { attempt }: LockedOperation, part: number): Promise<Content | undefined> {
    const content = contentOf(item);
    const copy = this.copies.get(item);
    if (!content || !copy || content.link) return content;
    const { name, form, ...more } = copy;
    const object = await this.dependencies.store.adopt(attempt.operation, String(part), name, form);
    attempt.objects.push(object);
    return { ...content, body: { object, ...more } };
  }

  /**
   * Builds an operation that changes no live file, and only takes the leases and batons of the items. `record` adds the
   * revisions. It passes client locks. A transaction under such a lock has a lease of its own, and still keeps it out.
   */
  private operationOf(items: readonly Item[], lockWaitMs: number): Operation {
    const { identity = "", labels = {}, traceId = "", signal = new AbortController().signal } = this.request;
    const id = this.dependencies.incarnation.nextOperation();
    const checks = items.map(({ path }) => ({ path, precondition: NO_PRECONDITION }));
    const request = { requestId: id, isRepeatable: false, requestSha256: new Uint8Array(), validateOnly: false };
    return {
      id,
      ...request,
      passesLocks: true,
      identity,
      intents: [],
      checks,
      lockWaitMs,
      priority: 0,
      labels,
      traceId,
      signal,
    };
  }
}
