/**
 * Loads the head (newest committed change) of a path, and compares it with the live file that users see. A difference
 * means an external change: another program has written to the path. Records come from the journals, or from the packs
 * into which compaction moves them.
 */
import { Cache } from "../../memory/cache.js";
import { metadataOf, sameMetadata, sameStatFields } from "../../model/attributes/file-metadata.js";
import { type Content, sameBytes } from "../../model/content.js";
import type { RevisionInfo } from "../../model/file-info.js";
import { sameLinkMetadata, sameTarget } from "../../model/link.js";
import { NO_OPERATION, type OperationId, UNKNOWN_OPERATION } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import {
  changeOf,
  ETAG_OF_STAT,
  leavesNothing,
  type OperationRecord,
  type PathChange,
  withoutBytes,
} from "../../model/record.js";
import { untilFresh } from "../../volume/network/stale-names.js";
import { isSameWrite } from "../../volume/unchanged.js";
import { ignoreNotPlain, type Name, type Stat, unless, type Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import type { ChangeKey, HeadEntry } from "../journal/packed.js";
import { type Gap, gapAt, HistoryDamagedError, type Packed, type RevisionPeriod } from "../journal/packed.js";
import { JournalCorruptError } from "../journal/reader.js";
import { digestOf } from "../objects/store.js";
import type { Batons } from "./batons.js";
import { timeAfter } from "./clock.js";
import { type IndexedHead, LostChanges } from "./lost-changes.js";

/** How long a network file system's client cache may show a replaced file. This is the default of NFS. */
const CACHED_MS_MAX = 60_000;

/**
 * The usual upper bound on the delay between a record's timestamp and the rename that publishes its file. A later ctime
 * suggests an external change, so the file's bytes are compared.
 */
const PUBLISHED_MS = 1_000;

/** The newest committed change of a path. */
export interface Head {
  readonly record: OperationRecord;
  readonly change: PathChange;
}

/** The cached result of comparing a live file with what `operation` published, and the file's stat at that time. */
interface Seen {
  readonly operation: OperationId;
  /**
   * The ctime alone does not identify the file: a rename gives the same ctime to the new and the replaced file. So the
   * inode is compared, too.
   */
  readonly inode: bigint;
  readonly ctimeNs: bigint;
  /** Compared as well, because a new file may reuse the inode number and, with a coarse clock, get the same ctime. */
  readonly mtimeNs: bigint;
  /** Whether the file matched the revision. Mismatches are cached, too, because they are as expensive to determine. */
  readonly matches: boolean;
  /** The match rests only on inode, size and times, which another program can preserve while writing to the file. */
  readonly isPresumed: boolean;
}

/**
 * Decides whether a live file still matches its head. It compares the file's stat with the inode, size and mtime in the
 * record, and with the ctime that this replica last saw. If those are inconclusive, it compares the bytes.
 */
export class Heads {
  private readonly seen: Cache<FilePath, Seen>;
  readonly lost: LostChanges;

  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    entriesMax: number,
    private readonly batons: Pick<Batons, "probe">,
    indexedHead?: IndexedHead,
  ) {
    this.lost = new LostChanges(volume, journals, indexedHead);
    this.seen = new Cache("seenFiles", { limit: entriesMax });
  }

  /** The change of `path` by `operation`; undefined for NO_OPERATION. Throws when its record is missing (I9). */
  async headAt(path: FilePath, operation: OperationId, revision?: number): Promise<Head | undefined> {
    if (operation === NO_OPERATION) return undefined;
    const record = await this.journals.find(operation, path, revision);
    const change = record && changeOf(record, path);
    if (!record || !change) throw new MissingRecordError(operation);
    return { record, change };
  }

  /**
   * As `headAt`, for the last committed operation named in the path's baton (ownership record). If the record is lost,
   * returns a placeholder whose revision number is estimated, in part from the Redis index. Writers set `isBinding`,
   * which makes the call fail if the index is unreachable. With too low an estimate they would reuse a revision number.
   */
  async lastOf(path: FilePath, operation: OperationId, isBinding = false): Promise<Head | undefined> {
    try {
      return await this.headAt(path, operation);
    } catch (error) {
      if (!isDamage(error)) throw error;
      const record = await this.lost.last(path, operation, isBinding);
      // The record may be missing without any damage: the path may have changed again, and retention may have removed
      // the old head (H6). So report damage only if the baton still names `operation`.
      if ((await this.batons.probe(path))?.last !== operation) throw new MissingRecordError(operation);
      this.journals.onDamage(error);
      return headIn(record);
    }
  }

  /** Batch form of `headAt`. For an undefined entry, call `headAt` to get the head or the error. */
  async headsAt(wanted: readonly (ChangeKey | undefined)[]): Promise<(Head | undefined)[]> {
    const asked = wanted.filter((each): each is ChangeKey => each !== undefined && each.operation !== NO_OPERATION);
    const records = await this.journals.findAll(asked);
    let next = 0;
    return wanted.map((each) => {
      const record = each && each === asked[next] ? records[next++] : undefined;
      const change = each && record && changeOf(record, each.path);
      return record && change && { record, change };
    });
  }

  /** `head` and the changes before it, newest first, as far as their records are in memory. */
  *cachedFrom(head: Head): Generator<Head> {
    const { path } = head.change;
    for (let at: Head | undefined = head; at; ) {
      yield at;
      const record: OperationRecord | undefined = this.journals.cached(at.change.baseOperation, path);
      const change: PathChange | undefined = record && changeOf(record, path);
      at = record && change && { record, change };
    }
  }

  /**
   * The change before `change`. If retention has removed that revision, returns the newest older one that remains. If
   * the record is lost, returns a placeholder.
   */
  async before(change: Pick<PathChange, "path" | "baseOperation" | "baseRevision">): Promise<Head | undefined> {
    const { path, baseOperation, baseRevision } = change;
    if (baseOperation === NO_OPERATION) return undefined;
    let damage: unknown;
    const note = (error: unknown): undefined => {
      if (!isDamage(error)) throw error;
      damage ??= error;
    };
    const base = await this.headAt(path, baseOperation, baseRevision).catch(note);
    // Use the base record only if it has the expected revision number. It may not: if the record was lost when `change`
    // was made, `baseRevision` was an estimate, and the record may have been restored since.
    if (base?.change.revision === baseRevision) return base;
    let revision = baseRevision;
    // A gap is a range of revisions that retention has removed. Load the revision just before the gap. Retention may
    // remove that one, too, between `gapsOf` and `packedAt`, so repeat until a revision is found.
    for (let gap = gapAt(await this.gapsOf(path), revision); gap; gap = gapAt(await this.gapsOf(path), revision)) {
      revision = gap.first - 1;
      if (revision === 0) return undefined;
      const found = await this.packedAt(path, revision).catch(note);
      if (found) return found;
    }
    const operation = revision === baseRevision && !base ? baseOperation : UNKNOWN_OPERATION;
    if (damage && operation !== UNKNOWN_OPERATION) this.journals.onDamage(damage);
    return headIn(await this.lost.at(path, operation, revision));
  }

  /** The change that made `revision`, if a pack has it. */
  async packedAt(path: FilePath, revision: number): Promise<Head | undefined> {
    const record = await this.journals.packed.at(path, revision);
    return record && headIn(record);
  }

  get packed(): Pick<Packed, "revisionAt" | "headsOf"> {
    return this.journals.packed;
  }

  /** The revisions of `path` that retention has removed, oldest first. Their records may still be found for a while. */
  gapsOf(path: FilePath): Promise<readonly Gap[]> {
    return this.journals.packed.gapsOf(path);
  }

  periodsOf(path: FilePath): Promise<RevisionPeriod[]> {
    return this.journals.packed.periodsOf(path);
  }

  /** `gapsOf` for each path, with one refresh of the manifest. */
  async gapsOfAll(paths: readonly FilePath[]): Promise<(readonly Gap[])[]> {
    const { packed } = this.journals;
    await packed.refresh();
    return await Promise.all(paths.map((path) => packed.gapsOf(path, "known")));
  }

  /**
   * Whether `stats` (undefined for a missing file) match the path's state before the head, as a stale client cache
   * would show it.
   */
  async isFromBefore({ record, change }: Head, stats: Stat | undefined): Promise<boolean> {
    if (record.timeMs + CACHED_MS_MAX < Date.now()) return false;
    // A cache may have any earlier size of a file that grows in place. An empty one has more likely been truncated.
    const isGrowing = change.inPlace && stats?.inode === change.inode && stats.sizeBytes > 0;
    if (isGrowing && stats.sizeBytes < (change.content?.sizeBytes ?? 0)) return true;
    const baseOf = (of: PathChange) => this.headAt(of.path, of.baseOperation).catch(ignoreDamage);
    let before = await baseOf(change);
    // A group commit makes several revisions, but writes only the last one (the leader's) to the live path. No cache
    // can show the others, so go back to the revision before the group.
    while (before !== undefined && before.record.leader === record.operation) before = await baseOf(before.change);
    const content = before?.change.content;
    if (!stats || !content) return !stats && !content;
    return isSameWrite(before?.change, stats);
  }

  /** Remembers how the file of `operation` looked right after it was published, or compared with that revision. */
  remember(path: FilePath, operation: OperationId, stats: Stat): void {
    this.see(path, operation, stats, true);
  }

  private see(path: FilePath, operation: OperationId, stats: Stat, matches: boolean, isPresumed = false): void {
    const { inode, ctimeNs, mtimeNs } = stats;
    this.seen.set(path, { operation, inode, ctimeNs, mtimeNs, matches, isPresumed });
  }

  /** Whether the last comparison of the path's bytes has shown that they are not those of its revision. */
  hasRefuted(path: FilePath): boolean {
    return this.seen.peek(path)?.matches === false;
  }

  /**
   * Whether the plain file with `stats` is unchanged since this replica found it to be what `head` left. See `isLive`
   * for `needsProof`.
   */
  hasSeen({ record, change: { path, content } }: Head, stats: Stat, needsProof = false): boolean {
    const seen = this.seen.get(path);
    if (needsProof && seen?.isPresumed) return false;
    const matches = seen !== undefined && isOf(seen, record.operation, stats) && seen.matches;
    return matches && stats.sizeBytes === content?.sizeBytes && sameStatFields(content, stats);
  }

  /**
   * Whether the entry `live` still matches `head`. `head` is undefined for a path without a history, and `stats` is
   * undefined for a missing entry. With `needsProof`, a matching inode, size and mtime are not enough: the ctime must
   * match a known one, or the bytes are compared.
   */
  async isLive(head: Head | undefined, live: Name, stats: Stat | undefined, needsProof = false): Promise<boolean> {
    const content = head?.change.content;
    // The service creates and removes parent directories implicitly, without recording revisions for them. So a
    // directory at a path whose head has no content does not count as an external change.
    if (!content && stats?.type === "directory") return true;
    if (!head || !content) return stats === undefined && (!head || leavesNothing(head.change));
    if (content.link)
      return (
        stats?.type === "symlink" &&
        sameLinkMetadata(content, stats.owner, await this.volume.extended(live)) &&
        sameTarget(await this.volume.readLink(live), content.link)
      );
    if (stats?.type !== "file" || stats.sizeBytes !== content.sizeBytes || !sameStatFields(content, stats))
      return false;
    if (this.hasSeen(head, stats, needsProof)) return true;
    // If the service may not read the file, report a mismatch instead of throwing, so that listings still work. A
    // writer then tries to back the file up as an external change and fails, so the file is not replaced.
    return (await unless(["EACCES"], this.hasContentOf(head, content, live, stats, needsProof))) ?? false;
  }

  private async hasContentOf(head: Head, content: Content, live: Name, stats: Stat, needsProof: boolean) {
    const { path, inode, mtimeNs } = head.change;
    const { operation } = head.record;
    const seen = this.seen.get(path);
    if (seen && isOf(seen, operation, stats) && !seen.matches) return false;
    // Compare the xattrs and the ACL, which a stat does not include. An unchanged ctime would prove them unchanged, but
    // the cache has no verified ctime for this file.
    if (!sameMetadata(content, metadataOf(stats, await this.volume.extended(live)))) return false;
    const isOther = seen?.operation === operation || !isSameWrite({ inode, mtimeNs }, stats);
    const isTouched = isOther || (await this.isTouched(head, stats));
    const compare = async (): Promise<boolean> => {
      const reading = untilFresh(() => this.digestAt(live, stats, head));
      const sha256 = await unless(["ENOENT"], reading).catch(ignoreNotPlain);
      if (!sha256) return false;
      const matches = sameBytes(sha256, content.sha256);
      this.see(path, operation, stats, matches);
      return matches;
    };
    if (isTouched) return await compare();
    // Without any sign of a change, a file whose mode forbids the comparison can still be replaced or deleted.
    if (isTouched === undefined && needsProof) return (await unless(["EACCES"], compare())) ?? true;
    this.see(path, operation, stats, true, isTouched === undefined);
    return true;
  }

  /**
   * The SHA-256 of the live file; undefined if it was replaced since `stats`. The mtime is compared, too, because the
   * new file may reuse the inode number.
   */
  private async digestAt(live: Name, stats: Stat, { change }: Head): Promise<Uint8Array | undefined> {
    await using open = await (change.inPlace ? this.volume.openFollowed(live) : this.volume.openRead(live));
    const now = await open.stat();
    if (now.inode !== stats.inode) return undefined;
    if (now.mtimeNs === stats.mtimeNs) return await digestOf(open, stats.sizeBytes);
    // The late publisher of an append in place changes the time of the head's inode, and none of its bytes.
    const mayBeLog = (change.inPlace ?? change.movedFrom ?? change.captured) !== undefined;
    if (!mayBeLog || now.inode !== change.inode || now.sizeBytes !== stats.sizeBytes) return undefined;
    const sha256 = await digestOf(open, stats.sizeBytes);
    return change.content && sameBytes(sha256, change.content.sha256) ? sha256 : undefined;
  }

  /**
   * Whether the ctime shows a change since the head. Programs can write to a file and preserve its size and mtime, but
   * not its ctime. Undefined if there is no evidence either way.
   */
  private async isTouched(
    { record: { operation, timeMs }, change: { path, captured } }: Head,
    { ctimeNs }: Stat,
  ): Promise<boolean | undefined> {
    if (captured) return captured.ctimeNs !== ctimeNs;
    const { packed } = this.journals;
    const isPacked = packed.mayHave(operation);
    // Do not compare a file server's ctime with a recent record's time. If the server's clock is ahead, every file that
    // another replica has written would look modified, and would have to be read.
    if (!isPacked && this.volume.kind === "network") return undefined;
    const entry = isPacked ? await packed.headOf(path).catch(ignoreDamage) : undefined;
    if (entry?.operation === operation && entry.ctimeNs !== 0n) return entry.ctimeNs !== ctimeNs;
    return Number(ctimeNs / 1_000_000n) > timeMs + PUBLISHED_MS || undefined;
  }
}

