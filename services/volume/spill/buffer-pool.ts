/**
 * The memory accounting of a `Spill`: a group of lists and maps that share a memory limit, and overflow into compressed
 * pages.
 */
import { yieldIfDue } from "../../model/async/event-loop.js";
import { SPILL_LIMITS } from "./limits.js";
import type { PageFile } from "./page-file.js";

/** The low-water mark: eviction continues down to this fraction of the limit, so that it runs rarely. */
const KEPT_SHARE = 3 / 4;
/** `onHeld` is called when the memory in use has changed by at least this much. */
const REPORTED_BYTES = 64 * 1024;

/** A unit of eviction: decoded values in memory, which can be written out as compressed pages. */
export interface Resident {
  heldBytes: number;
  usedAt: number;
  /**
   * Writes the values out. It runs within `BufferPool.exclusive`, and must call `BufferPool.release` before it awaits.
   */
  evict(): Promise<void>;
}

/** Counts what the collections of one `Spill` hold, and evicts the least recently used at the limit. */
export class BufferPool {
  private last: Promise<unknown> = Promise.resolve();
  private readonly residents = new Set<Resident>();
  private residentBytes = 0;
  private reportedBytes = 0;
  private clock = 0;

  constructor(
    readonly pages: PageFile,
    private readonly onHeld: (bytes: number) => void,
  ) {}

  /**
   * Serializes all evictions and loads, so that no reader sees values in transit between memory and pages. A failure
   * may have lost values, so it is sticky: all later calls fail, too.
   */
  exclusive<Result>(move: () => Promise<Result>): Promise<Result> {
    const done = this.last.then(move);
    this.last = done.then(() => undefined);
    this.last.catch(() => undefined);
    return done;
  }

  get idle(): Promise<unknown> {
    return this.last.catch(() => undefined);
  }

  use(resident: Resident, moreBytes = 0): void {
    if (resident.heldBytes === 0) this.residents.add(resident);
    resident.usedAt = ++this.clock;
    resident.heldBytes += moreBytes;
    this.residentBytes += moreBytes;
  }

  release(resident: Resident): void {
    this.residents.delete(resident);
    this.residentBytes -= resident.heldBytes;
    resident.heldBytes = 0;
  }

  /** Reports the memory in use, and evicts if it exceeds the limit. Await this after `use`, outside `exclusive`. */
  trim(): Promise<void> | undefined {
    const heldBytes = this.residentBytes + this.pages.memoryBytes;
    if (Math.abs(heldBytes - this.reportedBytes) >= REPORTED_BYTES) {
      try {
        this.onHeld(heldBytes);
      } catch (error) {
        // `onHeld` throws when a memory limit is exceeded. Pass the error through `exclusive`, which makes all later
        // loads and evictions fail too. The job then fails even if this caller swallows the error.
        return this.exclusive(() => Promise.reject(error));
      }
      this.reportedBytes = heldBytes;
    }
    return this.residentBytes > SPILL_LIMITS.residentBytes ? this.exclusive(() => this.evict()) : undefined;
  }

  private async evict(): Promise<void> {
    if (this.residentBytes <= SPILL_LIMITS.residentBytes) return;
    for (const resident of [...this.residents].sort((one, other) => one.usedAt - other.usedAt)) {
      if (this.residentBytes <= KEPT_SHARE * SPILL_LIMITS.residentBytes) return;
      if (this.residents.has(resident)) await resident.evict();
      await yieldIfDue();
    }
  }
}
