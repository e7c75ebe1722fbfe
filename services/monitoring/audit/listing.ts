/**
 * Lists the calls in the audit trail in time order. The trail has one hash chain for each run of a replica, stored in
 * files called segments, so a listing merges the segments of all chains.
 */
import { inSlices } from "../../model/async/event-loop.js";
import type { Catalog, SegmentExtent } from "./catalog.js";
import { type CallEntry, decodeEntry } from "./entry.js";
import { readSegment } from "./segment.js";

/** The sort key of an entry across all chains. */
export interface EntryKey {
  readonly timeMs: number;
  readonly chain: string;
  readonly sequence: number;
}

export interface RecordedCall extends EntryKey {
  readonly call: CallEntry;
}

const compare = (left: EntryKey, right: EntryKey): number =>
  left.timeMs - right.timeMs ||
  (left.chain === right.chain ? left.sequence - right.sequence : left.chain < right.chain ? -1 : 1);

/** Yields the calls from `startMs` up to, but excluding, `before`, newest first. Adds damaged segments to `damaged`. */
export async function* callsBefore(
  catalog: Catalog,
  before: EntryKey,
  startMs: number,
  damaged: Set<string>,
): AsyncGenerator<RecordedCall> {
  const chains = await catalog.chains();
  const growing = new Set(chains.map(({ last }) => last));

  async function* callsIn(segment: SegmentExtent): AsyncGenerator<RecordedCall, undefined> {
    const contents = await readSegment(catalog.volume, segment);
    if (!contents) return;
    const { frames, isDamaged, endOffset, sizeBytes } = contents;
    if (isDamaged || (endOffset < sizeBytes && !growing.has(segment))) damaged.add(segment.name);
    const { chain, lastSequence } = segment;
    const hasKey = chain === before.chain && segment.firstSequence <= before.sequence;
    // Skip entries appended after the catalog was read. The merge below relies on the catalog's `lastMs` of each
    // segment, and would yield newer entries out of order.
    const sequenceMax = hasKey ? Math.min(before.sequence, lastSequence) : lastSequence;
    for await (const { sequence, payload } of inSlices(
      frames.filter((each) => each.sequence <= sequenceMax).reverse(),
    )) {
      const call = decodeEntry(payload);
      if (!call) damaged.add(segment.name);
      if (call?.kind !== "call") continue;
      if (call.timeMs < startMs) return;
      const recorded = { timeMs: call.timeMs, chain, sequence, call };
      if (compare(recorded, before) < 0) yield recorded;
    }
  }

  const unread = chains
    .flatMap(({ segments }) => segments)
    .filter(({ firstMs, lastMs }) => firstMs <= before.timeMs && lastMs >= startMs)
    .sort((left, right) => left.lastMs - right.lastMs);
  /**
   * The segments being merged, sorted by their next call, the newest last. The list stays short: it has about one
   * segment for each replica that was running at the time of those calls.
   */
  const open: { next: RecordedCall; rest: ReturnType<typeof callsIn> }[] = [];
  const advance = async (rest: ReturnType<typeof callsIn>): Promise<void> => {
    const { value: next } = await rest.next();
    if (next) open.push({ next, rest });
    open.sort((left, right) => compare(left.next, right.next));
  };
  for (;;) {
    while ((unread.at(-1)?.lastMs ?? -1) >= (open.at(-1)?.next.timeMs ?? 0))
      await advance(callsIn(unread.pop() as SegmentExtent));
    const newest = open.pop();
    if (!newest) return;
    yield newest.next;
    await advance(newest.rest);
  }
}
