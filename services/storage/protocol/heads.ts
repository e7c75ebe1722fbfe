import { Cache } from "../../memory/cache.js";
import { type Content, sameBytes } from "../../model/content.js";
import { metadataOf, sameMetadata, sameStatFields } from "../../model/file-metadata.js";
import { sameLinkMetadata, sameTarget } from "../../model/link.js";
import { NO_OPERATION, type OperationId, UNKNOWN_OPERATION } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import { changeOf, leavesNothing, type OperationRecord, type PathChange, withoutBytes } from "../../model/record.js";
import { untilFresh } from "../../volume/stale-names.js";
import { ignoreNotPlain, type Name, type Stat, unless, type Volume } from "../../volume/volume.js";
import type { ChangeKey, Journals } from "../journal/journals.js";
import { type Gap, gapAt, HistoryDamagedError, type Packed, type RevisionPeriod } from "../journal/packed.js";
import { JournalCorruptError } from "../journal/reader.js";
import { digestOf } from "../objects/store.js";
import type { Batons } from "./batons.js";
import { timeAfter } from "./clock.js";
import { type IndexedHead, LostChanges } from "./lost-changes.js";

/** The longest that a client of a network file system shows an old name by default: 60 s with NFS. */
const CACHED_MS_MAX = 60_000;

/**
 * The publishing rename usually sets a file's ctime within this time of the commit. A file with a later ctime is read
 * and compared.
 */
const PUBLISHED_MS = 1_000;

/** The newest committed change of a path. */
export interface Head {
  readonly record: OperationRecord;
  readonly change: PathChange;
}

/** A comparison of a live file with what `operation` published there: how the file looked then, and the result. */
interface Seen {
  readonly operation: OperationId;
  /** The change time alone does not identify a file: a rename gives the same one to the file that it replaces. */
  readonly inode: bigint;
  readonly ctimeNs: bigint;
  /** Tells files apart where the file system reuses inode numbers at once and its clock is coarse. */
  readonly mtimeNs: bigint;
  /** Whether they are the same. A mismatch is remembered as well, because it takes as long to find. */
  readonly matches: boolean;
  /** The match rests only on inode, size and times, which another program can preserve while writing to the file. */
  readonly isPresumed: boolean;
}

