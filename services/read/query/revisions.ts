import { BackupVersionError, NoHistoryError, PathNotFoundError, PathNotPlainError } from "../../errors/index.js";
import { entriesOf, type RevisionEntry } from "../../index/redis/entries.js";
import type { Index } from "../../index/redis/index.js";
import { collected } from "../../model/async/batches.js";
import type { RevisionInfo } from "../../model/file-info.js";
import { type OperationId, UNKNOWN_OPERATION } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { changeOf, contentAt, type PathChange } from "../../model/record.js";
import type { Snapshot } from "../../model/snapshot.js";
import { type Gap, gapAt, type RevisionPeriod } from "../../storage/journal/packed.js";
import { type Baton, type Batons, batonName, isFinished, isWaiting } from "../../storage/protocol/batons.js";
import { type Head, type Heads, ignoreDamage, MissingRecordError } from "../../storage/protocol/heads.js";
import type { Resolver } from "../../storage/protocol/resolver.js";
import type { Files } from "./files.js";
import { ignoreAbsentRevision, RevisionLostError } from "./lost.js";
import { RevisionRemovedError } from "./removed.js";

/** How many records of a page are read at the same time. */
const READ_PARALLEL = 16;
const BACK_PAGE_MAX = 256;
/**
 * The page size at which `Revisions.back`, whose pages grow as it walks back, starts to skip by *periods*. A period is
 * a run of revisions with their time range. Loading the periods means consulting all packs, so it is worthwhile only
 * for a long walk.
 */
const PERIODS_FROM = 64;
/**
 * How often `Revisions.head` checks a path's operation in progress. On a busy path, each check may find that another
 * operation has started, so the loop needs a limit.
 */
const READS_MAX = 16;

/**
 * Reads the history of paths. A path's baton (its ownership record) names the *head*, which is the path's newest
 * change. Each change's record names the previous change, so the records form a chain. A *gap* is a range of revisions
 * that retention has removed.
 *
 * The index in Redis is only a shortcut into that chain. Whatever it lacks is found by walking the chain (I8).
 */
export class Revisions {
  constructor(
    private readonly index: Index,
    private readonly batons: Batons,
    private readonly heads: Heads,
    private readonly resolver: Resolver,
    private readonly files: Files,
  ) {}

  /**
   * The newest committed change of `path`, or a placeholder if its record is lost; undefined when the service never
   * changed it.
   */
  async head(path: FilePath): Promise<Head | undefined> {
    let baton = await this.batons.see(path, undefined, () => this.index.headOf(path));
    for (let attempts = 1; baton && !isFinished(baton) && !isWaiting(baton) && attempts < READS_MAX; attempts++) {
      const decided = await this.decidedBy(baton.owner, path);
      if (decided) return decided;
      // The operation that owns the baton appears not to have committed. That can be wrong if its replica died and was
      // cleaned up meanwhile, because the cleanup deletes the files that prove a commit. The cleanup renames the baton
      // before that, so read the baton again, and trust the result only if the baton is unchanged.
      const now = await this.batons.probe(path);
      if (now && batonName(now) === batonName(baton)) break;
      baton = now;
    }
    // If a large transaction has committed but not yet put this file in place (published it), do that now. Otherwise
    // the caller could learn of the change and then read the old file. The change is reported even if publishing fails.
    const { claims } = this.batons.cold;
    if (claims?.isPublishing(path)) await claims.publishAt(path).catch(() => undefined);
    try {
      return baton && (await this.heads.lastOf(path, baton.last));
    } catch (error) {
      // Retry if the record is missing and the baton has moved on: the path has changed since the baton was read, and
      // retention may have removed the former head (H6).
      const now = error instanceof MissingRecordError && (await this.batons.probe(path));
      if (!now || now.last === baton?.last) throw error;
      return await this.head(path);
    }
  }

  /**
   * The batch form of `head`. An undefined item means that the caller must use `head` for that path. Do not keep the
   * results for long, because their records share large read buffers.
   */
  async headsOf(paths: readonly FilePath[]): Promise<(Head | undefined)[]> {
    const batons = await this.batons.seeFinished(paths);
    const cold = paths.filter((_, at) => batons[at]?.isCold);
    const indexed =
      cold.length > 0 ? await this.index.lookUp("", cold, { msMax: 0 }).catch(() => undefined) : undefined;
    // For a cold path, which has no baton on disk, `last` is its newest packed change. But a path whose baton was lost
    // also looks cold, and may have newer changes. So trust `last` only if the index names no other head (I18).
    const isAtRest = (path: FilePath, { last }: Baton): boolean =>
      indexed !== undefined &&
      (indexed.heads.get(path) || last) === last &&
      !this.batons.cold.claims?.isPublishing(path);
    return await this.heads.headsAt(
      paths.map((path, at) => {
        const baton = batons[at];
        return baton && (!baton.isCold || isAtRest(path, baton)) ? { operation: baton.last, path } : undefined;
      }),
    );
  }