const headIn = (record: OperationRecord): Head => ({ record, change: record.changes[0] as PathChange });

/**
 * Prepares the head's record for the Redis index. It drops the content bytes, and names `before` as the previous
 * revision. If retention has removed revisions between the two, the index then still sees an unbroken chain.
 */
export const bridged = ({ record, change }: Head, before: Head | undefined): OperationRecord =>
  withoutBytes({ ...record, changes: [{ ...change, baseRevision: before?.change.revision ?? 0 }] });

const isOf = (seen: Seen, operation: OperationId, stats: Stat): boolean =>
  seen.operation === operation && isSameWrite(seen, stats) && seen.ctimeNs === stats.ctimeNs;

/** A baton or a record names an operation that no journal holds. */
export class MissingRecordError extends Error {
  constructor(
    readonly operation: OperationId,
    more = "",
  ) {
    super(`no journal holds the record of operation ${operation}${more}`);
    this.name = "MissingRecordError";
  }
}

/** Whether the error means that a record is damaged or missing, so that the revision it made is unknown. */
export const isDamage = (error: unknown): boolean =>
  error instanceof JournalCorruptError || error instanceof MissingRecordError || error instanceof HistoryDamagedError;

export function ignoreDamage(error: unknown): undefined {
  if (!isDamage(error)) throw error;
  return undefined;
}

