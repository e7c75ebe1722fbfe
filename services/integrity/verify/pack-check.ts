import { isRefusal } from "../../errors/index.js";
import { BlockKind } from "../../history/packs/block.js";
import { contentPackOf } from "../../history/packs/content-pack.js";
import { isPackDamage } from "../../history/packs/failures.js";
import {
  type DeltaBody,
  isDelta,
  PACKS_DIRECTORY,
  PackDamagedError,
  type PackedBody,
  PackMissingError,
  type PackRef,
} from "../../history/packs/pack.js";
import { runsOf } from "../../history/packs/pack-file.js";
import { heldIn, type RevisionContent } from "../../history/packs/packed-change.js";
import type { Packs } from "../../history/packs/packs.js";
import { stampOf } from "../../history/packs/stamp.js";
import type { StoredChange, StoredRevision } from "../../history/packs/stored-change.js";
import type { StoredPath } from "../../history/packs/stored-path.js";
import { eachOf } from "../../model/async/each.js";
import { asHint } from "../../model/async/hint.js";
import { isFromBase, lengthOf } from "../../model/delta.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import { objectNameOf } from "../../storage/objects/store.js";
import { originalsOf } from "../../volume/store/originals.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { codeOf } from "../../volume/volume.js";
import { BLOCKS_PARALLEL, type ContentDamage, damageInContentPack } from "./content-check.js";
import { IntactCopies } from "./copies.js";
import type { VerifyContext } from "./delta-check.js";
import { type Finding, FROM_BACKUP } from "./finding.js";
import { freshPacks, matches } from "./scope.js";

interface Damage {
  /** The descriptions of damage in the pack file, by byte offset. */
  readonly problems: Map<number, string>;
  /** Revisions with part of their content in a damaged block. */
  readonly hit: RevisionContent[];
  /** The damaged content packs that the pack refers to, and the revisions in each. */
  readonly contents: Map<string, { readonly damage: ContentDamage; readonly hit: RevisionContent[] }>;
  /** Revisions whose content was already lost when this pack was written, or whose delta base is damaged. */
  readonly lost: RevisionContent[];
  isMissing: boolean;
}

/**
 * Verifies a pack's blocks against their digests, and repairs what it can. The contents need not be hashed again, since
 * their digests were checked when the pack was written. For a small subtree, `paths` lists its paths, so that they can
 * be looked up without a full scan. Returns "replaced" if compaction has replaced the pack meanwhile.
 */
export async function* checkPack(
  scope: VerifyContext,
  pack: PackRef,
  paths?: readonly FilePath[],
): AsyncGenerator<Finding, unknown> {
  const storeName = `${PACKS_DIRECTORY}/${pack.name}`;
  let damage = await damageIn(scope, pack, paths);
  const again = (): Promise<Damage> => {
    scope.deltas.forget();
    // `scope.takes` also counts revisions. The first pass has counted them unless the pack was missing, so do not count
    // them twice.
    const takes = damage.isMissing ? scope.takes : (path: FilePath) => isWithin(path, scope.tree);
    return damageIn({ ...scope, takes }, pack, paths);
  };
  const isBroken = damage.isMissing || damage.problems.size > 0;
  const fetched =
    isBroken && !scope.dryRun ? await scope.history.packWanted.emit(pack.name, scope.signal)[0] : undefined;
  if (fetched && fetched.result !== "absent") {
    const [[offset, what] = [0, ""]] = damage.problems;
    const found = damage.isMissing ? `${storeName} is missing.` : `${storeName} is damaged at byte ${offset}: ${what}.`;
    const finding = { problem: damage.isMissing ? "MISSING" : "CORRUPT", storeName, offset } as const;
    // While the mirror is unreachable, do not rewrite the pack: that would give up revisions that the mirror may have.
    if (fetched.result === "away")
      return yield { ...finding, message: `${found} ${fetched.why} Verify again when it works.` };
    // The pack has been fetched from the mirror, by this call ("fetched") or a concurrent one ("sound"). Check again.
    damage = await again();
    if (!damage.isMissing && damage.problems.size === 0)
      yield { ...finding, repaired: true, message: `${found} It was fetched from the mirror.` };
  }
  if ((yield* fetchContentPacks(scope, damage)) === "away") return;
  if (damage.lost.length > 0 && (yield* fetchDeltaBases(scope))) damage = await again();
  // The rewrite below reads the real files, so their bad blocks must be gone by then.
  yield* scope.blocks.salvageKnown();
  const { problems, hit, contents, lost, isMissing } = damage;
  // Report damage only if the manifest still lists the pack. Compaction may have replaced and deleted it (H6).
  if (!isMissing && problems.size + contents.size + lost.length === 0) return;
  if (!(await counts(scope, pack))) return "replaced";
  if (isMissing) return yield { problem: "MISSING", storeName, message: `${storeName} is missing. ${FROM_BACKUP}` };

  const result = scope.dryRun ? undefined : await repair(scope, pack, damage);
  const repaired = result?.isWhole ?? false;
  const next = repaired ? " The pack was written again." : scope.dryRun ? "" : ` ${FROM_BACKUP}`;
  for (const [offset, what] of [...problems].sort(([one], [other]) => one - other)) {
    const message = `${storeName} is damaged at byte ${offset}: ${what}.${next}`;
    yield { problem: "CORRUPT", storeName, offset, repaired, message };
  }
  const findingOf = (held: RevisionContent, what: string, advice: string): Finding => {
    const repaired = result?.saved.has(held) ?? false;
    const message = what + (repaired ? " It was stored again from another copy." : advice);
    return { problem: "CORRUPT", path: held.path, revision: held.revision, storeName, repaired, message };
  };
  const advice = " Write a copy of it to any path of the volume, and verify again.";
  for (const held of hit)
    yield findingOf(held, `The content lies in a damaged block of ${storeName}.`, scope.dryRun ? "" : advice);
  for (const { damage: found, hit: inIt } of contents.values())
    for (const held of inIt)
      yield {
        ...findingOf(held, found.message, scope.dryRun ? "" : advice),
        problem: found.problem,
        storeName: found.storeName,
      };
  for (const held of lost)
    yield { ...findingOf(held, "The content was lost to earlier damage.", advice), isSequel: true };
  return undefined;
}

