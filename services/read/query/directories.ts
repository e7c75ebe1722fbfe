import { LRUCache } from "lru-cache";
import { LimitExceededError } from "../../errors/index.js";
import { Cache } from "../../memory/cache.js";
import { entriesAtMost } from "../../model/cache-limit.js";
import { sortedByInSlices } from "../../model/event-loop.js";
import type { FilePath } from "../../model/path.js";
import { firstIndex } from "../../model/search.js";
import type { LiveEntry, Stat, Volume } from "../../volume/volume.js";

/**
 * Only directories with this many entries are cached. Reading a smaller one again costs less than building one page.
 */
const LARGE_ENTRIES = 2_000;
/**
 * How old a directory's ctime must be to validate the cache. Some file systems round it to a second, which hides a
 * second change in that time.
 */
const QUIET_MS = 2_000;
/**
 * The same for a ctime with a fraction of a second. That comes from the kernel's clock, which ticks at least every 10
 * ms.
 */
const QUIET_FINE_MS = 100;
/** How many paged listings are tracked. An evicted one reads its directory once more. */
const LISTINGS_MAX = 10_000;

interface Sorted {
  readonly entries: readonly LiveEntry[];
  /** The directory as it was while its entries were read; undefined when that is not certain. */
  readonly stat: Stat | undefined;
  /** The value of `reads` with which this read of the directory began. */
  readonly read: number;
}

/**
 * Reads live directories, sorted by the bytes of their escaped names. A large one is cached, or each page would read
 * and sort all of it. The cached names serve every listing that began before they were read, since a listing may leave
 * out what is created after its first page. On a local volume they also serve later ones while the change time stays
 * the same.
 */
export class Directories {
  private readonly large: Cache<string, Sorted>;
  /** By the id of a listing: the value of `reads` when this replica first saw that id. No clock is compared. */
  private readonly listings = new LRUCache<string, number>(entriesAtMost(LISTINGS_MAX));
  private reads = 0;

  constructor(
    private readonly volume: Volume,
    /** The most entries of one directory, and of all that are cached. A larger one is refused with LIMIT_EXCEEDED. */
    private readonly entriesMax: number,
    private readonly nowMs = (): number => Date.now(),
  ) {
    this.large = new Cache("listings", { limit: entriesMax, unitsOf: ({ entries }) => entries.length });
  }

  /**
   * The entries from the name `from` on. `listing` is the same for all pages of one listing. Throws as
   * `Volume.listLive` does.
   */
  async read(directory: FilePath | "", from: Uint8Array, listing?: string): Promise<Iterable<LiveEntry>> {
    const since = (listing ? this.listings.get(listing) : undefined) ?? this.reads;
    if (listing) this.listings.set(listing, since);
    const entries = await this.sorted(directory, since);
    const first = firstIndex(entries.length, (at) => Buffer.compare(Buffer.from(entries[at]!.name), from) >= 0);
    return startingAt(entries, first);
  }

  private async sorted(directory: FilePath | "", since: number): Promise<readonly LiveEntry[]> {
    const known = this.large.get(directory);
    if (known && known.read >= since) return known.entries;
    const read = this.reads++;
    const startMs = this.nowMs();
    const probe = () => this.volume.peek(directory as FilePath);
    // `listLive` reports what is wrong with the path.
    const before = this.volume.kind === "local" ? await probe().catch(() => undefined) : undefined;
    if (known && isSame(known.stat, before)) return known.entries;
    const found = await this.volume.listLive(directory);
    if (found.length > this.entriesMax)
      throw new LimitExceededError({ field: "path", limit: `${this.entriesMax} entries in one directory` });
    const entries = await sortedByInSlices(found, keyOf);
    if (entries.length < LARGE_ENTRIES) this.large.delete(directory);
    else {
      const isQuiet = before && quietFromMs(before) < startMs;
      const stat = isQuiet && isSame(before, await probe()) ? before : undefined;
      this.large.set(directory, { entries, stat, read });
    }
    return entries;
  }
}

/** No slice: that would copy the rest of the directory for each page. */
function* startingAt(entries: readonly LiveEntry[], first: number): Generator<LiveEntry> {
  for (let at = first; at < entries.length; at++) yield entries[at] as LiveEntry;
}

const quietFromMs = ({ ctimeNs }: Stat): number =>
  Number(ctimeNs / 1_000_000n) + (ctimeNs % 1_000_000_000n === 0n ? QUIET_MS : QUIET_FINE_MS);

const isSame = (one: Stat | undefined, other: Stat | undefined): boolean =>
  one !== undefined && one.inode === other?.inode && one.device === other.device && one.ctimeNs === other.ctimeNs;

/**
 * A sort key in UTF-8 byte order, as page tokens are compared. JavaScript sorts by UTF-16, which differs beyond U+FFFF,
 * so the key has one character for each byte.
 */
const keyOf = (entry: LiveEntry): string =>
  /^[ -~]*$/.test(entry.name) ? entry.name : Buffer.from(entry.name).toString("latin1");