/**
 * Tells whether a live file still is what an operation published. The record holds inode, size and modification time,
 * and this class remembers change times that this replica saw. Where these do not prove it, the bytes are compared.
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
   * As `headAt`, for the last committed operation in the path's baton. Returns a placeholder if the record is lost.
   * Writers set `isBinding`, because they number their revision after the placeholder's.
   */
  async lastOf(path: FilePath, operation: OperationId, isBinding = false): Promise<Head | undefined> {
    try {
      return await this.headAt(path, operation);
    } catch (error) {
      if (!isDamage(error)) throw error;
      const record = await this.lost.last(path, operation, isBinding);
      // Since the caller read the baton, the path may have changed and retention may have removed what was its head
      // (H6).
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
   * The change before `change`. If retention has removed its record, it is the newest one before that gap. If the
   * record is lost, it is a placeholder.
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
    // The numbers differ if the base record was lost when its successor was numbered, and has been restored since.
    if (base?.change.revision === baseRevision) return base;
    let revision = baseRevision;
    // Retention may widen the gap between `gapsOf` and `packedAt`, hence the loop.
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

  get packed(): Pick<Packed, "revisionAt" | "headOf"> {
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
    const baseOf = (of: PathChange) => this.headAt(of.path, of.baseOperation).catch(ignoreDamage);
    let before = await baseOf(change);
    // Skip the followers of a group commit: only the leader's revision was ever a live file.
    while (before !== undefined && before.record.leader === record.operation) before = await baseOf(before.change);
    const content = before?.change.content;
    if (!stats || !content) return !stats && !content;
    return before?.change.inode === stats.inode && before.change.mtimeNs === stats.mtimeNs;
  }

  /** Remembers how the file of `operation` looked right after it was published. */
  remember(path: FilePath, operation: OperationId, stats: Stat): void {
    this.see(path, operation, stats, true);
  }

  private see(path: FilePath, operation: OperationId, stats: Stat, matches: boolean, isPresumed = false): void {
    const { inode, ctimeNs, mtimeNs } = stats;
    this.seen.set(path, { operation, inode, ctimeNs, mtimeNs, matches, isPresumed });
  }

  /** Whether the plain file with `stats` is unchanged since this replica found it to be what `head` left. */
  hasSeen({ record, change: { path, content } }: Head, stats: Stat): boolean {
    const seen = this.seen.get(path);
    const matches = seen !== undefined && isOf(seen, record.operation, stats) && seen.matches;
    return matches && stats.sizeBytes === content?.sizeBytes && sameStatFields(content, stats);
  }

  /**
   * Whether `live` still holds what `head` left there. `head` is undefined for a path without a history, and `stats`
   * where nothing is. With `needsProof` the bytes are compared unless a known change time proves it.
   */
  async isLive(head: Head | undefined, live: Name, stats: Stat | undefined, needsProof = false): Promise<boolean> {
    const content = head?.change.content;
    // Parents are made and removed along with files, without a revision, so a directory here is no external change.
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
    if (this.hasSeen(head, stats) && !(needsProof && this.seen.get(head.change.path)?.isPresumed)) return true;
    // An unreadable file cannot be shown to be the head. Returning false keeps it from being replaced, and does not
    // fail listings.
    return (await unless(["EACCES"], this.hasContentOf(head, content, live, stats, needsProof))) ?? false;
  }

  private async hasContentOf(head: Head, content: Content, live: Name, stats: Stat, needsProof: boolean) {
    const { path, inode, mtimeNs } = head.change;
    const { operation } = head.record;
    const seen = this.seen.get(path);
    if (seen && isOf(seen, operation, stats) && !seen.matches) return false;
    // Changed extended attributes and ACLs show in the change time only, which no record holds.
    if (!sameMetadata(content, metadataOf(stats, await this.volume.extended(live)))) return false;
    const isOther = seen?.operation === operation || inode !== stats.inode || mtimeNs !== stats.mtimeNs;
    const isTouched = isOther || (await this.isTouched(head, stats));
    if (isTouched ?? needsProof) {
      const sha256 = await unless(
        ["ENOENT"],
        untilFresh(() => this.digestAt(live, stats)),
      ).catch(ignoreNotPlain);
      if (!sha256) return false;
      const matches = sameBytes(sha256, content.sha256);
      this.see(path, operation, stats, matches);
      return matches;
    }
    this.see(path, operation, stats, true, isTouched === undefined);
    return true;
  }

  /** Undefined when another program has replaced the file since `stats`. The new one may have the same inode number. */
  private async digestAt(live: Name, stats: Stat): Promise<Uint8Array | undefined> {
    await using open = await this.volume.openRead(live);
    const now = await open.stat();
    if (now.inode !== stats.inode || now.mtimeNs !== stats.mtimeNs) return undefined;
    return await digestOf(open, stats.sizeBytes);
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
    // The clock of a file server may run ahead, and each write after another replica's would then read the file.
    if (!isPacked && this.volume.kind === "network") return undefined;
    const entry = isPacked ? await packed.headOf(path).catch(ignoreDamage) : undefined;
    if (entry?.operation === operation && entry.ctimeNs !== 0n) return entry.ctimeNs !== ctimeNs;
    return Number(ctimeNs / 1_000_000n) > timeMs + PUBLISHED_MS || undefined;
  }
}

const headIn = (record: OperationRecord): Head => ({ record, change: record.changes[0] as PathChange });

/**
 * The head's record for the index, with `before` as its base revision, so that the index skips revisions that retention
 * has removed.
 */
export const bridged = ({ record, change }: Head, before: Head | undefined): OperationRecord =>
  withoutBytes({ ...record, changes: [{ ...change, baseRevision: before?.change.revision ?? 0 }] });

const isOf = (seen: Seen, operation: OperationId, { inode, ctimeNs, mtimeNs }: Stat): boolean =>
  seen.operation === operation && seen.inode === inode && seen.ctimeNs === ctimeNs && seen.mtimeNs === mtimeNs;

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
 * Since when a path has held an external change over `head`, in milliseconds since 1970. That is the file's change
 * time, since programs can set any modification time. 0 means unknown: a file that last changed before `head` came
 * there with its directory.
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

/** Etags, quoted (RFC 9110): of a revision, and of what another program put at a path. */
export const etagOf = (operation: OperationId): string => `"${operation}"`;
/** The etag of an EXTERNAL revision, which must differ from the etag of the operation that recorded it. */
export const externalEtagOf = (operation: OperationId): string => `"x-${operation}"`;
export const outsideEtagOf = (stats: Stat): string =>
  `"x-${stats.inode.toString(36)}-${stats.sizeBytes.toString(36)}-${stats.mtimeNs.toString(36)}"`;
export const isOutsideEtag = (etag: string): boolean => etag.startsWith('"x-');
