import type { Volume } from "../../volume/volume.js";
import { decodeEntry, recoveredChainOf, toAnchor } from "./entry.js";
import { chainsOn, readSegment, type Segment, type SegmentContents, segmentsOf } from "./segment.js";

/** What is read of a segment at first, to find its last entries. */
const TAIL_BYTES = 64 * 1024;
/** How long a replica that was declared dead may still write to its chain, and how far clocks may differ. */
export const LATE_MS = 600_000;

/** A segment file, with its size and its last entry. */
export interface SegmentExtent extends Segment {
  readonly sizeBytes: number;
  /** `firstSequence - 1` when it has no entry. */
  readonly lastSequence: number;
  readonly lastMs: number;
  /**
   * The anchor (position and hash) of the newest entry known to be durable. A later entry could be lost in a power cut,
   * which would look like tampering.
   */
  readonly anchor: string | undefined;
  readonly hasEnd: boolean;
}

export interface Chain {
  readonly name: string;
  /** Oldest first; never empty. */
  readonly segments: readonly SegmentExtent[];
  readonly last: SegmentExtent;
  /** Whether no change is missing: its replica has ended it, or it was completed from the journal. */
  readonly isComplete: boolean;
  /** Whether it no longer grows. */
  readonly isSettled: boolean;
}

/**
 * Lists the audit hash chains on the volume (one per run of a replica) and their segments. It rereads only segments
 * that can have grown.
 */
export class Catalog {
  private known = new Map<string, Chain>();

  constructor(readonly volume: Volume) {}

  /** Without `isExact`, settled chains may still show segments that retention has removed. */
  async chains({ isExact = false } = {}): Promise<Chain[]> {
    const found = new Map<string, Chain>();
    // Backwards, so that a recovered chain is known before the one that it completes.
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
