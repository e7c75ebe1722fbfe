/**
 * What bounds the memory of a replica. The setting `memoryBytesMax` bounds its resident size, and is divided so:
 *
 *     | the process | calls and background work -->      <-- caches | garbage |
 *
 * Work draws its bytes from the budget (budget.ts). Caches get half of what work leaves (cache.ts), and garbage gets
 * the rest. The figures below are estimates, so the governor also measures the process, and corrects them
 * (governor.ts).
 */

const KIB = 1024;
const MIB = 1024 * KIB;
const MINUTE_MS = 60_000;

/** The fixed overhead of the process, independent of its load. */
export const PROCESS = [
  { what: "Node's code and libraries", bytes: 70 * MIB },
  { what: "the service's code, its small tables of fixed size, and V8's young generation", bytes: 70 * MIB },
  { what: "the threads for the volume, for packs, scans and staging; idle ones end", bytes: 60 * MIB },
] as const;

interface Consumer {
  readonly what: string;
  /** The unit in which this consumer is measured. `unitBytes` is the estimated memory per unit. */
  readonly unit: string;
  readonly unitBytes: number;
}

export interface CacheKind extends Consumer {
  /** The capacity of the cache in units, or the name of the setting that gives the capacity. */
  readonly limit: number | string;
  /**
   * Entries unused for this long are evicted. Most entries describe a pack or revision, and are never used again once
   * that is replaced.
   */
  readonly idleMs: number;
}

const inBytes = { unit: "byte", unitBytes: 1, idleMs: 5 * MINUTE_MS };
const per = (unit: string, unitBytes: number, idleMs = 5 * MINUTE_MS) => ({ unit, unitBytes, idleMs });

/** Under memory pressure, all caches shrink by the same fraction. */
export const CACHES = {
  records: { what: "decoded journal records", ...inBytes, limit: "recordsCachedBytesMax" },
  // A scan of a tree needs each record only briefly. This cache is small so that the records are evicted while still in
  // V8's young generation, where they are cheap to collect.
  passingRecords: { what: "the records that a pass over a tree has read last", ...inBytes, limit: 6 * MIB },
  scannedRecords: { what: "the journals, while the index is rebuilt", ...per("change", 600), limit: 200_000 },
  // These entries have no idle timeout, because a miss is expensive: the whole live file may have to be read.
  seenFiles: { what: "attributes of live files", ...per("path", 300, Infinity), limit: "headsCachedMax" },
  batons: { what: "where batons were seen last", ...per("path", 300, Infinity), limit: "headsCachedMax" },
  logDigests: { what: "unfinished digests of logs", ...per("path", 700, Infinity), limit: 10_000 },
  chains: { what: "chains of revisions that borrow, in journals", ...per("run", 512), limit: 40_000 },
  layouts: { what: "revisions that lend, in packs", ...per("run", 80), limit: 200_000 },
  gaps: { what: "ranges of removed revisions", ...per("range", 80), limit: 100_000 },
  packDirectories: { what: "directories of packs", ...inBytes, limit: 64 * MIB },
  // Contents and tables have a cache each, so that one large download does not push out all tables.
  packContents: { what: "blocks of contents", ...inBytes, limit: 16 * MIB },
  packTables: { what: "blocks of records", ...inBytes, limit: 16 * MIB },
  headSections: { what: "sections of head tables", ...inBytes, limit: 12 * MIB },
  headLeaves: { what: "leaves of head tables", ...inBytes, limit: 2 * MIB },
  catalogTables: { what: "tables of snapshots and captured trees", ...inBytes, limit: 16 * MIB },
  receiptTimes: { what: "times of receipts, for the log", ...per("block", 200, 60 * MINUTE_MS), limit: 100_000 },
  provenChanges: { what: "changes that watches have checked", ...per("change", 250), limit: 100_000 },
  // Holds a sorted listing between the requests for its pages.
  listings: { what: "sorted names of large directories", ...per("entry", 100, 30_000), limit: "listEntriesMax" },
  listedFiles: { what: "revisions of listed files", ...per("path", 1_200), limit: 10_000 },
  captureOwners: { what: "who may see each capture job", ...per("job", 400, 60 * MINUTE_MS), limit: 50_000 },
  reportPages: { what: "sums of the pages of reports", ...inBytes, limit: 16 * MIB },
} as const satisfies Record<string, CacheKind>;