  /** As `headsOf`, for the change right before each of `changes`. Undefined also where retention has removed it. */
  async basesOf(changes: readonly PathChange[]): Promise<(Head | undefined)[]> {
    const gaps = await this.heads.gapsOfAll(changes.map(({ path }) => path));
    return await this.heads.headsAt(
      changes.map(({ path, baseOperation: operation, baseRevision: revision }, at) =>
        gaps[at]?.some(({ last }) => last >= revision - 1) ? undefined : { operation, path, revision },
      ),
    );
  }

  /** `headsOf` by path, each with the change before it if `wantsBase`. A path is missing where that has no answer. */
  async newestOf(paths: readonly FilePath[], wantsBase: (head: Head) => boolean): Promise<Map<FilePath, Head[]>> {
    const heads = paths.length > 0 ? (await this.headsOf(paths)).filter((head) => head !== undefined) : [];
    const newest = new Map(heads.map((head) => [head.change.path, [head]]));
    const later = heads.filter((head) => head.change.baseRevision > 0 && wantsBase(head)).map(({ change }) => change);
    for (const [at, base] of (later.length > 0 ? await this.basesOf(later) : []).entries())
      if (base?.change.revision === later[at]!.baseRevision) newest.get(base.change.path)?.push(base);
    return newest;
  }

  /** `back` from the head, with what `newestOf` has found of the path. */
  async *backFrom(path: FilePath, [head, base]: readonly Head[] = []): AsyncGenerator<RevisionInfo> {
    if (head && base) yield* revisionsOf(path, head).reverse();
    yield* this.back(path, base ?? head ?? (await this.head(path)));
  }

  /** The number of the revision that `path` has in a snapshot; 0 for none. */
  async numberIn({ generation }: Snapshot, path: FilePath): Promise<number> {
    let isInDoubt = false;
    const revision = await this.heads.packed.revisionAt(path, generation, () => {
      isInDoubt = true;
    });
    // A cache or a receipt may outlast the pack, but does not tell whether its revision came before the snapshot.
    if (isInDoubt && (await this.find(path, revision).catch(ignoreAbsentRevision)))
      throw new RevisionLostError(path, revision);
    return revision;
  }

  /** The change of `path` by `owner`; undefined when it has not committed, or does not change this path. */
  private async decidedBy(owner: OperationId, path: FilePath): Promise<Head | undefined> {
    if (!(await this.resolver.hasCommitted(owner))) return undefined;
    // Deletions and changes of several paths commit before they are published. The change is published here first,
    // because a caller that learns of it must not find the old file. If that fails, the change is reported all the
    // same.
    await this.resolver.finish(owner, path).catch(() => undefined);
    return this.heads.headAt(path, owner).catch(ignoreDamage);
  }

  /** Up to `count` revisions, newest first, below revision `before` (0 for all). Throws PATH_NOT_FOUND. */
  async page(path: FilePath, before: number, count: number): Promise<{ revisions: RevisionInfo[]; more: boolean }> {
    const revisions = await collected(this.newest(path, before, count));
    return { revisions, more: await this.hasOlder(path, revisions.at(-1)?.revision ?? 1) };
  }

  /** Whether a revision before `revision` is kept. */
  async hasOlder(path: FilePath, revision: number): Promise<boolean> {
    return revision > 1 && keptBelow(await this.heads.gapsOf(path), revision, 1).length > 0;
  }

  /**
   * Like `page`, but yields a few revisions at a time. Each holds its whole record, which may have a megabyte, so a
   * caller that needs less than that can drop them as it goes (I14).
   */
  async *newest(path: FilePath, before: number, count: number): AsyncGenerator<RevisionInfo[]> {
    const head = await this.head(path);
    if (!head) {
      // A file that was neither captured nor changed through the service has no revisions yet.
      const { type } = await this.files.stat(path).catch((error: unknown) => {
        throw error instanceof PathNotFoundError ? new NoHistoryError({ path }) : error;
      });
      if (type === "directory") throw new PathNotPlainError({ path, what: type });
      return;
    }
    yield* this.below(head, Math.min(before > 0 ? before : Number.POSITIVE_INFINITY, head.change.revision + 1), count);
  }

