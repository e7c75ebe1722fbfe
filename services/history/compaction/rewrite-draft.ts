/**
 * A pack is named after a generation of the manifest, and can be committed only on top of that generation. During a
 * long rewrite, other replicas and tasks keep advancing the generation, so the commit would keep failing. A rewrite
 * therefore writes a "draft", whose name has no generation, and renames it into the current generation at the end.
 *
 * The rewrite must still restart if any of these has happened meanwhile:
 *
 * - A pack was replaced.
 * - A new pack has a delta against a revision that the rewrite drops.
 * - Retention has changed its estimate of the expired data in a source pack.
 * - The generation has changed between the check of these conditions and the commit.
 *
 * The sweep (garbage collection) removes a draft once its writer has ended. It also does so after an "erasure", in
 * which revisions were purged or whole paths were removed.
 */
import { isDeepStrictEqual } from "node:util";
import type { OperationId } from "../../model/operation.js";
import { currentTask } from "../../scheduler/task.js";
import { waitForReplica } from "../../scheduler/waits.js";
import { renameOnce } from "../../volume/network/repeats.js";
import { deltasOn } from "../deltas/dependents.js";
import type { HistoryDependencies } from "../dependencies.js";
import type { ListedPack, Manifest } from "../manifest/manifest.js";
import type { Current, Manifests } from "../manifest/manifests.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import type { ExpiredChange } from "../retention/retention.js";
import { OvertakenError } from "../writers/new-pack.js";
import { DRAFT, discard } from "../writers/new-table.js";

const CUT_WAIT_MS = 5_000;
const NAME = /^draft\.([0-9A-Z]{26}\.[0-9]+)\.([0-9]+)\.rewrite$/;

export const draftNameOf = (operation: OperationId, { erasures = 0 }: Manifest): string =>
  `${DRAFT}.${operation}.${erasures}.rewrite`;

/** The drafts that this process is writing. Their task may pause, and the sweep of another task must leave them. */
export const draftsUnderWay = new Set<string>();

export const isRewriteDraft = (name: string): boolean => NAME.test(name);

/** Whether `name` is a draft that began before an erasure. It may hold erased revisions, and can never be committed. */
export const isErasedDraft = (name: string, { erasures = 0 }: Manifest): boolean =>
  Number(NAME.exec(name)?.[2] ?? erasures) < erasures;

/** The final name of a draft that is committed on top of `generation`. Other names are returned unchanged. */
export const nameIn = (generation: number, name: string): string => name.replace(NAME, `${generation}.$1`);

/** What a draft was made from. */
export interface DraftOrigin {
  readonly manifest: Manifest;
  /** The names of the packs that it replaces. */
  readonly sources: ReadonlySet<string>;
  /** The changes that are about to be removed, from any pack. */
  readonly going: readonly ExpiredChange[];
}

/** Durably renames a finished draft into the current generation. On failure removes it. Throws OvertakenError. */
export async function bringForward(
  dependencies: HistoryDependencies,
  draft: ListedPack,
  origin: DraftOrigin,
  signal: AbortSignal | undefined,
) {
  const { volume, archive } = dependencies;
  const locationOf = ({ name }: ListedPack) => volume.control(`${PACKS_DIRECTORY}/${name}`);
  let pack = draft;
  try {
    if (currentTask()?.pausable) await yieldToCut(dependencies.archive.manifests, signal);
    // Make the manifest durable before naming a pack after its generation. If a power cut kept the pack and lost the
    // manifest, the older manifest would be mistaken for one that was restored from a backup.
    const { manifest } = await archive.manifests.durable();
    const { generation } = manifest;
    if (generation !== origin.manifest.generation && !(await stillFits(dependencies, origin, manifest)))
      throw new OvertakenError();
    pack = { ...draft, name: nameIn(generation, draft.name) };
    await renameOnce(volume, locationOf(draft), locationOf(pack));
    await volume.syncDirectory(volume.control(PACKS_DIRECTORY));
    return { pack, generation };
  } catch (error) {
    // An error from this cleanup would mask the first one. The next sweep removes a file that stays.
    await discard(dependencies, [draft, pack]).catch(() => undefined);
    throw error;
  }
}

/**
 * Waits a limited time for a snapshot that is packing the journals up to its consistent cut (`instant`). Committing the
 * draft now would force that packing to restart, whereas the draft stays valid if the snapshot goes first.
 */
async function yieldToCut(manifests: Manifests, signal: AbortSignal | undefined): Promise<void> {
  const { instant } = (await manifests.current()).manifest;
  if (!instant?.struck) return;
  const makerIn = ({ manifest }: Current) => (manifest.instant?.id === instant.id ? instant.incarnation : undefined);
  await waitForReplica("instant", { msMax: CUT_WAIT_MS, signal }, () => manifests.current(), makerIn);
}

async function stillFits({ archive }: HistoryDependencies, origin: DraftOrigin, now: Manifest): Promise<boolean> {
  const { manifest, sources, going } = origin;
  const added = new Map(now.packs.map((pack) => [pack.name, pack]));
  for (const { name, expired } of manifest.packs) {
    // The manifest keeps an estimate of the expired data in each pack. If a source's estimate has changed, the draft
    // has inherited an outdated one, and the newly expired changes might never be removed (H14).
    if (sources.has(name) && !isDeepStrictEqual(added.get(name)?.expired, expired)) return false;
    // No pack may have been replaced: any of them may hold a delta base of the draft (H15).
    if (!added.delete(name)) return false;
  }
  const deltas = await deltasOn(archive.packs, { ...now, packs: [...added.values()] }, going);
  return deltas.length === 0;
}
