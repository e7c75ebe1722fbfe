import { ulid } from "ulid";
import { allOf, eachOf } from "../../model/async/each.js";
import { coalesced } from "../../model/async/serial.js";
import type { LeaseId } from "../../model/operation.js";
import { renameOnce } from "../../volume/network/repeats.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { type Name, succeeded, unless, type Volume } from "../../volume/volume.js";
import { formatEntry, type LockServer, tuplesOf } from "../leases/server.js";
import { listServer } from "../leases/view.js";
import { fromText, isLeaseId, isLockId, type LockRecord, toText } from "./record.js";

const DIRECTORY = "locks";
const DRAFT = "draft.";
const BROKEN = ".broken";
const UNRELEASED = ".unreleased";
/** How long a lost lock stops its jobs. A job checks before each change, so only one without a runner can miss that. */
const UNRELEASED_MS_MAX = 30 * 24 * 3_600_000;
const TERM = /^(.+\.[0-9]+)\.([0-9]+)$/;
/** The age at which a draft (a temporary file not yet renamed into place) counts as left behind by a dead replica. */
const DRAFT_MS_MAX = 3_600_000;
/** Most files of locks are smaller, and a local volume reads them by one call. */
const PIECE_BYTES = 8 * 1024;
const READS_PARALLEL = 16;
/**
 * The mtime of a lock's file during its short first term. A renewal by any version replaces it, and changes no name in
 * the directory that all locks share. If the volume loses this time, the longer term counts.
 */
const UNRENEWED_NS = 1_000_000_000n;

interface Draft {
  readonly text: string;
  readonly hasFirstTerm?: boolean;
}

const markersAmong = (leaves: readonly string[]) => Map.groupBy(leaves, (leaf) => TERM.exec(leaf)?.[1]);

/** The file of a lock, and when the lock was acquired or last renewed, by the volume's clock. */
export interface Kept {
  readonly record: LockRecord;
  readonly touchedMs: number;
  /** The time to live, counted from `touchedMs`. */
  readonly ttlMs: number;
  /**
   * The time to live after a renewal. One with another value than the record's notes it in a marker file,
   * `<id>.<ttl>`. If a crash left several markers, the longest value is used.
   */
  readonly renewedTtlMs: number;
}

/**
 * The files of client locks, one each below `.safefile/locks/`. A file shows that its lock was neither released, broken
 * nor superseded, whatever Redis remembers. Only the lock servers know whether the lock has expired.
 */
export class LockRecords {
  /** A cache of parsed lock files. The content of a lock file never changes, so each is read only once. */
  private readonly read = new Map<LeaseId, LockRecord>();
  private made = false;
  /** The time-to-live markers in the last listing, by the id of their lock. */
  private seenMarkers = new Map<string | undefined, string[]>();

  constructor(readonly volume: Volume) {}

  private name(leaf: string): Name {
    return this.volume.control(`${DIRECTORY}/${leaf}`);
  }

  /** All names in the directory of the locks, by a listing that begins after the call. */
  private readonly leaves: () => Promise<readonly string[]> = coalesced(async () => {
    const leaves = (await this.volume.list(this.volume.control(DIRECTORY))) ?? [];
    this.seenMarkers = markersAmong(leaves);
    return leaves;
  });

  /** All locks that have a file. Concurrent calls share a listing, since thousands of lock calls may each need one. */
  readonly all: () => Promise<readonly LockRecord[]> = coalesced(() => this.readAll());

  /** Flushes the directory, by a call that begins after this one. Concurrent grants and releases share it. */
  private readonly syncNames = coalesced(() => this.volume.syncDirectory(this.volume.control(DIRECTORY)));

  /** The names of the time-to-live markers, by the id of their lock. */
  private readonly markers = coalesced(async () => markersAmong(await this.leaves()));

  private async readAll(): Promise<LockRecord[]> {
    const ids = (await this.leaves()).filter(isLockId);
    const listed = new Set<LeaseId>(ids);
    for (const id of this.read.keys()) if (!listed.has(id)) this.read.delete(id);
    const unread = ids.filter((id) => !this.read.has(id));
    await eachOf(unread, READS_PARALLEL, (id) => this.recordOf(id));
    return ids.flatMap((id) => this.read.get(id) ?? []);
  }

  /**
   * Reads a lock's file; undefined if there is none. A cached record is returned even if another replica has removed
   * the file since.
   */
  async recordOf(id: string): Promise<LockRecord | undefined> {
    if (!isLockId(id)) return undefined;
    const known = this.read.get(id);
    if (known) return known;
    const text = await this.textOf(id);
    const record = text === undefined ? undefined : fromText(id, text);
    if (record) this.read.set(id, record);
    return record;
  }