  /**
   * Yields the kept revisions from `head` backwards. It reads them in pages that start small and grow, since most
   * callers need only a few.
   *
   * `skips` names revisions that the caller does not need. A number means all revisions above it, and a function
   * selects periods. This is only a hint: such revisions may still be yielded, and the oldest of a skipped run always
   * is.
   */
  async *back(
    path: FilePath,
    head: Head | undefined,
    skips?: number | ((period: RevisionPeriod) => boolean),
  ): AsyncGenerator<RevisionInfo> {
    if (!head) return;
    yield* revisionsOf(path, head).reverse();
    let from = head;
    let periods: readonly RevisionPeriod[] | undefined;
    let before = head.change.baseRevision + 1;
    if (typeof skips === "number" && skips + 2 < before) {
      const oldest = (gapAt(await this.heads.gapsOf(path), skips + 1)?.last ?? skips) + 1;
      before = Math.min(before, oldest + 1);
    }
    for (let count = 1; before > 1; count = Math.min(BACK_PAGE_MAX, 4 * count)) {
      if (typeof skips === "function" && count >= PERIODS_FROM) {
        periods ??= await this.heads.periodsOf(path);
        let lowest = before;
        for (const each of periods)
          if (each.first < lowest && lowest - 1 <= each.last && skips(each)) lowest = each.first;
        before = Math.min(before, lowest + 1);
        if (periods.length > 0) count = PERIODS_FROM;
      }
      const page = this.below(from, before, count);
      before = 0;
      for await (const some of page)
        for (const each of some) {
          yield each;
          before = each.revision;
          from = headOf(each);
        }
    }
  }

  /** Up to `count` kept revisions below `before`, none of which is newer than `head`. */
  private async *below(head: Head, before: number, count: number): AsyncGenerator<RevisionInfo[]> {
    const { path } = head.change;
    const wanted = keptBelow(await this.heads.gapsOf(path), before, count);
    const cached = this.cached(head, wanted);
    if (cached) return yield cached;
    const [newest = 0] = wanted;
    const known =
      wanted.length > 1 ? await this.index.revisions(path, newest, count).catch(() => undefined) : undefined;
    let from = head;
    let missed = 0;
    for (let at = 0; at < wanted.length; ) {
      // Read several revisions in parallel only if the index supplies their operation ids. Otherwise read one at a
      // time, so that each record supplies the id of the next older one. An id leads directly to the right pack,
      // whereas a lookup by revision number alone would search all packs.
      const some = wanted.slice(at, at + (known?.has(wanted[at] ?? 0) ? READ_PARALLEL : 1));
      at += some.length;
      const reads = some.map((revision) => this.full(path, revision, from, known?.get(revision)).catch(ignoreRemoved));
      const found = (await Promise.all(reads)).flat();
      missed += some.length - found.length;
      yield found;
      // The next revisions are older, so a walk along the chain can begin here instead of at the head.
      const last = found.at(-1);
      if (last) from = headOf(last);
    }
    if (missed > 0) yield* this.below(from, wanted.at(-1) ?? 0, missed);
  }

  /**
   * Returns the `wanted` revisions from the cache, if they are the path's newest and all cached. That is usual for a
   * busy path.
   */
  private cached(head: Head, wanted: readonly number[]): RevisionInfo[] | undefined {
    const found: RevisionInfo[] = [];
    for (const at of this.heads.cachedFrom(head))
      for (const info of revisionsOf(head.change.path, at).reverse()) {
        if (info.revision !== wanted[found.length]) return undefined;
        if (found.push(info) === wanted.length) return found;
      }
    return undefined;
  }

  /** Reads one revision from its record. `hint` is the operation that the index names for it, which may be wrong. */
  private async full(path: FilePath, revision: number, head: Head, hint?: OperationId): Promise<RevisionInfo> {
    const hinted = hint && (await this.madeBy(hint, path, revision));
    return infoOf(path, hinted || (await this.fromChain(path, revision, head)));
  }

  /** Undefined unless the record of `operation` can be read, and has made that revision. */
  private async madeBy(operation: OperationId, path: FilePath, revision: number): Promise<Found | undefined> {
    const head = await this.heads.headAt(path, operation, revision).catch(ignoreDamage);
    const entry = head && entryOf(head, revision);
    return entry && { entry, ...head };
  }

