/** The changes of the catalog, as parts of an update of the manifest. They write nothing. */

import { yieldIfDue } from "../../model/async/event-loop.js";
import { type CapturedTree, capturedUntil } from "../../model/captured-state.js";
import type { Snapshot } from "../../model/snapshot.js";
import { CatalogEdit } from "../catalog/edit.js";
import { withDue } from "./due.js";
import type { Manifest } from "./manifest.js";
import type { Manifests } from "./manifests.js";

type Catalogs = Pick<Manifests, "catalogOf">;

/** Records as they were read from the manifest, and those that take their place. One that is in both lists stays. */
export interface Replacement<T> {
  readonly before?: readonly T[];
  readonly after?: readonly T[];
}

function differenceOf<T>({ before = [], after = [] }: Replacement<T>): [record: T, sign: 1 | -1][] {
  const [old, kept] = [new Set(before), new Set(after)];
  return [
    ...before.filter((each) => !kept.has(each)).map((each): [T, -1] => [each, -1]),
    ...after.filter((each) => !old.has(each)).map((each): [T, 1] => [each, 1]),
  ];
}

/** Returns `manifest` itself if nothing changes. Retention will check each tree that loses a snapshot. */
export async function withRecords(
  catalogs: Catalogs,
  manifest: Manifest,
  changes: { readonly snapshots?: Replacement<Snapshot>; readonly captures?: Replacement<CapturedTree> },
): Promise<Manifest> {
  const [snapshots, captures] = [differenceOf(changes.snapshots ?? {}), differenceOf(changes.captures ?? {})];
  if (snapshots.length + captures.length === 0) return manifest;
  const edit = new CatalogEdit(manifest.catalog);
  for (const [snapshot, sign] of snapshots) {
    edit.snapshot(snapshot, sign);
    await yieldIfDue();
  }
  for (const [tree, sign] of captures) {
    edit.captures(tree, sign);
    await yieldIfDue();
  }
  const catalog = await catalogs.catalogOf(manifest).after(edit);
  return withDue({ ...manifest, catalog }, [
    ...new Set(snapshots.flatMap(([{ path }, sign]) => (sign < 0 ? path : []))),
  ]);
}

export async function withoutExpired(catalogs: Catalogs, manifest: Manifest, nowMs: number): Promise<Manifest> {
  const before = await catalogs.catalogOf(manifest).expiredAt(nowMs);
  return await withRecords(catalogs, manifest, { snapshots: { before } });
}

/** Removes the captured states of `trees` whose first capture had not ended by `timeMs`. */
export async function withoutLaterStates(
  catalogs: Catalogs,
  manifest: Manifest,
  trees: AsyncIterable<CapturedTree>,
  timeMs: number,
): Promise<Manifest> {
  const before: CapturedTree[] = [];
  for await (const tree of trees) if (tree.states.some(({ endMs }) => endMs > timeMs)) before.push(tree);
  return await withRecords(catalogs, manifest, { captures: { before, after: capturedUntil(before, timeMs) } });
}
