import { succeeded, type Volume } from "../../volume/volume.js";
import { type Catalog, type Chain, LATE_MS, type SegmentExtent } from "./catalog.js";
import type { ChainWriter, RetentionLimits } from "./chain-writer.js";
import { type AuditRemoval, recoveredChainOf } from "./entry.js";
import { bookkeepingIn, chainDirectory } from "./segment.js";

/** How many segments one round removes. Each is read first, and a replica that drains waits for the round. */
const SEGMENTS_MAX = 64;

export interface AuditRetention {
  readonly segments: number;
  /** Whether `auditBytesMax` took entries that `auditKeepMs` would have kept. */
  readonly isEarly: boolean;
}

/**
 * Removes the oldest audit segments: from complete chains, and from the chain of `writer` up to `ownSequence`. Other
 * running replicas remove their own. Each removal is recorded durably first, so that verification can distinguish it
 * from tampering.
 */
export async function applyRetention(
  catalog: Catalog,
  writer: ChainWriter,
  ownSequence: number,
  limits: RetentionLimits,
  nowMs: number,
): Promise<AuditRetention> {
  const { volume } = catalog;
  const chains = await catalog.chains({ isExact: true });
  const removedMs = Date.now();
  const removable = new Set(chains.filter(({ isComplete }) => isComplete).map(({ name }) => name));
  // Keep a recovered chain as long as its original chain exists, or recovery would run again.
  for (const { name } of chains) removable.delete(recoveredChainOf(name));
  const old = beyondLimits(chains, nowMs, limits)
    .filter(({ chain, lastSequence }) => (chain === writer.chain ? lastSequence <= ownSequence : removable.has(chain)))
    .slice(0, SEGMENTS_MAX);
  if (old.length === 0) return { segments: 0, isEarly: false };
  const removals = [
    ...(await stillNeeded(volume, old, chains)),
    ...old.map(({ chain, lastSequence, lastMs }) => ({ chain, sequence: lastSequence, lastMs, removedMs })),
  ];
  writer.append({ kind: "retention", removals: [...furthest(removals).values()] });
  await writer.flush();
  for (const { name } of old) await succeeded(volume.unlink(volume.control(name)), ["ENOENT"]);
  for (const { name } of chains.filter(({ last }) => old.includes(last)))
    await succeeded(volume.removeDirectory(volume.control(chainDirectory(name))), ["ENOENT", "ENOTEMPTY", "EEXIST"]);
  return { segments: old.length, isEarly: old.some(({ lastMs }) => lastMs >= nowMs - limits.auditKeepMs) };
}

/** The furthest removal of each chain. */
export const furthest = (removals: readonly AuditRemoval[]): Map<string, AuditRemoval> =>
  new Map(removals.toSorted((left, right) => left.sequence - right.sequence).map((each) => [each.chain, each]));

/** The segments that are too old or too many, oldest first. */
function beyondLimits(chains: readonly Chain[], nowMs: number, limits: RetentionLimits): SegmentExtent[] {
  const dated = chains.flatMap(({ segments }) => {
    // Make the times monotonic, so that only a prefix of a chain is removed even if the clock went backwards.
    let timeMs = 0;
    return segments.map((segment) => {
      timeMs = Math.max(timeMs, segment.lastMs);
      return { segment, timeMs };
    });
  });
  let sizeBytes = dated.reduce((sum, { segment }) => sum + segment.sizeBytes, 0);
  const beyond: SegmentExtent[] = [];
  for (const { segment, timeMs } of dated.sort((left, right) => left.timeMs - right.timeMs)) {
    if (sizeBytes <= limits.auditBytesMax && timeMs >= nowMs - limits.auditKeepMs) break;
    sizeBytes -= segment.sizeBytes;
    beyond.push(segment);
  }
  return beyond;
}

/**
 * The removal records in the `old` segments that must be carried forward: their chain still exists, or a seal may still
 * refer to it.
 */
async function stillNeeded(
  volume: Volume,
  old: readonly SegmentExtent[],
  chains: readonly Chain[],
): Promise<AuditRemoval[]> {
  const names = new Set(chains.map(({ name }) => name));
  const startMs = Math.min(...chains.map(({ segments }) => segments[0]?.firstMs ?? 0));
  const removals: AuditRemoval[] = [];
  for (const segment of old)
    for (const entry of await bookkeepingIn(volume, segment))
      if (entry.kind === "retention") removals.push(...entry.removals);
  return removals.filter(({ chain, removedMs }) => names.has(chain) || startMs <= removedMs + LATE_MS);
}