/**
 * The time of an external change made after `head`, in milliseconds since 1970. It uses the file's ctime, since
 * programs can set any mtime. Returns 0 (unknown) if the ctime is clearly older than `head`. Such a file reached the
 * path by a rename of its directory, which does not update the file's ctime.
 */
export function outsideSinceMs(
  found: Pick<Stat, "ctimeNs">,
  head: { readonly record: { readonly timeMs: number } } | undefined,
): number {
  const changedMs = Number(found.ctimeNs / 1_000_000n);
  if (!head) return Math.max(1, changedMs);
  const sinceMs = timeAfter(changedMs, [head.record.timeMs]);
  return sinceMs > head.record.timeMs ? sinceMs : 0;
}

/** The etag of the revision that `operation` made, quoted as RFC 9110 requires. */
export const etagOf = (operation: OperationId): string => `"${operation}"`;
/** The etag of an EXTERNAL revision, which must differ from the etag of the operation that recorded it. */
const externalEtagOf = (operation: OperationId): string => `"x-${operation}"`;

type Write = Pick<Stat, "inode" | "sizeBytes" | "mtimeNs">;

const writeText = ({ inode, sizeBytes, mtimeNs }: Write): string =>
  `"x-${inode.toString(36)}-${sizeBytes.toString(36)}-${mtimeNs.toString(36)}`;

