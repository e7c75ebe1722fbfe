/**
 * Applies the retention rule `deletedMs`: that long after its deletion, a path is "forgotten", which removes its whole
 * history. A path's "head" is its newest change, and has the type "nothing" if the path is deleted.
 */

import { isWithin } from "../../model/paths/path.js";
import { type HeadEntry, NEVER_MS } from "../../storage/journal/packed.js";
import { keepingAlarmOf } from "./alarm-retention.js";
import type { Manifest } from "./manifest.js";
import { type Catalogs, manifestAt } from "./path-manifest.js";
import { type Policy, policyOf } from "./policy.js";

export const forgetsAny = (policies: readonly Policy[]): boolean => policies.some(({ deletedMs }) => deletedMs);

export const forgetMsOf = (policy: Policy | undefined, { type, timeMs }: Pick<HeadEntry, "type" | "timeMs">): number =>
  policy?.deletedMs && type === "nothing" ? timeMs + policy.deletedMs : NEVER_MS;

/** By list of pins. Each path has a manifest of its own, but they share that list. */
const pinsByPath = new WeakMap<Manifest["pins"], Map<string, Manifest["pins"]>>();

export function pinsOf({ pins }: Manifest, path: string): Manifest["pins"] {
  if (!pinsByPath.has(pins))
    pinsByPath.set(
      pins,
      Map.groupBy(pins, (pin) => pin.path),
    );
  return pinsByPath.get(pins)?.get(path) ?? [];
}

/**
 * Whether a deleted path must keep its history, because a revision is pinned, or a "hold" protects it for a running
 * restore.
 */
export const isNeeded = (manifest: Manifest, { path, timeMs }: Pick<HeadEntry, "path" | "timeMs">): boolean =>
  pinsOf(manifest, path).length > 0 ||
  manifest.holds.some((hold) => isWithin(path, hold.path) && timeMs >= hold.timeMs);

/** Whether `manifest` lets the path of a head be forgotten at `nowMs`. */
export const hasTombstoneExpired = async (
  catalogs: Catalogs,
  manifest: Manifest,
  head: HeadEntry,
  nowMs: number,
): Promise<boolean> =>
  head.type === "nothing" &&
  forgetMsOf(policyOf(manifest.policies, head.path), head) <= nowMs &&
  !isNeeded(manifest, head) &&
  !keepingAlarmOf(await manifestAt(catalogs, manifest, head.path), head.timeMs);
