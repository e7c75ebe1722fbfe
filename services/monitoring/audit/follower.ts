/**
 * Streams new entries of the audit trail to a watcher. The trail has one hash chain for each run of a replica, stored
 * in files called segments. A "position" is the token with which a watcher resumes.
 */
import { inSlices } from "../../model/async/event-loop.js";
import { pause } from "../../model/async/waiting.js";
import { type Catalog, type Chain, LATE_MS } from "./catalog.js";
import { type AuditRemoval, CHAIN, decodeEntry } from "./entry.js";
import type { RecordedCall } from "./listing.js";
import { readSegment } from "./segment.js";

const POSITION = new RegExp(`^\\d{1,15}( ${CHAIN}\\.\\d{1,15}\\.\\d{1,15})*$`);

export type FollowedEvent = RecordedCall | { readonly anchor: string; readonly timeMs: number } | "gap";

/** The last entry that was read of a chain. */
interface Reached {
  readonly sequence: number;
  readonly timeMs: number;
  /**
   * The segment and byte offset at which to continue reading. They are not part of a position, so a watch that resumes
   * from a position reads the segment from its start.
   */
  readonly next?: { readonly name: string; readonly offset: number };
}

/** Follows all chains as they grow. Entries are read from the volume on demand, so a slow watcher needs no buffer. */
export class Follower {
  private constructor(
    private readonly catalog: Catalog,
    /**
     * A cutoff that keeps positions short. A chain that is not in `reached` counts as fully read if its last entry is
     * older than this. So a position need not list the chains of replicas that ended long ago.
     */
    private horizonMs: number,
    private readonly reached: Map<string, Reached>,
  ) {}

  static async fromNow(catalog: Catalog): Promise<Follower> {
    const chains = await catalog.chains();
    const ends = chains.map(({ name, last }) => [name, { sequence: last.lastSequence, timeMs: last.lastMs }] as const);
    const follower = new Follower(catalog, 0, new Map(ends));
    follower.forget(chains, Date.now());
    return follower;
  }

  /** Resumes from a position. Returns undefined if `position` is malformed. */
  static from(catalog: Catalog, position: string): Follower | undefined {
    if (!POSITION.test(position)) return undefined;
    const [horizonMs, ...chains] = position.split(" ");
    const reached = chains.map((each) => {
      const [chain = "", sequence, timeMs] = each.split(".");
      return [chain, { sequence: Number(sequence), timeMs: Number(timeMs) }] as const;
    });
    return new Follower(catalog, Number(horizonMs), new Map(reached));
  }

  get position(): string {
    const chains = [...this.reached].map(([chain, { sequence, timeMs }]) => `${chain}.${sequence}.${timeMs}`);
    return [this.horizonMs, ...chains].join(" ");
  }

  /**
   * Yields new events until `signal` is aborted. Each comes with the position from which to resume after that event.
   */
  async *follow(pollMs: number, signal: AbortSignal): AsyncGenerator<{ position: string; followed: FollowedEvent }> {
    for (;;) {
      const startMs = Date.now();
      const chains = await this.catalog.chains();
      for (const chain of chains)
        if (this.isUnread({ chain: chain.name, sequence: chain.last.lastSequence, lastMs: chain.last.lastMs }))
          for await (const followed of this.readOn(chain)) yield { position: this.position, followed };
      this.forget(chains, startMs);
      if (!(await pause(pollMs, signal))) throw signal.reason;
    }
  }

  private isUnread({ chain, sequence, lastMs }: Omit<AuditRemoval, "removedMs">): boolean {
    const reached = this.reached.get(chain);
    return reached ? reached.sequence < sequence : lastMs >= this.horizonMs;
  }

  private async *readOn({ name: chain, segments }: Chain): AsyncGenerator<FollowedEvent> {
    let at: Reached = this.reached.get(chain) ?? { sequence: 0, timeMs: 0 };
    for (const segment of segments.filter(({ lastSequence }) => lastSequence > at.sequence)) {
      const { name } = segment;
      const contents = await readSegment(this.catalog.volume, segment, at.next?.name === name ? at.next.offset : 0);
      if (!contents) continue;
      for await (const { sequence, payload } of inSlices(contents.frames)) {
        if (sequence <= at.sequence) continue;
        const entry = decodeEntry(payload);
        const missed = entry?.kind === "retention" ? entry.removals.filter((each) => this.isUnread(each)) : [];
        if (!entry || sequence > at.sequence + 1 || missed.length > 0) yield "gap";
        for (const each of missed) this.reached.set(each.chain, { sequence: each.sequence, timeMs: each.lastMs });
        at = { sequence, timeMs: entry?.timeMs ?? at.timeMs };
        this.reached.set(chain, at);
        if (entry?.kind === "call") yield { chain, sequence, timeMs: entry.timeMs, call: entry };
        if (entry?.kind === "anchor") yield entry;
      }
      this.reached.set(chain, { ...at, next: { name, offset: contents.endOffset } });
    }
  }

  /**
   * Advances `horizonMs`, and drops from `reached` the chains that ended before it. The caller must have read all
   * entries that existed at `readMs`.
   */
  private forget(chains: readonly Chain[], readMs: number): void {
    this.horizonMs = Math.max(this.horizonMs, readMs - LATE_MS);
    const growing = new Set(chains.filter(({ isSettled }) => !isSettled).map(({ name }) => name));
    for (const [chain, { timeMs }] of this.reached)
      if (timeMs < this.horizonMs && !growing.has(chain)) this.reached.delete(chain);
  }
}