/**
 * The etag of a file that is no revision. `newest` is the head of its path.
 *
 * A program that keeps or sets the mtime can give another content the inode, size and mtime of an earlier one. So unless
 * the mtime is later than that of the head, the etag also names the head, which no earlier etag does.
 */
export function outsideEtagOf(stats: Write, newest?: Head | HeadEntry): string {
  const base = newest && ("change" in newest ? baseOfHead(newest) : baseOfEntry(newest));
  return base && stats.mtimeNs <= base.sinceNs ? `${writeText(stats)}.${base.operation}"` : `${writeText(stats)}"`;
}

const baseOf = (operation: OperationId, timeMs: number, mtimeNs: bigint | undefined) => ({
  operation,
  sinceNs: mtimeNs ?? BigInt(Math.floor(timeMs)) * 1_000_000n,
});
const baseOfHead = ({ record, change }: Head) =>
  change.isLost ? undefined : baseOf(record.operation, record.timeMs, change.content && change.mtimeNs);
const baseOfEntry = ({ operation, timeMs, type, mtimeNs }: HeadEntry) =>
  baseOf(operation, timeMs, type === "file" || type === "link" ? mtimeNs : undefined);

export const isOutsideEtag = (etag: string): boolean => etag.startsWith('"x-');
/** Reduces the etag of a file that is no revision to what a stat shows. */
export const withoutHead = (etag: string): string => etag.replace(/\..*"$/, '"');

/** The etag of the live file while it is this revision. A captured revision keeps the one that its file had. */
export const etagOfHead = ({ record, change: { captured, inode, content, mtimeNs } }: Head): string =>
  captured?.etag === ETAG_OF_STAT
    ? outsideEtagOf({ inode, sizeBytes: content?.sizeBytes ?? 0, mtimeNs })
    : (captured?.etag ?? etagOf(record.operation));

/** The same for an entry of the head tables. */
export const etagOfEntry = (entry: HeadEntry): string =>
  entry.etag === ETAG_OF_STAT ? outsideEtagOf(entry) : (entry.etag ?? etagOf(entry.operation));

/** The same for any revision with a content. */
export function etagOfRevision({ path, kind, operation, record, isCaptured }: RevisionInfo): string {
  const change = isCaptured ? changeOf(record, path) : undefined;
  if (change) return etagOfHead({ record, change });
  return kind === "EXTERNAL" ? externalEtagOf(operation) : etagOf(operation);
}

/** `Captured.etag` for a record or a head entry that stores `write`. */
export const storedEtagOf = (etag: string, write: Write): string =>
  BigInt.asIntN(64, write.mtimeNs) === write.mtimeNs && etag === outsideEtagOf(write) ? ETAG_OF_STAT : etag;
