import { LRUCache } from "lru-cache";
import { LimitExceededError } from "../../errors/index.js";
import { Cache } from "../../memory/cache.js";
import { sortedByInSlices } from "../../model/async/event-loop.js";
import { asHint } from "../../model/async/hint.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import type { FilePath } from "../../model/paths/path.js";
import { firstIndex } from "../../model/search.js";
import { sortKeyOf } from "../../volume/live-entries.js";
import type { LiveEntry, Stat, Volume } from "../../volume/volume.js";

/**
 * The minimum number of entries for a directory to be cached. A smaller directory is read again for each page of a
 * listing, because that read costs less than building the page's response.
 */
const LARGE_ENTRIES = 2_000;
/**
 * How old a directory's ctime must be, when the directory is read, for that ctime to validate the cached entries later.
 * Some file systems round the ctime to a second. If it is recent, a further change could get the same ctime, and the
 * stale entries would look valid.
 */
const QUIET_MS = 2_000;
/**
 * Replaces `QUIET_MS` if the ctime has a fractional part. Such a ctime comes from the kernel's clock, which ticks at
 * least every 10 ms.
 */
const QUIET_FINE_MS = 100;
/**
 * The capacity of `Directories.listings`, which remembers when each paginated listing began. If a listing is evicted,
 * its next page is treated as the start of a new listing. That costs at most one extra read of the directory.
 */
const LISTINGS_MAX = 10_000;
const SLICE_ENTRIES = 128;

interface Sorted {
  readonly entries: readonly LiveEntry[];
  /** The directory's stat when its entries were read; undefined if it cannot be trusted to validate the cache. */
  readonly stat: Stat | undefined;
  /** The sequence number of this read of the directory, from the counter `Directories.reads`. */
  readonly read: number;
}

/**
 * Reads live directories, sorted by the bytes of their escaped names. Large directories are cached, because otherwise
 * each page of a listing would read and sort the whole directory again.
 *
 * A listing may use the cached names in two cases:
 *
 * - The listing began before the names were read. A listing is allowed to omit entries created after its first page.
 * - The volume is local, the directory was read twice, and its ctime has not changed since the second read.
 */
export class Directories {
  private readonly large: Cache<string, Sorted>;
  /**
   * Maps a listing's id to the value of `reads` when this replica first saw it. The counter orders listings and
   * directory reads without relying on clocks.
   */
  private readonly listings = new LRUCache<string, number>(entriesAtMost(LISTINGS_MAX));
  private reads = 0;

  constructor(
    private readonly volume: Volume,
    /**
     * Limits both the entries of one directory and the total in the cache. A larger directory fails with
     * LIMIT_EXCEEDED.
     */
    private readonly entriesMax: number,
    private readonly nowMs = (): number => Date.now(),
  ) {
    this.large = new Cache("listings", { limit: entriesMax, unitsOf: ({ entries }) => entries.length });
  }

  /**
   * The entries from the name `from` on, in slices. `listing` is the same for all pages of one listing. Throws as
   * `Volume.listLive` does.
   */
  async read(directory: FilePath | "", from: Uint8Array, listing?: string): Promise<Iterable<LiveEntry[]>> {
    const since = (listing ? this.listings.get(listing) : undefined) ?? this.reads;
    if (listing) this.listings.set(listing, since);
    const entries = await this.sorted(directory, since);
    const first = firstIndex(entries.length, (at) => Buffer.compare(Buffer.from(entries[at]!.name), from) >= 0);
    return slicesOf(entries, first);
  }

  private async sorted(directory: FilePath | "", since: number): Promise<readonly LiveEntry[]> {
    const known = this.large.get(directory);
    if (known && known.read >= since) return known.entries;
    const read = this.reads++;
    const startMs = this.nowMs();
    // Ignore an error of this stat: `listLive` below reports any problem with the path.
    const stat = () => (this.volume.kind === "local" ? asHint(this.volume.peek(directory as FilePath)) : undefined);
    // Most directories are small, so only one that is known to be large gets this further round trip.
    const before = known && (await stat());
    if (known && isSame(known.stat, before)) return known.entries;
    const found = await this.volume.listLive(directory);
    if (found.length > this.entriesMax)
      throw new LimitExceededError({ field: "path", limit: `${this.entriesMax} entries in one directory` });
    const entries = await sortedByInSlices(found, sortKeyOf);
    if (entries.length < LARGE_ENTRIES) this.large.delete(directory);
    else {
      const isQuiet = before && quietFromMs(before) < startMs;
      this.large.set(directory, { entries, stat: isQuiet && isSame(before, await stat()) ? before : undefined, read });
    }
    return entries;
  }
}

/** The entries from the index `first` on. One `slice` would copy the rest of the directory for each page. */
export function* slicesOf(entries: readonly LiveEntry[], first: number): Generator<LiveEntry[]> {
  for (let at = first; at < entries.length; at += SLICE_ENTRIES) yield entries.slice(at, at + SLICE_ENTRIES);
}

const quietFromMs = ({ ctimeNs }: Stat): number =>
  Number(ctimeNs / 1_000_000n) + (ctimeNs % 1_000_000_000n === 0n ? QUIET_MS : QUIET_FINE_MS);

const isSame = (one: Stat | undefined, other: Stat | undefined): boolean =>
  one !== undefined && one.inode === other?.inode && one.device === other.device && one.ctimeNs === other.ctimeNs;
