/**
 * The stage `backup` of the write pipeline. The operation already holds the baton (ownership record) of each path. This
 * stage compares each live file with its head, the newest committed revision. If another program has changed the file
 * (an external change), its content is saved before it is replaced. So is a file whose stored copy is damaged.
 *
 * The stage also detects retried requests. It looks for the request id in the Redis index, and in the recent records
 * that the index does not have yet.
 */

import { BackupStorageError, IndexUnavailableError, PathNotPlainError, VolumeFullError } from "../../errors/index.js";
import type { IndexCoverage } from "../../index/redis/coverage.js";
import type { LookUpResult } from "../../index/redis/index.js";
import { eachOf } from "../../model/async/each.js";
import type { Content } from "../../model/content.js";
import { hasContent, typeOfContent } from "../../model/link.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import { type Check, type Intent, isCreateOnly, needsDirectory } from "../../model/operation-request.js";
import { isSameRequest } from "../../model/owned-id.js";
import type { FilePath } from "../../model/paths/path.js";
import {
  byTime,
  type ExternalChange,
  leavesNothing,
  type OperationRecord,
  onlyPath,
  withoutBytes,
} from "../../model/record.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { Store } from "../../storage/objects/store.js";
import { volumeError } from "../../storage/protocol/client-error.js";
import { EarlierOutcome } from "../../storage/protocol/earlier-outcome.js";
import { isYoung } from "../../storage/protocol/expected.js";
import { bridged, type Head, type Heads, ignoreDamage, outsideSinceMs } from "../../storage/protocol/heads.js";
import { NotGroupedError } from "../../storage/protocol/not-grouped.js";
import { cancellable } from "../../volume/cancellation.js";
import { LateFreeing } from "../../volume/late-freeing.js";
import type { Outside } from "../../volume/scan/consistent-read.js";
import { OldNames } from "../../volume/scan/old-names.js";
import { type LiveName, NotPlainError, type Stat, unless, type Volume } from "../../volume/volume.js";
import { type BackupCheck, type BackupChecks, destroys } from "./backup-check.js";
import type { Base, PathBase } from "./base.js";
import { capture } from "./capture.js";
import type { GroupFollower } from "./group.js";
import type { ExternalDelta, ExternalDeltas } from "./in-place/external-deltas.js";
import { asksThePast, lastEntryOf } from "./last-entry.js";
import type { LockedOperation } from "./locked-operation.js";
import type { Plan } from "./plan.js";
import { checkCondition, checkPreconditions, foundOf } from "./preconditions.js";
import type { Prepared, PreparedPath } from "./prepare.js";
import { lacksHardLink, withPlannedHardLink } from "./replaced-hard-link.js";
import { checkType, directionOf, dryRunOptionsOf } from "./validate.js";
import { checkWriters, mindsWriters } from "./writers.js";

export interface BackupLimits {
  readonly inlineBytesMax: number;
  readonly recordBytesMax: number;
  /** On a network volume, how long to wait for a stale client cache to show the newest committed revision. */
  readonly baseSettleMs: number;
  /**
   * The most changes of one path that may be missing from the Redis index. Each new change must read all of those
   * records. So beyond this limit, new changes of the path fail until the index catches up.
   */
  readonly notIndexedMax: number;
}

const SETTLE_STEP_MS = 20;
/** How many paths of one operation are looked up concurrently. */
const PARALLEL = 16;

/**
 * The largest content that is stored inline in a journal record with `paths` paths. A larger content is stored as an
 * object, a separate file. A long `path` leaves less room, since the change of a move names two paths.
 */
export function inlineBytesOf(
  limits: { readonly inlineBytesMax: number; readonly recordBytesMax: number },
  paths: number,
  path = "",
): number {
  const roomBytes = Math.max(0, limits.recordBytesMax / paths - 2 * Buffer.byteLength(path));
  return Math.min(limits.inlineBytesMax, Math.floor(roomBytes / 4));
}

