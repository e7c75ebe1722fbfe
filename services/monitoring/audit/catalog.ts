/**
 * The audit trail has one hash chain of entries for each run of a replica. A chain is stored in files called segments.
 * If a replica dies, its missing entries are reconstructed from its journal, and form a separate "recovered" chain.
 */
import type { Volume } from "../../volume/volume.js";
import { decodeEntry, recoveredChainOf, toAnchor } from "./entry.js";
import { chainsOn, readSegment, type Segment, type SegmentContents, segmentsOf } from "./segment.js";

/** How many bytes are read from the end of a segment to find its last entries. If that fails, all of it is read. */
const TAIL_BYTES = 64 * 1024;
/**
 * How long a chain may still grow after it seems to have ended. A replica that was wrongly declared dead may go on
 * writing for a while, and the clocks of replicas may differ.
 */
export const LATE_MS = 600_000;

/** A segment file, with its size and its last entry. */
export interface SegmentExtent extends Segment {
  readonly sizeBytes: number;
  /** The sequence number of the last entry, or `firstSequence - 1` if the segment is empty. */
  readonly lastSequence: number;
  readonly lastMs: number;
  /**
   * The anchor (position and hash) of the newest entry known to be durable. Other chains record this anchor, so that a
   * later removal of the entry is detected. The entry must be durable, or losing it in a power cut would look like
   * tampering.
   */
  readonly anchor: string | undefined;
  readonly hasEnd: boolean;
}

export interface Chain {
  readonly name: string;
  /** Oldest first; never empty. */
  readonly segments: readonly SegmentExtent[];
  readonly last: SegmentExtent;
  /**
   * Whether every committed change has an entry: the replica has ended the chain cleanly, or a recovered chain exists.
   */
  readonly isComplete: boolean;
  /** Whether the chain can no longer grow. */
  readonly isSettled: boolean;
}

/**
 * Lists the chains on the volume, and their segments. It caches the result, and rereads only segments that can grow.
 */
export class Catalog {
  private known = new Map<string, Chain>();

  constructor(readonly volume: Volume) {}

  /**
   * Lists all chains. Unless `isExact` is set, chains that can no longer grow come from the cache. Those may still list
   * segments that retention has removed since.
   */
  async chains({ isExact = false } = {}): Promise<Chain[]> {
    const found = new Map<string, Chain>();
    // `read` needs a chain's recovered chain to decide whether the chain is complete. The recovered chain has the same
    // name plus a suffix, so the reverse order reads it first.
    for (const name of (await chainsOn(this.volume)).reverse()) {
      const known = this.known.get(name);
      const chain = known?.isSettled && !isExact ? known : await this.read(name, found.get(recoveredChainOf(name)));
      if (chain) found.set(name, chain);
    }
    this.known = found;
    return [...found.values()].reverse();
  }

  private async read(name: string, recovered: Chain | undefined): Promise<Chain | undefined> {
    const known = this.known.get(name);
    const closed = new Map(known?.segments.slice(0, known.isSettled ? undefined : -1).map((each) => [each.name, each]));
    const segments: SegmentExtent[] = [];
    for (const segment of await segmentsOf(this.volume, name)) {
      const extent = closed.get(segment.name) ?? (await this.extentOf(segment));
      if (extent) segments.push(extent);
    }
    const last = segments.at(-1);
    if (!last) return undefined;
    const isSettled = last.hasEnd || (recovered !== undefined && recovered.last.lastMs < Date.now() - LATE_MS);
    return { name, segments, last, isComplete: last.hasEnd || recovered !== undefined, isSettled };
  }

  private async extentOf(segment: Segment): Promise<SegmentExtent | undefined> {
    const tail = await readSegment(this.volume, segment, -TAIL_BYTES);
    const contents = !tail || startOfLastWrite(tail) ? tail : await readSegment(this.volume, segment);
    if (!contents) return undefined;
    const start = startOfLastWrite(contents);
    const last = contents.frames.at(-1);
    const durable = start && start.sequence > 1 ? decodeEntry(start.payload)?.previous : undefined;
    const entry = last && decodeEntry(last.payload);
    return {
      ...segment,
      sizeBytes: contents.sizeBytes,
      lastSequence: last?.sequence ?? segment.firstSequence - 1,
      lastMs: entry?.timeMs ?? segment.firstMs,
      anchor: start && durable && toAnchor(segment.chain, start.sequence - 1, durable),
      hasEnd: entry?.kind === "end",
    };
  }
}

const startOfLastWrite = ({ frames }: SegmentContents) =>
  frames.findLast(({ sequence, durableSequence }) => sequence === durableSequence + 1);
