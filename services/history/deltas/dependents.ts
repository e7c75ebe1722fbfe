/**
 * Finds the "dependents" of a revision that is about to be removed: the packed deltas that use it as their base.
 * Journals need no search. If a delta in a journal has a packed base, that base is the newest packed revision of its
 * path, which retention keeps.
 */

import { yieldIfDue } from "../../model/async/event-loop.js";
import { keyOf, type RevisionId, type Run } from "../../model/delta.js";
import type { FilePath } from "../../model/paths/path.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import { IN_FILES, mayUse, sourceOf } from "../packs/block-sources.js";
import { namesContentPack } from "../packs/content-pack.js";
import { isPackDamage } from "../packs/failures.js";
import { isDelta } from "../packs/pack.js";
import { heldIn } from "../packs/packed-change.js";
import { type DeltaBaseKeys, deltaBaseKeysOf, type Packs } from "../packs/packs.js";
import { type ByteSource, Layouts, stepOf } from "../store/layouts.js";

/** The revisions that one change made. There are two if it also recorded a modification by an external program. */
interface Revisions {
  readonly path: FilePath;
  readonly first: number;
  readonly last: number;
}

export interface PackedDelta {
  readonly deltaBase: Omit<RevisionId, "operation">;
  readonly dependent: RevisionId;
  /** The pack of the dependent. */
  readonly pack: ListedPack;
}

/** Tells whether a revision is one of `changes`. */
export function memberOf(changes: readonly Revisions[]): (id: Omit<RevisionId, "operation">) => boolean {
  const keys = new Set(
    changes.flatMap(({ path, first, last }) => [first, last].map((revision) => keyOf({ path, revision }))),
  );
  return (id) => keys.has(keyOf(id));
}

/** The deltas whose base is one of `changes`. Unreadable packs are skipped, so that they do not block retention. */
export async function deltasOn(
  packs: Packs,
  manifest: Manifest,
  changes: readonly Revisions[],
): Promise<PackedDelta[]> {
  const isDeltaBase = memberOf(changes);
  const paths = [...Map.groupBy(changes, ({ path }) => path)].map(([path, own]) => ({
    path,
    first: own.reduce((least, each) => Math.min(least, each.first), Number.MAX_SAFE_INTEGER),
    last: own.reduce((most, each) => Math.max(most, each.last), 0),
  }));
  let keys: DeltaBaseKeys[] | undefined;
  const deltas: PackedDelta[] = [];
  for (const pack of paths.length > 0 ? manifest.packs : []) {
    const add = (deltaBase: PackedDelta["deltaBase"], dependent: RevisionId): void => {
      if (isDeltaBase(deltaBase)) deltas.push({ deltaBase, dependent, pack });
    };
    try {
      if (!(pack.hasLoans ?? (await packs.hasDeltas(pack)))) continue;
      keys ??= deltaBaseKeysOf(paths);
      for (const { dependent, ...deltaBase } of await packs.deltas(pack, keys)) add(deltaBase, dependent);
    } catch (error) {
      if (!isPackDamage(error)) throw error;
      // The delta table is only an index, so fall back to scanning the revisions.
      await (async () => {
        for await (const { id, body } of revisionsIn(packs, pack)) if (isDelta(body)) add(body.deltaBase, id);
      })().catch((again: unknown) => {
        if (!isPackDamage(again)) throw again;
      });
    }
  }
  return deltas;
}

/**
 * Finds the "holders" of `ids`: other packed revisions that share stored bytes with them, so that those bytes survive
 * the removal of `ids`. A holder is a direct or indirect dependent, a delta base, or a revision with a deduplicated
 * chunk in common. Equal bytes that were stored twice do not count.
 *
 * Reads the blocks of revisions that use the sources of these bytes. Throws pack errors.
 */
export async function holdersOf(packs: Packs, manifest: Manifest, ids: readonly RevisionId[]): Promise<RevisionId[]> {
  const layouts = new Layouts(packs, manifest);
  const runs: Run<ByteSource>[] = [];
  for (const id of ids) {
    const layout = await layouts.at(id);
    if (layout.damage) throw layout.damage;
    for (const run of layout.runs) runs.push(run);
  }
  const own = new Set(ids.map(keyOf));
  const byLocation = Map.groupBy(runs, ({ source }) => source?.key);
  const isShared = ({ source, offset, length }: Run<ByteSource>): boolean =>
    byLocation.get(source?.key)?.some((each) => each.offset < offset + length && offset < each.offset + each.length) ??
    false;
  const holders: RevisionId[] = [];
  // Only holders are remembered, since the packs may have millions of other revisions.
  const seen = new Set(own);
  let found = [...ids];
  const add = (other: RevisionId): void => {
    if (seen.has(keyOf(other))) return;
    seen.add(keyOf(other));
    found.push(other);
  };
  // Each holder has the bytes in a source of its own, or is a dependent of one that has.
  const byPack = Map.groupBy(runs, ({ source }) => source?.pack?.name);
  const contentPacks = [...byPack.keys()].filter((name) => name !== undefined).filter(namesContentPack);
  for (const pack of manifest.packs) {
    const sources = new Set(byPack.get(pack.name)?.map(({ source }) => sourceOf({ ...source!, pack })));
    for (const name of pack.contents ? contentPacks : [])
      if (!sources.has(IN_FILES) && (await packs.contentPack(pack, name))) sources.add(IN_FILES);
    if (sources.size === 0) continue;
    for await (const [, changes] of packs.changeBlocks(pack, { selects: (block) => mayUse(block, sources) })) {
      for (const change of changes)
        for (const { revision, content, body } of change.revisions)
          if (content && body !== "lost" && stepOf(body, content).runs.some(isShared))
            add({ operation: change.operation, path: change.path, revision });
      await yieldIfDue();
    }
  }
  while (found.length > 0) {
    const deltaBases = found.map(({ path, revision }) => ({ path, first: revision, last: revision }));
    for (const each of found) if (!own.has(keyOf(each))) holders.push(each);
    found = [];
    for (const { dependent } of await deltasOn(packs, manifest, deltaBases))
      if (!seen.has(keyOf(dependent)) && (await layouts.at(dependent)).runs.some(isShared)) add(dependent);
  }
  return holders.sort((left, right) => left.path.localeCompare(right.path) || left.revision - right.revision);
}

async function* revisionsIn(packs: Packs, pack: ListedPack) {
  for await (const { changes } of packs.paths(pack, { onDamage: () => undefined }))
    for (const change of changes)
      for (const { path, revision, body } of heldIn(change))
        yield { id: { operation: change.record.operation, path, revision }, body };
}