/** Reduces a head's record to one path, so that a transaction does not hold a whole record for each path (I14). */
function alone({ record, change }: Head): Head {
  if (record.changes.length === 1) return { record, change };
  const { content } = change;
  const isInline = content && "inline" in content.body;
  // Copied, because decoded bytes are a view that keeps the whole record in memory.
  const own = isInline ? { ...content, body: { inline: Buffer.from(content.body.inline) } } : content;
  const copy = { ...change, content: own, external: undefined };
  return { record: { ...record, changes: [copy] }, change: copy };
}

/**
 * Whether inode, size and mtime are too little evidence that a file is its revision: a program can keep all three. The
 * change would then destroy that program's write, or record the old bytes. An append in place harms no byte, and must
 * not read its whole log.
 */
const needsProof = ({ inPlace }: Intent): boolean => !inPlace;

type Located = Awaited<ReturnType<Volume["find"]>>;

/** What is at a path, and whether that is what the path's head left there. */
interface FoundEntry {
  readonly stat: Stat | undefined;
  readonly isHead: boolean;
}

/** Checks preconditions, and makes sure that the store has what each path holds (I4). */
export class Backup {
  private readonly freeing: LateFreeing;

  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    private readonly heads: Heads,
    private readonly store: Store,
    private readonly backups: BackupChecks,
    private readonly coverage: IndexCoverage,
    private readonly limits: BackupLimits,
    private readonly deltas: ExternalDeltas,
  ) {
    this.freeing = new LateFreeing(volume);
  }

  async run(plan: Plan, locked: LockedOperation, prepared: Prepared): Promise<Base> {
    const known = await locked.known;
    if (known.earlier) throw await this.outcomeOf(known.earlier, plan);
    const { intents, checks } = plan.operation;
    const notIndexed = new Map<string, OperationRecord>();
    const heads = new Map<FilePath, Head | undefined>();
    // All paths are searched for the request id before any file is looked at. A retried request must get its original
    // outcome (I5), and not fail because of what its first run left.
    await eachOf([...intents, ...checks], PARALLEL, async ({ path }) => {
      const head = await this.heads.lastOf(path, locked.attempt.batonOf(path).last, true);
      heads.set(path, head && alone(head));
      // Collect the records that the index lacks, so that the commit can send them to Redis. Reduce each to this path.
      // The index needs each path's changes in order, and may lack earlier changes of the record's other paths.
      for (const record of await this.chainNotIndexed(path, head, plan, known))
        notIndexed.set(`${record.operation} ${path}`, onlyPath(record, path));
      await locked.group?.keep((follower) => this.isNew(follower, path, head));
    });
    await eachOf(checks, PARALLEL, (check) => this.check(check, heads.get(check.path), locked));
    const paths: PathBase[] = [];
    const stored = this.backups.begin(plan.operation.signal);
    await eachOf(intents, PARALLEL, async (intent, part) => {
      paths[part] = await this.base(intent, part, heads.get(intent.path), locked, prepared, stored);
    });
    for (const { intent, stat } of paths)
      if (stat && !intent.inPlace && this.freeing.suits(stat.sizeBytes))
        locked.held.use(await this.freeing.hold(intent.path, stat.sizeBytes));
    return { paths, notIndexed: [...notIndexed.values()].sort(byTime) };
  }

  /**
   * Whether `follower`, a queued change that would commit together with this operation, has an unused request id. If
   * not, it is a retry. It then leaves the group, and gets its original outcome separately (I5).
   */
  private async isNew(follower: GroupFollower, path: FilePath, head: Head | undefined): Promise<boolean> {
    const known = await follower.known;
    try {
      await this.chainNotIndexed(path, head, follower, known);
      return known.earlier === undefined;
    } catch (error) {
      if (error instanceof EarlierOutcome) return false;
      throw error;
    }
  }

  /**
   * The error that ends a request whose id the index maps to `operation`. It is EarlierOutcome, which carries the
   * original result, if the journal confirms the index.
   */
  private async outcomeOf(operation: OperationId, plan: Pick<Plan, "operation">): Promise<unknown> {
    const earlier = await this.journals.find(operation);
    if (earlier && isSameRequest(earlier, plan.operation)) return new EarlierOutcome(earlier);
    return new IndexUnavailableError(new Error(`the index names ${operation} for a request it did not serve`));
  }

  /**
   * The committed changes of `path` that the index does not have yet, newest first. Throws EarlierOutcome when one of
   * them carried out this request.
   */
  async chainNotIndexed(
    path: FilePath,
    head: Head | undefined,
    plan: Pick<Plan, "operation">,
    known: LookUpResult,
  ): Promise<OperationRecord[]> {
    const indexed = known.heads.get(path) ?? NO_OPERATION;
    const chain: OperationRecord[] = [];
    for (let at = head; at && at.record.operation !== indexed; ) {
      const end = await this.coverage.endAt(at, plan.operation, known);
      if (end?.earlier) throw await this.outcomeOf(end.earlier, plan);
      if (end) break;
      if (isSameRequest(at.record, plan.operation)) {
        const earlier = await this.journals.receiptOf(at.record.operation);
        if (earlier !== "expired") throw new EarlierOutcome(earlier ?? at.record);
      }
      if (chain.push(withoutBytes(at.record)) > this.limits.notIndexedMax) {
        // The walk back through the path's records has not met `indexed`, the last operation that the index knows.
        // Normally the index is then too far behind. But if the record of `indexed` is lost, the walk may have passed
        // it unnoticed, so do not fail the change.
        if (indexed !== NO_OPERATION && !(await this.journals.find(indexed, path).catch(ignoreDamage))) return [];
        throw new IndexUnavailableError();
      }
      // Stop before loading the indexed operation's record. It is not needed, and may be damaged.
      if (at.change.baseOperation === indexed) break;
      const before = await this.heads.before(at.change);
      chain[chain.length - 1] = bridged(at, before);
      at = before;
    }
    return chain;
  }

  /** Checks the condition of a path that is not changed. Its baton is held, so the condition stays true. */
  private async check(check: Check, head: Head | undefined, locked: LockedOperation): Promise<void> {
    const found = await this.find(check.path, head, false);
    await using live = found?.live;
    const seen = await this.probeUntilStable(live, found?.stat, head, locked, false);
    checkCondition(check, foundOf({ ...seen, head }));
  }

  private async base(
    intent: Intent,
    part: number,
    head: Head | undefined,
    locked: LockedOperation,
    prepared: Prepared,
    stored: BackupCheck,
  ): Promise<PathBase> {
    const { path } = intent;
    const probe = prepared.paths[part]?.probe;
    const isOldName = await this.dropsOldName(intent, probe);
    const proven = probe && !isOldName && prepared.areProbesProven && this.provenBy(probe.stat, head, intent);
    if (proven) return await this.baseAt(intent, part, undefined, proven, head, locked, prepared, stored);
    const found = await this.find(
      path,
      head,
      needsProof(intent),
      probe?.live && !isOldName ? { live: probe.live, stat: probe.stat } : undefined,
    );
    const live = found?.live;
    const isOnly = locked.plan.operation.intents.length === 1;
    if (live && isOnly && live !== probe?.live) locked.held.use(live);
    try {
      const seen = await this.probeUntilStable(live, found?.stat, head, locked, needsProof(intent));
      const base = await this.baseAt(intent, part, live, seen, head, locked, prepared, stored);
      return isOnly ? base : { ...base, live: undefined };
    } finally {
      // With several paths, close each parent directory now, to avoid running out of file descriptors. The commit opens
      // them again.
      if (!isOnly) await live?.[Symbol.asyncDispose]();
    }
  }

  /**
   * On GlusterFS (`keepsOldNames`), this host's cache may still show a file that another host has renamed away. A
   * create would then fail with "already exists". This evicts such a name from the cache, and returns whether there was
   * one.
   */
  private async dropsOldName(intent: Intent, probe: PreparedPath["probe"]): Promise<boolean> {
    const { volume } = this;
    if (!volume.keepsOldNames || !isCreateOnly(intent)) return false;
    const stat = probe ? probe.stat : await unless(["ENOENT"], volume.peek(intent.path));
    return stat !== undefined && (await new OldNames(volume).drop(intent.path));
  }

  /**
   * Decides from the stat alone whether the live file matches the head. Valid only if no competing operation changed
   * the path before the stat (`areProbesProven`). Undefined if a full comparison is needed.
   */
  private provenBy(found: Stat | undefined, head: Head | undefined, intent: Intent): FoundEntry | undefined {
    if (!found) return { stat: found, isHead: !head || leavesNothing(head.change) };
    return head && found.type === "file" && this.heads.hasSeen(head, found, needsProof(intent))
      ? { stat: found, isHead: true }
      : undefined;
  }

  /**
   * What is at `path`; undefined if its directory is missing. On a network volume, a result that differs from the head
   * may be stale, so the lookup is repeated past the client cache.
   */
  private async find(
    path: FilePath,
    head: Head | undefined,
    isStrict: boolean,
    known?: Located,
  ): Promise<Located | undefined> {
    const found = known ?? (await unless(["ENOENT"], this.volume.find(path)));
    if (this.volume.kind === "local" || (await this.isHead(found?.live, found?.stat, head, isStrict))) return found;
    await found?.live[Symbol.asyncDispose]();
    await this.volume.refresh(path);
    return await unless(["ENOENT"], this.volume.find(path));
  }

  private isHead(live: LiveName | undefined, found: Stat | undefined, head: Head | undefined, isStrict: boolean) {
    if (live) return this.heads.isLive(head, live, found, isStrict);
    return Promise.resolve(head === undefined || leavesNothing(head.change));
  }

  private async baseAt(
    intent: Intent,
    part: number,
    live: LiveName | undefined,
    seen: FoundEntry,
    head: Head | undefined,
    locked: LockedOperation,
    prepared: Prepared,
    stored: BackupCheck,
  ): Promise<PathBase> {
    const { path } = intent;
    if (seen.stat?.type === "symlink" || seen.stat?.type === "other") checkType(intent, seen.stat);
    // Check the preconditions before saving an external change, so that a refused request leaves nothing in the store.
    checkPreconditions(intent, foundOf({ ...seen, head }));
    if (seen.stat) checkType(intent, seen.stat);
    if (mindsWriters(intent, locked.plan.operation))
      await checkWriters(this.volume, locked.plan.operation, intent, { ...seen, head });
    // For a single file, the rename to the live path is the commit, so a refusal is a clean failure. All other
    // operations commit first and change the live paths afterwards, when it is too late to fail. For those, check the
    // permissions now by a dry run.
    const commitsFirst =
      !intent.source || intent.inPlace || needsDirectory(intent) || locked.plan.operation.intents.length > 1;
    if (commitsFirst && !intent.keepsDirectory && !prepared.paths[part]?.probe?.isChangeable)
      await this.volume.dryRun(path, directionOf(intent), dryRunOptionsOf(intent, locked.plan.operation));
    let external: ExternalChange | undefined;
    let delta: ExternalDelta | undefined;
    let content: Content | undefined = head?.change.content;
    // The live file needs no backup if it matches the head and the store still has the head's bytes. If the store has
    // lost or damaged them, save the live file as if it were an external change (I18).
    const isStored = seen.isHead && (await this.isStored(intent, head, seen.stat, locked, stored));
    const revision = (head?.change.revision ?? 0) + (isStored ? 0 : 1);
    const wasYoung = !isStored && seen.stat?.type === "file" && isYoung(seen.stat);
    if (!isStored) {
      // A group commit cannot save an external change, so dissolve the group, and let its members run alone. The backup
      // object would be named after this operation, the group's last member, but be referenced by the first member's
      // record. Compaction requires that a record references only objects of its own operation (H10).
      if (locked.group) throw new NotGroupedError();
      const { id, intents } = locked.plan.operation;
      const options = {
        operation: id,
        part,
        paths: intents.length,
        inlineBytesMax: inlineBytesOf(this.limits, intents.length),
      };
      if (intent.inPlace && head && live && seen.stat && !seen.isHead)
        delta = await this.deltas.of(locked.plan.operation, head, live, seen.stat);
      const kept = hasContent(seen.stat?.type)
        ? (delta?.found ?? (await this.keep(locked.plan.operation.signal, path, live, options)))
        : undefined;
      content = kept && withPlannedHardLink(kept.content, intent, seen.stat);
      if (content && "object" in content.body) locked.attempt.objects.push(content.body.object);
      // Another program may have replaced the file with a symlink since the stat.
      if (content?.link) checkType(intent, { type: typeOfContent(content) });
      external =
        kept && content
          ? { deleted: false, ...kept, content, timeMs: seen.stat ? outsideSinceMs(seen.stat, head) : 0 }
          : { deleted: true };
    }
    if (!isStored && !delta && content && !(await this.store.holds(content)))
      throw new BackupStorageError({ path }, new Error("the base revision is not in the store"));
    const isMadeAgain = head && !content && intent.source && asksThePast(intent, locked.plan.operation);
    // The pipeline's copy of a head lacks the change from outside that its record has saved.
    const last = isMadeAgain
      ? await lastEntryOf(this.heads, this.heads.headAt(path, head.record.operation))
      : undefined;
    locked.assertHeld();
    const { mtimeNs = 0n, ctimeNs = 0n, inode = 0n } = seen.stat ?? {};
    const hasWholeSeconds = ctimeNs % 1_000_000_000n === 0n;
    const hash = delta?.hash;
    const stat = content && seen.stat;
    const found = { stat, isYoung: wasYoung, mtimeNs, inode, hasWholeSeconds };
    const isStoredAgain = !isStored && content && (seen.isHead || head?.change.isLost);
    return { intent, live, head, external, isStoredAgain, content, revision, ...found, hash, last };
  }

  private async isStored(
    intent: Intent,
    head: Head | undefined,
    stat: Stat | undefined,
    { plan }: LockedOperation,
    stored: BackupCheck,
  ): Promise<boolean> {
    const content = head?.change.content;
    if (!content) return true;
    if (intent.damagedRevision !== head.change.revision) {
      // For a log that grows in place, `LogDigests` asks the store, at a cost that does not grow with the log.
      if (intent.inPlace && head.change.inPlace !== undefined) return true;
      if (destroys(intent, plan.operation.intents)) {
        if (!(await stored.isSound(head))) return false;
        // A link is of use only if its other name is saved, too. So a change of one path stores no second copy for it.
        const mayHaveOtherName = plan.operation.intents.length > 1 || intent.linkedInode !== undefined;
        if (stat && mayHaveOtherName && (await lacksHardLink(this.volume, intent, head, stat))) return false;
      }
      // Unlike the check above, this asks the newest manifest, and also covers a content that is too large to read.
      if (await this.store.holds(content).catch(ignoreDamage)) return true;
    }
    // The check reports the damage.
    await stored.isSound(head);
    return false;
  }

  private async keep(
    signal: AbortSignal,
    path: FilePath,
    live: LiveName | undefined,
    options: Parameters<typeof capture>[3],
  ): Promise<Outside | undefined> {
    try {
      await using located = live ? undefined : await this.volume.locate(path);
      return await cancellable(signal, () => capture(this.volume, this.store, live ?? (located as LiveName), options));
    } catch (error) {
      if (error instanceof VolumeFullError || error === signal.reason) throw error;
      if (error instanceof NotPlainError) throw new PathNotPlainError({ path, what: error.what });
      throw volumeError(error) ?? new BackupStorageError({ path }, error);
    }
  }

  /**
   * Compares the live file with the head. Another operation of the service can change the path only after it has fenced
   * this one, by renaming its temporary (staged) file away. So if the live file differs and the staged file still
   * exists, the difference is an external change.
   *
   * A network volume's cache may still show the revision before the head. The comparison is then repeated for up to
   * `baseSettleMs`.
   */
  private async probeUntilStable(
    live: LiveName | undefined,
    first: Stat | undefined,
    head: Head | undefined,
    locked: LockedOperation,
    isStrict: boolean,
  ): Promise<FoundEntry> {
    const untilMs = performance.now() + (this.volume.kind === "network" ? this.limits.baseSettleMs : 0);
    for (let found = first; ; found = live && (await this.volume.stat(live))) {
      const isHead = await this.isHead(live, found, head, isStrict);
      if (isHead) return { stat: found, isHead };
      if (!(await locked.attempt.stillStaged())) throw locked.attempt.fencedError();
      if (performance.now() >= untilMs || !head || !(await this.heads.isFromBefore(head, found)))
        return { stat: found, isHead };
      await new Promise((resolve) => setTimeout(resolve, SETTLE_STEP_MS));
      await this.volume.refresh(head.change.path);
    }
  }
}
