/**
 * Rewrites packs. A pack holds changes of paths. A change normally makes one revision, but two if it also records an
 * earlier modification by an external program. A content is "loose" if a pack only refers to it, and its bytes are
 * still in a separate file (an "object").
 */

import { memory } from "../../memory/budget.js";
import type { Content } from "../../model/content.js";
import { partsOf } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { CopyReader } from "../deltas/appended-bytes.js";
import { deltasOn, memberOf } from "../deltas/dependents.js";
import { type AddWhole, DeltaRebaser } from "../deltas/rebaser.js";
import type { HistoryDependencies } from "../dependencies.js";
import { type ListedPack, type Manifest, type PackTally, storedBytesOf } from "../manifest/manifest.js";
import { contentPackOf } from "../packs/content-pack.js";
import { type ContentPack, type PackedChange, type PackedPath, type Piece, placeOfPack } from "../packs/pack.js";
import { changeIn } from "../packs/packed-change.js";
import type { StoredPath } from "../packs/stored-path.js";
import type { Throttle } from "../packs/throttle.js";
import { type RetentionPlan, sumOf } from "../retention/plan.js";
import { assertStillExpired, type ExpiredChange, type Keepers } from "../retention/retention.js";
import { Layouts } from "../store/layouts.js";
import { objectOf, objectsOf } from "../writers/loose.js";
import { gapOf, idOf, NewPack, OvertakenError, successorOf } from "../writers/new-pack.js";
import { commitPacks } from "../writers/new-table.js";
import { ContentCopier } from "./content-copier.js";
import { ForgottenNames } from "./forgotten-names.js";
import { halvesOf } from "./halves.js";
import { bringForward, draftNameOf, draftsUnderWay } from "./rewrite-draft.js";
import { salvageTables } from "./salvage.js";

/** Finds another copy of a damaged content. Its bytes are checked when they are read. */
export type CopyOf = (content: Content, path: FilePath) => Promise<CopyReader | undefined>;

export interface Rewrite {
  readonly sources: readonly ListedPack[];
  /** The changes of the sources to leave out, and the plan by which they have expired. */
  readonly expired: readonly ExpiredChange[];
  readonly plan?: RetentionPlan | undefined;
  /** The expired changes of the sources that stay for now. */
  readonly deferred?: PackTally | undefined;
  /** Set for a purge: removes `expired` regardless of policy, even if that is only one revision of a change's two. */
  readonly isErasure?: boolean;
  /**
   * Returns the manifest without those snapshots and holds (protections for running restores) that the caller
   * overrides. The commit fails if one of the remaining ones needs a change in `expired`.
   */
  readonly keepers?: Keepers | undefined;
  /**
   * Paths to drop entirely, without a note of their removed revisions. The caller must have reserved them
   * (forgetting.ts).
   */
  readonly forgotten?: ReadonlySet<FilePath>;
  /** Set for a repair, to replace damaged contents. If it is unset, any damage fails the rewrite. */
  readonly copyOf?: CopyOf;
  /** For a repair: changes that were lost, and are added again. Their contents come from `copyOf`. */
  readonly regained?: readonly PackedChange[];
  /** False leaves loose contents in their objects. */
  readonly gathers?: boolean;
  /** For a repair: accept the loss of the changes in damaged table blocks, even if none of them can be recovered. */
  readonly acceptsLoss?: boolean;
  readonly throttle: Throttle;
  readonly nowMs: number;
}

/**
 * Replaces packs by one. Merging, retention and repair all use this operation. Throws OvertakenError.
 *
 * Invariant: the delta base of a retained revision is retained (H15). Any revision may be dropped except the newest
 * packed one of a path, on which a journal record may hold a delta. Other packs with deltas on a dropped revision are
 * rewritten first, each in its own commit, so a crash in between only leaves bytes stored twice. `replaced` maps their
 * old names to their successors.
 *
 * Each commit fails if a new pack has a delta on a dropped revision. The last one also fails if the policies have
 * changed, or a new pin, hold or snapshot needs such a revision.
 */
export async function rewrite(dependencies: HistoryDependencies, first: Manifest, wanted: Rewrite) {
  const names = new Set(wanted.sources.map(({ name }) => name));
  const { manifest, bytesFreed, replaced } = await rebaseDependents(dependencies, first, names, wanted);
  const last = await replace(dependencies, manifest, wanted, wanted.expired);
  return { ...last, bytesFreed: bytesFreed + last.bytesFreed, replaced };
}