/**
 * Fetches the damaged content packs from the mirror, and takes those that are sound then out of `damage`. Returns "away"
 * if the mirror is unreachable: a rewrite would then give up revisions that the mirror may have.
 */
async function* fetchContentPacks(scope: VerifyContext, damage: Damage): AsyncGenerator<Finding, "away" | undefined> {
  let result: "away" | undefined;
  for (const [name, { damage: found }] of scope.dryRun ? [] : damage.contents) {
    const fetched = await scope.history.packWanted.emit(name, scope.signal)[0];
    if (!fetched || fetched.result === "absent") continue;
    if (fetched.result === "away") {
      result = "away";
      yield { ...found, message: `${found.message} ${fetched.why} Verify again when it works.` };
      continue;
    }
    damage.contents.delete(name);
    scope.deltas.forget();
    yield { ...found, repaired: true, message: `${found.message} It was fetched from the mirror.` };
  }
  return result;
}

/**
 * Fetches all damaged packs from the mirror, once per run: a content may seem lost only because its delta base is in a
 * damaged pack that is not checked yet. True if any pack was fetched.
 */
async function* fetchDeltaBases(scope: VerifyContext): AsyncGenerator<Finding, boolean> {
  const { history, deltas } = scope;
  if (scope.dryRun || deltas.hasFetchedBases) return false;
  deltas.hasFetchedBases = true;
  let isAnyBack = false;
  for (const { name, sizeBytes } of (await scope.manifest()).packs) {
    const answer = await history.packWanted.emit(name, scope.signal)[0];
    if (!answer) break;
    await scope.throttle.spend(sizeBytes);
    if (answer.result !== "fetched") continue;
    isAnyBack = true;
    const storeName = `${PACKS_DIRECTORY}/${name}`;
    const message = `${storeName} was damaged or missing. It was fetched from the mirror.`;
    yield { problem: "CORRUPT", storeName, repaired: true, message };
  }
  return isAnyBack;
}

async function damageIn(scope: VerifyContext, pack: PackRef, paths: readonly FilePath[] | undefined): Promise<Damage> {
  const damage: Damage = { problems: new Map(), hit: [], contents: new Map(), lost: [], isMissing: false };
  await inspect(scope, pack, paths, damage).catch((error: unknown) => {
    if (error instanceof PackMissingError) damage.isMissing = true;
    else note(damage, error, 0);
  });
  return damage;
}

const counts = async (scope: VerifyContext, pack: PackRef): Promise<boolean> =>
  (await scope.manifest()).packs.some(({ name }) => name === pack.name);