  private async textOf(leaf: string): Promise<string | undefined> {
    if (this.volume.kind === "local") {
      const piece = await unless(["ENOENT"], this.volume.readPiece(this.name(leaf), PIECE_BYTES, 0));
      if (!piece || piece.length < PIECE_BYTES) return piece && Buffer.from(piece).toString();
    }
    return (await readWhole(this.volume, this.name(leaf)))?.toString();
  }

  /** Whether the lock has its file at this moment. */
  async isThere(id: LeaseId): Promise<boolean> {
    return isLockId(id) && (await this.volume.stat(this.name(id))) !== undefined;
  }

  /** As `isThere`, and also right where a host's cache still shows a file that another host has removed. */
  async isInForce(id: LeaseId): Promise<boolean> {
    return isLockId(id) && (await this.has(id));
  }

  private async has(leaf: string): Promise<boolean> {
    if (!this.volume.keepsOldNames) return (await this.volume.stat(this.name(leaf))) !== undefined;
    return (await this.leaves()).includes(leaf);
  }

  /** Gives a lock a mark that only its release removes. By that a change tells a released lock from a lost one. */
  async markUnreleased(id: LeaseId): Promise<void> {
    const leaf = `${id}${UNRELEASED}`;
    // The age of the mark counts from the start of the newest job.
    if (await succeeded(this.volume.touch(this.name(leaf)), ["ENOENT"])) return;
    await this.create(leaf, Promise.resolve({ text: "" }));
  }

  /** Gives that mark to a lock that is being granted. `add` makes it durable. */
  async markNew(id: LeaseId): Promise<void> {
    await this.makeDirectory();
    await succeeded(this.volume.createWith(this.name(`${id}${UNRELEASED}`), "", false), ["EEXIST"]);
  }

  async isUnreleased(id: LeaseId): Promise<boolean> {
    return isLockId(id) && (await this.has(`${id}${UNRELEASED}`));
  }

  /** Removes that mark. `remove` makes this durable. */
  async markReleased(id: LeaseId): Promise<void> {
    await succeeded(this.volume.unlink(this.name(`${id}${UNRELEASED}`)), ["ENOENT"]);
  }

  /**
   * Writes the file of a lock, durably. Its draft is created while `coming` is pending, and flushed while `fenced`
   * is. It gets its name after both.
   */
  async add(id: LeaseId, coming: Promise<LockRecord>, fenced: Promise<unknown>): Promise<LockRecord> {
    const draft = coming.then((record) => ({ text: toText(record), hasFirstTerm: record.firstTtlMs !== undefined }));
    // Listings show the file during the flush of its name, and would read it back.
    await this.create(id, draft, fenced, async () => this.read.set(id, await coming));
    return await coming;
  }

  private async create(
    leaf: string,
    coming: Promise<Draft>,
    ready?: Promise<unknown>,
    onNamed?: () => Promise<unknown>,
  ): Promise<void> {
    // The name need not be secret, and the library's own generator makes a native call for each character.
    const draft = this.name(`${DRAFT}${ulid(Date.now(), Math.random)}`);
    try {
      await allOf([coming, ready, this.writeDraft(draft, coming)]);
    } catch (error) {
      await this.volume.unlink(draft).catch(() => undefined);
      throw error;
    }
    await renameOnce(this.volume, draft, this.name(leaf));
    await onNamed?.();
    await this.syncNames();
  }

  private async makeDirectory(): Promise<void> {
    if (this.made) return;
    await succeeded(this.volume.makeDirectory(this.volume.control(DIRECTORY)), ["EEXIST"]);
    await this.volume.syncDirectory(this.volume.control("."));
    this.made = true;
  }

  private async writeDraft(draft: Name, coming: Promise<Draft>): Promise<void> {
    if (!this.made) await this.makeDirectory();
    await using file = await this.volume.create(draft);
    const { text, hasFirstTerm } = await coming;
    await file.write(Buffer.from(text), 0);
    await allOf([file.sync(), ...(hasFirstTerm ? [succeeded(file.setTime(UNRENEWED_NS), ["EPERM"])] : [])]);
  }

  /** Stores the result of a BreakLock call, so that a retry gets the same answer. */
  async mark(id: LeaseId, text: string): Promise<void> {
    if (isLeaseId(id)) await this.create(`${id}${BROKEN}`, Promise.resolve({ text }));
  }

  /** Reads what `mark` has kept. */
  async marked(id: LeaseId): Promise<string | undefined> {
    return isLeaseId(id) ? await this.textOf(`${id}${BROKEN}`) : undefined;
  }

  /**
   * Durably removes the files of the locks `ids`, so that no operation can act under these locks any more. Returns the
   * ids whose file existed.
   */
  async remove(ids: readonly LeaseId[]): Promise<LeaseId[]> {
    const removed: LeaseId[] = [];
    for (const id of ids) {
      if (await succeeded(this.volume.unlink(this.name(id)), ["ENOENT"])) removed.push(id);
      this.read.delete(id);
    }
    if (removed.length === 0) return removed;
    await this.syncNames();
    // `removeRest` finds a marker that another replica has made since the last listing.
    for (const leaf of removed.flatMap((id) => this.seenMarkers.get(id) ?? []))
      await succeeded(this.volume.unlink(this.name(leaf)), ["ENOENT"]);
    return removed;
  }