/** Rewrites the packs outside `names` that have deltas on expired revisions. Returns the resulting manifest. */
export async function rebaseDependents(
  dependencies: HistoryDependencies,
  first: Manifest,
  names: ReadonlySet<string>,
  wanted: Pick<Rewrite, "expired" | "throttle" | "nowMs">,
) {
  const { packs, manifests } = dependencies.archive;
  const replaced = new Map<string, ListedPack>();
  let manifest = first;
  let bytesFreed = 0;
  // Sort the deltas so that the loop rewrites the pack of the oldest one last. The oldest delta inherits the bytes of
  // the removed base, and the newer deltas should then refer to it. But `DeltaRebaser` sees that two revisions share
  // bytes only while both point to the same location in a pack, that is, before the oldest gets its own copy.
  const deltas = (await deltasOn(packs, first, wanted.expired)).sort(
    (left, right) =>
      left.dependent.revision - right.dependent.revision ||
      (left.pack.times?.earliestMs ?? 0) - (right.pack.times?.earliestMs ?? 0),
  );
  for (const dependentPack of [...new Set(deltas.map(({ pack }) => pack))].reverse()) {
    if (names.has(dependentPack.name)) continue;
    const { throttle, nowMs } = wanted;
    const alone = { sources: [dependentPack], expired: [], gathers: false, throttle, nowMs };
    const handed = await replace(dependencies, manifest, alone, wanted.expired);
    replaced.set(dependentPack.name, handed.written);
    bytesFreed += handed.bytesFreed;
    ({ manifest } = await manifests.current());
    if (manifest.generation !== handed.generation) throw new OvertakenError();
  }
  return { manifest, bytesFreed, replaced };
}

/** Replaces the sources by one pack, which has no delta on any change in `going`. */
async function replace(
  dependencies: HistoryDependencies,
  manifest: Manifest,
  wanted: Rewrite,
  going: readonly ExpiredChange[],
) {
  const { sources, expired, plan, isErasure, throttle, nowMs } = wanted;
  const names = new Set(sources.map(({ name }) => name));
  if (manifest.packs.filter(({ name }) => names.has(name)).length < names.size) throw new OvertakenError();
  const operation = dependencies.incarnation.nextOperation();
  const name = draftNameOf(operation, manifest);
  draftsUnderWay.add(name);
  using _underWay = { [Symbol.dispose]: () => void draftsUnderWay.delete(name) };
  await using draft = await NewPack.begin(dependencies, manifest, 9, throttle, nowMs, operation, name);
  const { found, damaged } = await copyInto(draft, dependencies, manifest, wanted, memberOf(going));
  const origin = { manifest, sources: names, going };
  const { pack: written, generation } = await bringForward(dependencies, await draft.finish(), origin, throttle.signal);
  await commitPacks(dependencies, [written], async (before) => {
    const now = successorOf(before, generation);
    if (wanted.regained && generation !== manifest.generation) throw new OvertakenError();
    const policies = isErasure ? now.policies : plan?.manifest.policies;
    await assertStillExpired(dependencies, now, policies, expired, wanted.keepers);
    const others = now.packs.filter(({ name }) => !names.has(name));
    const erasures = isErasure ? (now.erasures ?? 0) + 1 : now.erasures;
    return { ...now, packs: [...others, written], erasures, keptForRepair: [...now.keptForRepair, ...damaged] };
  });
  return {
    ...found,
    written,
    /** The first generation that lists `written`. */
    generation: generation + 1,
    bytesFreed: sources.reduce((sum, source) => sum + storedBytesOf(source), -storedBytesOf(written)),
  };
}