function note({ problems }: Damage, error: unknown, offset: number): void {
  if (error instanceof PackDamagedError) problems.set(error.offset, error.what);
  else if (isUnreadable(error)) problems.set(offset, `the volume answers ${codeOf(error)}`);
  else throw error;
}

/** Looks up `paths` in a pack. Undefined if a record is damaged; the caller then scans the whole pack. */
async function lookUp(scope: VerifyContext, packs: Packs, pack: PackRef, paths: readonly FilePath[]) {
  const found: StoredPath[] = [];
  try {
    for (const path of paths) {
      scope.signal.throwIfAborted();
      const held = await packs.storedPath(pack, path);
      if (held) found.push(held);
    }
    return found;
  } catch (error) {
    if (!(error instanceof PackDamagedError) && !isUnreadable(error)) throw error;
    return undefined;
  }
}

async function inspect(
  scope: VerifyContext,
  pack: PackRef,
  paths: readonly FilePath[] | undefined,
  damage: Damage,
): Promise<void> {
  using packs = freshPacks(scope);
  const file = await packs.file(pack);
  const checked = new Set<number>();
  const isSound = async (number: number): Promise<boolean> => {
    const block = file.blocks[number]!;
    if (!checked.has(number)) {
      checked.add(number);
      await file.check(block).catch((error: unknown) => note(damage, error, block.offset));
      await scope.read(block.length);
    }
    return !damage.problems.has(block.offset);
  };
  const records = file.blocksOf(BlockKind.revisions);
  // Each lookup reads a block or two. So look up the paths only if they are fewer than the blocks that a scan reads.
  const found = paths && paths.length + 1 < records.length ? await lookUp(scope, packs, pack, paths) : undefined;
  const blocks = found ? [] : scope.tree === "" ? file.blocks : records;
  await eachOf(runsOf(blocks), BLOCKS_PARALLEL, async (run) => {
    // The blocks of a run that fails are checked one by one, which finds each one at fault.
    if (run.length > 1 && (await asHint(file.checkRun(run).then(() => true)))) {
      for (const { number } of run) checked.add(number);
      await scope.read(lengthOf(run));
    } else for (const { number } of run) await isSound(number);
  });
  const isAllSound = checked.size === file.blocks.length && damage.problems.size === 0;
  if (isAllSound) scope.sound.add(pack.name);

  /** The list of `damage` that a revision belongs in; undefined if its content is whole. */
  const listFor = async ({ content, body }: StoredRevision): Promise<RevisionContent[] | undefined> => {
    if (body === "lost") return damage.lost;
    const contentPack = contentPackOf(body);
    if (contentPack && !scope.sound.has(contentPack.name)) {
      const { name } = contentPack;
      if (damage.contents.has(name)) return damage.contents.get(name)?.hit;
      const found = await scope.sound.damageIn(name, contentPack, () => damageInContentPack(scope, contentPack));
      if (found) return damage.contents.set(name, { damage: found, hit: [] }).get(name)?.hit;
    }
    let isWhole = true;
    for (const block of isAllSound ? [] : blocksOf(body)) if (!(await isSound(block))) isWhole = false;
    if (isDelta(body))
      return !isWhole
        ? damage.hit
        : hasSoundBase(scope, body) || (await scope.deltas.isWhole(body))
          ? undefined
          : damage.lost;
    // Block digests do not cover content in a separate object file, so read it, which verifies it.
    if (content && body[0]?.object) {
      const failureOfRead = () =>
        matches(scope, content, packs.read(content, body)).then(
          () => undefined,
          (error: unknown) => ({ error }),
        );
      const failure = await scope.sound.damageIn(objectNameOf(body[0].object), content, failureOfRead);
      if (failure) note(damage, failure.error, 0);
      isWhole &&= !failure;
    }
    return isWhole ? undefined : damage.hit;
  };
  /** True for nearly all revisions, which spares them the promises of `listFor`. */
  const isSurelyWhole = (body: PackedBody): boolean =>
    isAllSound &&
    body !== "lost" &&
    !contentPackOf(body) &&
    (isDelta(body) ? hasSoundBase(scope, body) : !body[0]?.object);
  const isLarge = stampOf(pack) !== undefined;
  const scan = { throttle: scope.throttle, onDamage: (error: unknown) => note(damage, error, 0) };
  for await (const batch of found ? [found] : packs.storedBatches(pack, scan))
    for (const { changes } of batch) {
      // Bases come before their dependents, and findings name the newest revision first.
      const bad: [list: RevisionContent[], held: RevisionContent][] = [];
      for (const change of changes) {
        const { operation, path, revisions, isCaptured } = change;
        for (const each of scope.takes(path, revisions.length, !isLarge && !isCaptured) ? revisions : []) {
          const list = each.content && !isSurelyWhole(each.body) ? await listFor(each) : undefined;
          if (list) bad.push([list, decodedIn(change, each)]);
          const soundBytes = list ? 0 : (each.content?.sizeBytes ?? 0);
          scope.seen.add({ operation, path, revision: each.revision }, isCaptured, soundBytes);
        }
      }
      for (const [list, held] of bad.reverse()) list.push(held);
    }
}