  /**
   * Finds one revision; 0 means the newest. Throws BACKUP_VERSION when the path has no such revision, and
   * RevisionLostError.
   */
  async find(path: FilePath, revision: number): Promise<RevisionInfo> {
    const head = await this.head(path);
    const wanted = revision === 0 ? (head?.change.revision ?? 0) : revision;
    if (!head || wanted < 1 || wanted > head.change.revision)
      throw new BackupVersionError({ path, revision }, head !== undefined);
    const newest = entryOf(head, wanted);
    if (!newest) await this.refuseRemoved(path, wanted);
    const info = newest ? infoOf(path, { entry: newest, ...head }) : await this.full(path, wanted, head);
    if (info.kind === "LOST") throw new RevisionLostError(path, wanted);
    return info;
  }

  private async refuseRemoved(path: FilePath, revision: number): Promise<void> {
    const gap = gapAt(await this.heads.gapsOf(path), revision);
    if (gap) throw new RevisionRemovedError(path, gap, revision);
  }

  /** The removed revisions right before `revision`; undefined when the one before it is kept. */
  async gapBefore(path: FilePath, revision: number): Promise<Gap | undefined> {
    return gapAt(await this.heads.gapsOf(path), revision - 1);
  }

  /** Finds the record that made `revision`: by the index if its answer fits the record, otherwise along the chain. */
  private async fromChain(path: FilePath, revision: number, head: Head): Promise<Found> {
    const newest = entryOf(head, revision);
    if (newest) return { entry: newest, ...head };
    const { baseRevision, baseOperation } = head.change;
    const base = baseRevision === revision && (await this.madeBy(baseOperation, path, revision));
    if (base) return base;
    const near = await this.index.revisions(path, revision + 1, 2).catch(() => new Map<number, OperationId>());
    for (const operation of [near.get(revision), near.get(revision + 1)]) {
      const hinted = operation && (await this.madeBy(operation, path, revision));
      if (hinted) return hinted;
    }
    // Try to find the revision directly in the packs. If a pack is damaged, walk the chain from `head` instead. The
    // damaged pack may be unrelated, and the walk reads only the records that it needs.
    const from = (await this.heads.packedAt(path, revision).catch(ignoreDamage)) ?? head;
    for (
      let at: Head | undefined = from;
      at && at.change.revision >= revision;
      at = await this.heads.before(at.change)
    ) {
      const entry = entryOf(at, revision);
      if (entry) return { entry, ...at };
    }
    await this.refuseRemoved(path, revision);
    throw new BackupVersionError({ path, revision });
  }
}

function entryOf({ record, change }: Head, revision: number): RevisionEntry | undefined {
  // One placeholder stands in for a whole run of lost revisions. Only the last one's operation is known, so the earlier
  // ones get `UNKNOWN_OPERATION`.
  if (change.isLost && change.baseRevision < revision && revision < change.revision)
    return entriesOf({ ...record, operation: UNKNOWN_OPERATION }, { ...change, revision })[0];
  return entriesOf(record, change).find((entry) => entry.revision === revision);
}

const headOf = ({ path, record }: RevisionInfo): Head => ({ record, change: changeOf(record, path) as PathChange });

interface Found extends Head {
  readonly entry: RevisionEntry;
}

const infoOf = (path: FilePath, { entry, record, change }: Found): RevisionInfo => ({
  ...entry,
  path,
  record,
  content: contentAt(change, entry.revision),
  ...(change.captured && { isCaptured: true }),
  ...(change.captured?.isMinor && { isMinor: true }),
});

/**
 * The revisions that one change added, oldest first. There are two if the change found that another program had
 * modified the path: one for that external state, and one for the change itself.
 */
export const revisionsOf = (path: FilePath, { record, change }: Head): RevisionInfo[] =>
  entriesOf(record, change).map((entry) => infoOf(path, { entry, record, change }));

/** Ignores a revision that retention has removed since the gaps were read. */
function ignoreRemoved(error: unknown): [] {
  if (!(error instanceof RevisionRemovedError)) throw error;
  return [];
}

/** Up to `count` revisions below `before` that lie in no gap, newest first. */
function keptBelow(gaps: readonly Gap[], before: number, count: number): number[] {
  const kept: number[] = [];
  for (let revision = before - 1; revision > 0 && kept.length < count; revision--) {
    const gap = gapAt(gaps, revision);
    if (gap) revision = gap.first;
    else kept.push(revision);
  }
  return kept;
}