/** Copies into `pack` what stays of the sources. */
export async function copyInto(
  pack: NewPack,
  dependencies: HistoryDependencies,
  manifest: Manifest,
  wanted: Rewrite,
  isGoing: ReturnType<typeof memberOf>,
) {
  const { sources, expired, plan, copyOf, throttle } = wanted;
  const { packs } = dependencies.archive;
  const names = new Set(sources.map(({ name }) => name));
  const paths = new Map<FilePath, (PackedPath | StoredPath)[]>();
  const salvaged = new Map<ListedPack, Awaited<ReturnType<typeof salvageTables>>>();
  for (const source of sources) {
    if (copyOf) salvaged.set(source, await salvageTables(packs, source, throttle, wanted.acceptsLoss ?? false));
    for await (const each of salvaged.get(source)?.paths ?? packs.storedPaths(source, { throttle })) {
      const { path } = each;
      paths.set(path, [...(paths.get(path) ?? []), each]);
    }
  }
  for (const each of wanted.regained ?? []) {
    const { path } = changeIn(each);
    const { incarnation, sequence } = partsOf(each.record.operation);
    const changes = [{ ...each, body: "lost", externalBody: "lost" } as const];
    paths.set(path, [...(paths.get(path) ?? []), { path, ranges: [], changes }]);
    pack.addSpan(incarnation, { first: sequence, last: sequence, record: 0 });
  }
  using _drawn = memory.draw("rewrite", paths.size);
  const forgottenNames = new ForgottenNames(dependencies, manifest, new Set(paths.keys()), wanted);
  const going = Map.groupBy(expired, ({ path }) => path);
  const found = { repaired: 0, lost: [...salvaged.values()].reduce((sum, { lost }) => sum + lost, 0) };
  let isNewlyLost = [...salvaged.values()].some(({ isDamaged }) => isDamaged);

  const copier = new ContentCopier(packs, pack, { checks: copyOf !== undefined, throttle });
  const addWhole: AddWhole = async (content, path, source) => {
    const own = source instanceof Error ? source : source && (await copier.add(content, source));
    if (own && !(own instanceof Error)) return own;
    if (own && !copyOf) throw own;
    const copy = await copyOf?.(content, path);
    const added = copy && (await pack.addContent(content, copy));
    const isLost = !added || added instanceof Error;
    found[isLost ? "lost" : "repaired"] += 1;
    isNewlyLost ||= isLost && own !== undefined;
    return isLost ? "lost" : added;
  };
  const count = (outcome: keyof typeof found): void => {
    found[outcome] += 1;
    isNewlyLost ||= outcome === "lost";
  };
  const keptIn = (pieces: readonly Piece[]) => copier.keptIn(pieces);
  const options = { isGoing, addWhole, keptIn, copyOf, count, throttle };
  const rebaser = new DeltaRebaser(new Layouts(packs, manifest), pack, options);
  const contentPacks = new Map<string, ContentPack>();
  /** By the name of a content pack, whether the new pack has all contents that were in it. */
  const isCarriedOver = new Map<string, boolean>();
  const parted = new Set<PackedChange>();
  const add = async (content: Content, of: PackedChange, which: "body" | "externalBody") => {
    // A loose content may stay in its object, unless its change was split in two above. Garbage collection keeps an
    // object only if it finds the change that uses it. It looks that change up by the original revision number, so it
    // could miss a half and delete the object.
    const object = wanted.gathers === false && !parted.has(of) && objectOf(of[which]);
    if (object) return pack.leave(content, object);
    const lostBefore = found.lost;
    const added = await rebaser.add(idOf(of.record, which), content, of[which]);
    const name = contentPackOf(of[which])?.name;
    if (name) isCarriedOver.set(name, found.lost === lostBefore && isCarriedOver.get(name) !== false);
    return added;
  };
  for (const path of [...paths.keys()].sort()) {
    const held = paths.get(path)!.map((each) => ("decode" in each ? each.decode() : each));
    paths.delete(path);
    const revisions = new Set(going.get(path)?.flatMap(({ first, last }) => [first, last]));
    const changes = held
      .flatMap((each) => each.changes)
      .flatMap((each) => {
        const { external, revision } = changeIn(each);
        if (!external || revisions.has(revision) === revisions.has(revision - 1)) return each;
        const halves = halvesOf(each);
        for (const half of halves) parted.add(half);
        return halves;
      });
    for (const { body, externalBody } of changes)
      for (const each of [contentPackOf(body), contentPackOf(externalBody)])
        if (each) contentPacks.set(each.name, each);
    const isForgotten = wanted.forgotten?.has(path);
    const { kept = [], gone = [] } = Object.groupBy(changes, (each) =>
      isForgotten || revisions.has(changeIn(each).revision) ? "gone" : "kept",
    );
    for (const each of gone) if (objectsOf(each).length > 0) pack.keepReceipt(each.record.operation);
    if (isForgotten) continue;
    const gaps = held.flatMap(({ ranges }) => ranges.filter(({ isRemoved }) => isRemoved));
    await pack.addPath(path, kept, [...gaps, ...gone.map(gapOf)], add);
    // Remove the revisions from the Redis index before the commit, so that a crash leaves no stale entry. If the commit
    // then fails, nothing is lost: packed revisions are readable without Redis.
    if (revisions.size > 0) await dependencies.forget(path, [...revisions]);
  }
  for (const source of sources) {
    for await (const stored of salvaged.get(source)?.receipts ?? packs.receipts(source, { throttle }))
      pack.addReceipt(await forgottenNames.removeFrom(stored));
    for (const [incarnation, span] of Object.entries(source.spans)) pack.addSpan(incarnation, span);
  }
  // The manifest keeps an estimate of the expired data in each pack, which triggers the pack's next rewrite. Carry over
  // what this rewrite has not removed. Retention does not count those changes again, so without the estimate they would
  // stay indefinitely.
  const left = manifest.packs.filter((each) => names.has(each.name) && !plan?.covers(manifest, each));
  pack.expired = sumOf([...left.map((each) => each.expired), wanted.deferred]);
  // What a repair has given up may read again later, so its content packs stay with the damaged pack (I19). Those
  // whose contents were repaired are of no further use.
  for (const source of isNewlyLost ? sources : [])
    for await (const each of packs.contentPacks(source, { onDamage: () => undefined }))
      contentPacks.set(each.name, each);
  const { kept = [], released = [] } = Object.groupBy(pack.unreferenced(contentPacks.values()), ({ name }) =>
    isNewlyLost && !isCarriedOver.get(name) ? "kept" : "released",
  );
  await pack.release(released);
  const damaged = isNewlyLost ? [...sources, ...kept].map(({ name }) => placeOfPack(name)) : [];
  return { found, damaged };
}