/** Whether this run has already found that all bytes read which a delta takes from its base. */
function hasSoundBase({ seen }: VerifyContext, { deltaBase, runs }: DeltaBody): boolean {
  const soundBytes = seen.soundBytesOf(deltaBase);
  return soundBytes > 0 && runs.every((run) => !isFromBase(run) || run.offset + run.length <= soundBytes);
}

const decodedIn = (change: StoredChange, { revision }: StoredRevision): RevisionContent =>
  heldIn(change.decode()).find((held) => held.revision === revision)!;

function blocksOf(body: PackedBody): number[] {
  if (contentPackOf(body)) return [];
  if (isDelta(body)) return body.runs.flatMap(({ source }) => source ?? []);
  return body === "lost" ? [] : body.flatMap(({ block, object }) => (object ? [] : block));
}

interface Repair {
  /** The revisions whose content the repair has recovered. */
  readonly saved: ReadonlySet<RevisionContent>;
  /** Whether the repair has recovered every revision that the pack's damage affected. */
  readonly isWhole: boolean;
}

/** Rewrites the pack, using intact copies of its damaged contents. Undefined if the pack was not rewritten. */
async function repair(
  scope: VerifyContext,
  pack: PackRef,
  { problems, hit: inPack, contents, lost }: Damage,
): Promise<Repair | undefined> {
  const { history } = scope;
  const hit = [...inPack, ...[...contents.values()].flatMap((each) => each.hit)];
  const wanted = [...hit, ...lost];
  const damaged = [...(problems.size > 0 ? [`${PACKS_DIRECTORY}/${pack.name}`] : []), ...contents.keys()];
  // The zeros of a salvaged pack may still be filled from its original, so only a person gives them up.
  for (const name of scope.isUnattended ? damaged : [])
    if ((await originalsOf(scope.volume, name)).length > 0) return undefined;
  using copies = await IntactCopies.search(scope, wanted);
  // Rewrite a damaged pack even if no intact copy was found. Otherwise retention could not remove any revision from it.
  let isWorthIt = damaged.length > 0;
  for (const { content } of lost) isWorthIt ||= (await copies.of(content)) !== undefined;
  if (!isWorthIt) return undefined;
  const written = await history
    .repack(pack.name, (content) => copies.of(content), scope.signal)
    .catch((error: unknown) => {
      if (!isPackDamage(error) && !isUnreadable(error) && !isRefusal(codeOf(error))) throw error;
    });
  if (!written) return undefined;
  const saved = new Set<RevisionContent>();
  for (const held of wanted) if (await hasBytes(scope, held)) saved.add(held);
  // `hit` may be incomplete if the pack's block directory is damaged. So also check the rewrite's own count of lost
  // contents (`written.lost`): it must not exceed the earlier losses that remain unrecovered.
  const isWhole =
    hit.every((held) => saved.has(held)) && written.lost <= lost.filter((held) => !saved.has(held)).length;
  return { saved, isWhole };
}

async function hasBytes(scope: VerifyContext, { path, revision }: RevisionContent): Promise<boolean> {
  for (const pack of (await scope.manifest()).packs.toReversed()) {
    const found = await scope.history.packs.find(pack, path, { revision }).catch((error: unknown) => {
      if (!isPackDamage(error) && !isUnreadable(error)) throw error;
    });
    if (!found) continue;
    const body = heldIn(found).find((held) => held.revision === revision)?.body ?? "lost";
    return isDelta(body) ? await scope.deltas.isWhole(body) : body !== "lost";
  }
  return false;
}
