import { type FilePath, isWithin, pathHash } from "../../model/path.js";
import { FIRST_MS } from "../../read/query/timeline.js";
import { fromPack, isPackDamage, joined } from "../archive.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { ListedPack, Manifest } from "../manifest.js";
import { OvertakenError, rangeOf, sizeOf } from "../new-pack.js";
import type { CoveredRange } from "../packs/pack.js";
import type { Throttle } from "../packs/throttle.js";
import { expiredOf, type Lifetime, type Policy, policyOf } from "./policy.js";

/** A packed change, or a range of removed ones. */
interface Stretch extends Pick<CoveredRange, "first" | "last" | "firstTimeMs"> {
  /** The pack that has the change; undefined for removed ones. */
  readonly pack: string | undefined;
  readonly sizeBytes: number;
}

/** A change that retention does not keep. */
export interface Expired extends Lifetime {
  readonly path: FilePath;
  readonly pack: string;
}

export interface RetentionPlan {
  readonly policies: readonly Policy[];
  readonly revisionsSeen: number;
  readonly expired: readonly Expired[];
}

/** Tells whether a pin or a hold of `manifest` keeps a change. */
export function protectionOf({ pins, holds }: Manifest): (change: Expired) => boolean {
  const pinned = new Set(pins.map(({ path, revision }) => `${revision} ${path}`));
  return ({ path, first, last, untilMs }) =>
    pinned.has(`${first} ${path}`) ||
    pinned.has(`${last} ${path}`) ||
    holds.some((hold) => isWithin(path, hold.path) && untilMs >= hold.timeMs);
}

/** Finds the packed changes in `tree` that the policies, pins and holds of `manifest` do not keep. Changes nothing. */
export async function planRetention(
  dependencies: HistoryDependencies,
  manifest: Manifest,
  { tree, nowMs, throttle }: { tree: string; nowMs: number; throttle: Throttle },
): Promise<RetentionPlan> {
  const { policies } = manifest;
  const isProtected = protectionOf(manifest);
  const expired: Expired[] = [];
  let revisionsSeen = 0;
  for await (const { path, stretches } of packedPaths(dependencies, manifest, throttle)) {
    if (!isWithin(path, tree)) continue;
    revisionsSeen += revisionsIn(stretches.filter(({ pack }) => pack));
    const policy = policyOf(policies, path);
    // A journal of format 1 may need the content of any packed revision.
    if (!policy || manifest.sharing.length > 0) continue;
    for (const change of expiredOf(policy, tenuresOf(path, stretches), nowMs))
      if (!isProtected(change)) expired.push(change);
  }
  return { policies, revisionsSeen, expired };
}

export const revisionsIn = (ranges: readonly Pick<Lifetime, "first" | "last">[]): number =>
  ranges.reduce((sum, { first, last }) => sum + last - first + 1, 0);

/**
 * The changes that retention may judge, newest first: those before the first revision that is not packed. So a replay
 * finds an unbroken chain from any record of a journal to the head (H11).
 */
function tenuresOf(path: FilePath, stretches: readonly Stretch[]): Expired[] {
  const [packed] = joined(stretches, () => true);
  if (packed?.first !== 1) return [];
  const tenures: Expired[] = [];
  let untilMs = LAST_MS;
  for (const { first, last, firstTimeMs, pack, sizeBytes } of stretches.toSorted(
    (left, right) => right.first - left.first,
  )) {
    if (last > packed.last) continue;
    // Where dates contradict the order of revisions, the later date counts: a wrong clock must not age a revision.
    if (pack)
      tenures.push({
        path,
        pack,
        first,
        last,
        sizeBytes,
        fromMs: firstTimeMs,
        untilMs: Math.max(untilMs, firstTimeMs),
      });
    if (firstTimeMs >= FIRST_MS) untilMs = firstTimeMs;
  }
  return tenures;
}

const LAST_MS = Date.UTC(9999, 0);

/** Each path of the packs once, with what all of them have of it. What is damaged is reported and left out. */
export async function* packedPaths(dependencies: HistoryDependencies, manifest: Manifest, throttle: Throttle) {
  const readers = [];
  for (const pack of manifest.packs) {
    const paths = pathsOf(dependencies, pack, throttle);
    readers.push({ paths, at: (await paths.next()).value });
  }
  for (;;) {
    let least: PathOfPack | undefined;
    for (const { at } of readers) if (at && (!least || at.hash < least.hash)) least = at;
    if (!least) return;
    const found: Stretch[][] = [];
    for (const reader of readers) {
      if (reader.at?.hash !== least.hash) continue;
      found.push(reader.at.stretches);
      reader.at = (await reader.paths.next()).value;
    }
    yield { path: least.path, stretches: found.flat() };
  }
}

interface PathOfPack {
  readonly path: FilePath;
  readonly hash: string;
  readonly stretches: Stretch[];
}

async function* pathsOf(
  dependencies: HistoryDependencies,
  pack: ListedPack,
  throttle: Throttle,
): AsyncGenerator<PathOfPack, undefined> {
  const { packs, manifests } = dependencies.archive;
  try {
    for await (const { path, ranges, changes } of packs.paths(pack, { throttle })) {
      const kept = changes.map(({ record }) => ({ ...rangeOf(record), pack: pack.name, sizeBytes: sizeOf(record) }));
      const gaps = ranges
        .filter(({ isRemoved }) => isRemoved)
        .map((gap) => ({ ...gap, pack: undefined, sizeBytes: 0 }));
      yield { path, hash: pathHash(path), stretches: [...kept, ...gaps] };
    }
  } catch (error) {
    if (!(await manifests.current()).manifest.packs.some(({ name }) => name === pack.name)) throw new OvertakenError();
    if (!isPackDamage(error)) throw error;
    dependencies.warn("retention passes over a damaged pack", fromPack(error));
  }
}