export interface WorkKind extends Consumer {
  readonly atLimit: string;
  /** The part of the memory for calls that this kind leaves free, so that calls which last long shut out no write. */
  readonly sparedPart?: number;
}

/** The size from which the data of a write count by themselves. */
export const WRITE_BYTES_MIN = 32 * KIB;

const refused = { atLimit: "is refused" } as const;
const waits = { atLimit: "waits, and is refused when none has ended for 30 s" } as const;

/**
 * The kinds of call and job that reserve memory. Their total is limited, and is divided among identities so that none
 * can starve the others (admission/call-memory.ts).
 */
export const CALLS = {
  // The first 256 calls of each kind are not counted (admission/crowd.ts).
  bursts: {
    what: "a short call in a burst",
    unit: "byte of a small request, and of 16 KiB more",
    unitBytes: 1,
    ...refused,
  },
  waiters: {
    what: "one of many watches or waits for locks",
    unit: "call",
    unitBytes: 24 * KIB,
    sparedPart: 1 / 8,
    ...refused,
  },
  writes: { what: "a write, append, patch or transaction from 32 KiB on", unit: "byte", unitBytes: 1, ...refused },
  states: { what: "a ReadFiles call", unit: "byte of its answer", unitBytes: 1, ...waits },
  uploads: {
    what: "an upload, with its read-ahead",
    unit: "byte of `receiveWindowBytes`",
    unitBytes: 1.75,
    sparedPart: 1 / 16,
    ...waits,
  },
  downloads: {
    what: "a download of more than 64 KiB",
    unit: "call",
    // A paused one holds a chunk, its frame, and the chunk that was read ahead.
    unitBytes: 768 * KIB,
    sparedPart: 1 / 8,
    ...waits,
  },
  diffs: { what: "a large diff", unit: "byte of its sides, and of 4 MiB more", unitBytes: 3, ...refused },
  treePaths: { what: "a large transaction", unit: "path", unitBytes: 720, ...refused },
  plans: { what: "the plan of a restore, undo or import", unit: "byte that has not spilled", unitBytes: 1, ...refused },
  imports: { what: "an archive that is being received", unit: "byte that has not spilled", unitBytes: 1, ...refused },
  exports: { what: "an export, also for `get -r`", unit: "byte that has not spilled", unitBytes: 1, ...refused },
  usage: { what: "the answer of `du`", unit: "row", unitBytes: 450, ...refused },
  purges: { what: "a purge", unit: "byte that has not spilled", unitBytes: 1, ...refused },
} as const satisfies Record<string, WorkKind>;

/** Background work is never refused and never waits for memory, because calls may be waiting for it. */
export const BACKGROUND = {
  compaction: { what: "compaction", unit: "step", unitBytes: 80 * MIB, atLimit: "takes a quarter of a step" },
  rewrite: { what: "a merge or rewrite of packs", unit: "path", unitBytes: KIB, atLimit: "goes on" },
  capture: { what: "a capture, also for a snapshot", unit: "capture", unitBytes: 56 * MIB, atLimit: "goes on" },
  judgement: {
    what: "a capture's search for losses",
    unit: "file, change and loss",
    unitBytes: 32,
    atLimit: "goes on",
  },
  dedupIndex: {
    what: "a capture's search for renamed and copied files",
    unit: "file of the volume",
    unitBytes: 64,
    atLimit: "goes on",
  },
} as const satisfies Record<string, WorkKind>;

export const WORK = { ...CALLS, ...BACKGROUND };