  /** The lock's file and last renewal; undefined when the file is gone. */
  async kept(id: LeaseId): Promise<Kept | undefined> {
    const record = await this.recordOf(id);
    const stats = record && (await this.volume.stat(this.name(id)));
    if (!record || !stats) return undefined;
    // Only a renewal makes a marker, so the first one needs no listing. A network volume may show an old time.
    const isUnrenewed = stats.mtimeNs === UNRENEWED_NS;
    const markers = isUnrenewed && this.volume.kind === "local" ? [] : ((await this.markers()).get(id) ?? []);
    const terms = markers.map((leaf) => Number(TERM.exec(leaf)?.[2]));
    const renewedTtlMs = terms.length > 0 ? Math.max(...terms) : record.ttlMs;
    return {
      record,
      touchedMs: Number(stats.ctimeNs / 1_000_000n),
      ttlMs: isUnrenewed ? (record.firstTtlMs ?? renewedTtlMs) : renewedTtlMs,
      renewedTtlMs,
    };
  }

  /** Notes a renewal: the lock lasts for `ttlMs` from here on. Returns false when its file is gone. */
  async touch({ record: { entry }, renewedTtlMs }: Kept, ttlMs: number): Promise<boolean> {
    if (!(await succeeded(this.volume.touch(this.name(entry.id)), ["ENOENT"]))) return false;
    if (ttlMs === renewedTtlMs) return true;
    const term = `${entry.id}.${ttlMs}`;
    await succeeded(this.volume.createWith(this.name(term), "", false), ["EEXIST"]);
    for (const leaf of (await this.markers()).get(entry.id) ?? [])
      if (leaf !== term) await succeeded(this.volume.unlink(this.name(leaf)), ["ENOENT"]);
    return true;
  }

  /**
   * Reinstalls the client locks from their files on a Redis lock server that may have lost its data. Each lock gets the
   * rest of its time to live. `marginMs` is added, because this host's clock may differ from the volume's.
   */
  async restore(server: LockServer, marginMs: number): Promise<void> {
    // After a failover the server may have missed a release, so remove its client locks that have no file. But a new
    // lock is first granted for `leaseMs`, and gets its file only afterwards. So leave entries with at most `leaseMs`
    // left. A stale entry among them is harmless: it expires during the `leaseMs` for which the server grants nothing
    // after a failover.
    for (const { entry, state, remainingMs } of await listServer(server)) {
      const isLong = state === "holding" && entry.owner.isClientLock && remainingMs > server.limits.leaseMs;
      if (isLong && !(await this.isThere(entry.id)))
        await server.ask("release", entry.id, "ends", JSON.stringify(tuplesOf(entry.targets)));
    }
    for (const { entry } of await this.all()) {
      const kept = await this.kept(entry.id);
      const leftMs = kept ? kept.touchedMs + kept.ttlMs + marginMs - Date.now() : 0;
      if (!kept || leftMs <= 0) continue;
      await server.ask("install", entry.id, formatEntry(entry), Math.ceil(Math.min(kept.ttlMs, leftMs)));
      // Undo the `install` if the lock has ended meanwhile. Ending a lock removes its file first, and its Redis entry
      // second. So either the entry is removed after this `install`, or this check finds the file gone.
      if (!(await this.isThere(entry.id))) await server.ask("release", entry.id, "ends", "[]");
    }
  }

  /**
   * Removes the time-to-live markers of ended locks, old marks of lost locks, expired results of BreakLock, and
   * temporary files of dead replicas.
   */
  async removeRest(brokenKeepMs: number, nowMs: number): Promise<void> {
    const leaves = await this.leaves();
    const ids = new Set(leaves.filter(isLockId));
    for (const leaf of leaves) {
      const [, of = ""] = TERM.exec(leaf) ?? [];
      const isOfLost = leaf.endsWith(UNRELEASED) && !ids.has(leaf.slice(0, -UNRELEASED.length) as LeaseId);
      const resultKeepMs = leaf.endsWith(BROKEN) ? brokenKeepMs : isOfLost ? UNRELEASED_MS_MAX : undefined;
      const keepMs = leaf.startsWith(DRAFT) ? DRAFT_MS_MAX : resultKeepMs;
      const stats = keepMs === undefined ? undefined : await this.volume.stat(this.name(leaf));
      const isOld = stats !== undefined && nowMs - Number(stats.ctimeNs / 1_000_000n) > (keepMs ?? 0);
      if ((isLockId(of) && !ids.has(of)) || isOld) await succeeded(this.volume.unlink(this.name(leaf)), ["ENOENT"]);
    }
  }
}
