/** Finds where the store keeps the names of forgotten paths, which a purge must not or cannot remove. */

import { type KeptName, mayHaveName, mayName } from "../../model/paths/kept-name.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import { readWhole } from "../../volume/network/stale-names.js";
import { isHistoryName, shownName } from "../../volume/store/history-root.js";
import type { SnapshotCatalog } from "../catalog/catalog.js";
import { CATALOG_DIRECTORY } from "../catalog/table-format.js";
import { RewritePolicy } from "../compaction/rewrite-policy.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { Manifest } from "../manifest/manifest.js";
import { MANIFESTS } from "../manifest/manifests.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";

/** The last time that an answer can express. */
const LAST_MS = Date.UTC(9999, 0);

const NAMED_MAX = 100;

/** Directories of small files that name paths in their text. */
const NOTES = {
  incidents: "An incident may name them. It stays until newer ones displace it.",
  "captures/losses": "The evidence of an alarm or of recent losses may name them. It goes with its snapshot.",
  "captures/schedules": "A schedule may name them, as its path or in an exclude. Change or remove that schedule.",
};

export async function keptNamesOf(
  { volume, limits, archive }: HistoryDependencies,
  manifest: Manifest,
  top: FilePath,
): Promise<KeptName[]> {
  const kept: KeptName[] = [];
  const nowMs = Date.now();
  if ((await volume.list(volume.control("audit")))?.length) {
    const why = "The audit trail names them, and is never edited.";
    kept.push({ place: "audit", why, leaveMs: limits.auditKeepMs && Math.min(nowMs + limits.auditKeepMs, LAST_MS) });
  }
  if (manifest.packs.some(({ requestMs }) => requestMs > 0)) {
    // A result expires after twice `requestIdKeepMs`. Its pack is rewritten when all its results have expired, and a
    // merge may have added newer ones right before.
    const delayMs = nowMs - (RewritePolicy.of(limits, nowMs)?.overdueMs ?? nowMs);
    const why = "The stored results of recent requests may name them. They answer repeated calls.";
    kept.push({ place: PACKS_DIRECTORY, why, leaveMs: nowMs + 4 * limits.requestIdKeepMs + delayMs });
  }
  for (const why of await inCatalog(archive.manifests.catalogOf(manifest), top))
    kept.push({ place: manifest.catalog.tables.length > 0 ? CATALOG_DIRECTORY : MANIFESTS, why });
  if (manifest.policies.some((policy) => mayName(JSON.stringify(policy), top)))
    kept.push({ place: MANIFESTS, why: "A retention policy names them. Remove that policy." });
  for (const [place, why] of Object.entries(NOTES))
    for (const name of (await volume.list(volume.control(place))) ?? []) {
      const text = String((await readWhole(volume, volume.control(`${place}/${name}`))) ?? "");
      if (!mayName(text, top) && !(place === "captures/schedules" && mayHaveName(text, top))) continue;
      kept.push({ place, why });
      break;
    }
  return kept.map((each) =>
    volume.roots && isHistoryName(each.place) ? { ...each, place: shownName(volume, each.place) } : each,
  );
}

/** Only the records of a tree at, above or below `top` have its path. */
async function inCatalog(catalog: SnapshotCatalog, top: FilePath): Promise<string[]> {
  const names = (...texts: readonly string[]) => texts.some((text) => mayName(JSON.stringify(text), top));
  const excludes = (patterns: readonly string[]) => mayHaveName(JSON.stringify(patterns), top);
  const own: string[] = [];
  for await (const { name, path, exclude, uncaptured, unsteadyDirectories = [] } of catalog.snapshotsAround(top))
    if (isWithin(path, top) || excludes(exclude) || names(...uncaptured, ...unsteadyDirectories)) own.push(name);
  const listed = `${own.slice(0, NAMED_MAX).join(", ")}${own.length > NAMED_MAX ? `, and ${own.length - NAMED_MAX} more` : ""}`;
  const reasons =
    own.length > 0 ? [`These snapshots name them, as their path, as left out or as unsteady: ${listed}.`] : [];
  for await (const { path, exclude, states } of catalog.capturesAround(top))
    if (excludes(exclude) || names(path, ...states.flatMap((each) => each.uncaptured)))
      return [...reasons, "The list of captures names them, as a captured tree or as left out."];
  return reasons;
}
