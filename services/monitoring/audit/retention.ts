/**
 * Enforces the age and size limits of the audit trail. The trail has one hash chain for each run of a replica, stored
 * in files called segments. Retention removes whole segments from the start of a chain.
 */
import { succeeded, type Volume } from "../../volume/volume.js";
import { type Catalog, type Chain, LATE_MS, type SegmentExtent } from "./catalog.js";
import type { ChainWriter, RetentionLimits } from "./chain-writer.js";
import { type AuditRemoval, recoveredChainOf } from "./entry.js";
import { bookkeepingIn, chainDirectory } from "./segment.js";

/** The maximum number of segments removed per run. Each must be read first, and a shutdown waits for the run to end. */
const SEGMENTS_MAX = 64;

export interface AuditRetention {
  readonly segments: number;
  /** Whether the size limit `auditBytesMax` forced the removal of entries younger than `auditKeepMs`. */
  readonly isEarly: boolean;
}

/**
 * Removes the oldest audit segments: from the completed chains of ended replicas, and from the chain of `writer` up to
 * `ownSequence`. Other running replicas remove their own. Each removal is recorded durably first, so that verification
 * can distinguish it from tampering.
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
  // If a replica dies, the entries that it failed to write are reconstructed in a second, "recovered" chain. The
  // existence of that chain also shows that the reconstruction is done. So keep it until the replica's own chain is
  // gone, or the reconstruction would run again.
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

/** For each chain, returns the removal record with the highest sequence number. */
export const furthest = (removals: readonly AuditRemoval[]): Map<string, AuditRemoval> =>
  new Map(removals.toSorted((left, right) => left.sequence - right.sequence).map((each) => [each.chain, each]));

/** The segments that must be removed to meet the age and size limits, oldest first. */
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
 * The `old` segments may themselves hold records of earlier removals. This returns those that must be copied forward,
 * because verification would otherwise report the removed entries as missing.
 *
 * A record is needed while part of its chain remains. It is also needed while any entry from before the removal
 * remains, because such an entry may hold the hash of a removed one.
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
