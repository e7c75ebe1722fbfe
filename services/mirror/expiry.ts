import { isClosed } from "../history/coordination/members.js";
import type { Manifest } from "../history/manifest/manifest.js";
import { numberOf } from "../history/manifest/manifests.js";
import { eachOf } from "../model/async/each.js";
import { incarnationOfChain } from "../monitoring/audit/segment.js";
import { type MirroredSegment, mirroredSegments, pieceKey } from "./audit-pieces.js";
import { ContentLists, listKeyOf } from "./content-lists.js";
import { type MirrorDependencies, TRANSFERS_PARALLEL } from "./dependencies.js";
import { holds, isOutOfReach } from "./reader.js";
import { isPartBefore } from "./schedule-parts.js";
import { sealed } from "./sealed.js";
import { filesOf, isContentKey, type MirrorState, namesListedIn, ownerOfKey, type StateName } from "./state.js";

const DAY_MS = 24 * 3_600_000;
/** Matches the keys of packs, head tables and objects that Safefile uploads. Other files are never removed. */
const OWN_FILE = /^(packs|objects)\/\d+\.[0-9A-Z]{26}\.\d+[^/]*$/;

export interface ExpiryCounts {
  readonly states: number;
  readonly files: number;
  readonly sizeBytes: number;
}

export const NOTHING_EXPIRED: ExpiryCounts = { states: 0, files: 0, sizeBytes: 0 };

/**
 * Garbage-collects the mirror: old states (mirrored manifests), the files that only they need, and old audit segments.
 *
 * Invariant: every remaining state keeps all its files. States are removed first, and if the store refuses that, no
 * file is removed. A file's name begins with the manifest generation G in which it was written, and the file can only
 * be added to the manifest in generation G or G + 1. So if the oldest kept state is newer than G and does not list the file,
 * no later state lists it either, and the file can be removed. Each step may therefore be interrupted, and may run
 * concurrently with an upload.
 *
 * The same holds for a content pack, by the generation of the pack with which it came: once no pack refers to it, no
 * later one does. Only a repair can add an old pack again, and `afterRepairs` finds those packs.
 *
 * The invariant has one exception: if a state between the oldest and the newest was already incomplete when it was
 * uploaded, a manual prune may remove more of its files.
 */
export class Expiry {
  constructor(private readonly dependencies: MirrorDependencies) {}

  /** Removes what is older than `mirrorKeepMs`. Ages are measured by `time`, which ignores jumps of the wall clock. */
  async run(signal: AbortSignal): Promise<void> {
    const { time, limits, store } = this.dependencies;
    await this.removeStates(time.nowMs - limits.mirrorKeepMs, signal);
    await this.expireAudit(signal);
    await store.removeDrafts(time.nowMs - DAY_MS, signal);
  }

  /**
   * Removes old states and their files. The state that was current at `sinceMs` is kept, and so are all later states.
   *
   * If `present`, the volume's current manifest, is given, the leftovers of failed uploads are removed too, unless
   * `present` lists them. The caller must then ensure that no replica is still uploading an older manifest, whose files
   * would look like such leftovers.
   */
  async removeStates(sinceMs: number, signal: AbortSignal, present?: Manifest): Promise<ExpiryCounts> {
    const { reader, store, sealer } = this.dependencies;
    const names = await reader.names(signal);
    const old = names.filter(({ timeMs, isPartial }) => timeMs <= sinceMs && !isPartial);
    const counted = await reader.firstOf(old, signal);
    const at = names.findIndex(({ key }) => key === counted?.key);
    const oldest = counted ?? (await reader.firstOf(names.toReversed(), signal));
    if (oldest?.format.volumeId !== sealer.volumeId) return NOTHING_EXPIRED;
    const newest = names[0] && names[0].key !== oldest.key ? await reader.open(names[0], signal) : oldest;
    const inventory = await reader.inventory(signal);
    // Remove nothing if both `oldest` and `newest` lack files: an earlier state may be the only complete one.
    const lists = new ContentLists(reader, this.dependencies.archive.packs, signal);
    const isWhole = async (state: MirrorState): Promise<boolean> =>
      [...filesOf(state), ...(await lists.of(state.manifest.packs)).files].every((file) => holds(inventory, file));
    if (!(await isWhole(newest)) && !(await isWhole(oldest))) return NOTHING_EXPIRED;
    const states = at < 0 ? [] : names.slice(at + 1).reverse();
    // If the store refuses these deletes, this throws before any file is removed, so the states stay complete.
    await eachOf(states, TRANSFERS_PARALLEL, ({ key }) => store.remove(key, signal));
    // The oldest state lists all needed files of earlier generations (see the class comment), unless a repair has
    // brought an old pack back. So the files of the newest state are kept explicitly, too.
    const needed = new Set([oldest, newest].flatMap(filesOf).map(({ key }) => key));
    const packs = [oldest.manifest, newest.manifest, present].flatMap((manifest) => manifest?.packs ?? []);
    for await (const state of this.afterRepairs(names, oldest, signal)) {
      const isOld = (name: string): boolean => numberOf(name) < oldest.manifest.generation;
      for (const { key } of filesOf(state)) if (isOld(ownerOfKey(key))) needed.add(key);
      packs.push(...state.manifest.packs.filter(({ name }) => isOld(name)));
    }
    const contents = await lists.of(packs);
    for (const key of [...contents.files.map(({ key }) => key), ...packs.map(listKeyOf)]) needed.add(key);
    // A pack whose list is unknown may refer to any content pack that is no newer than itself.
    const doubted = contents.unknown.reduce((most, { name }) => Math.max(most, numberOf(name)), -1);
    const { generation } = present ?? oldest.manifest;
    const coming = new Set(present && namesListedIn(present));
    const files = [...inventory].filter(
      ([key]) =>
        OWN_FILE.test(key) &&
        numberOf(ownerOfKey(key)) < generation &&
        !needed.has(key) &&
        !(isContentKey(key) && numberOf(ownerOfKey(key)) <= doubted) &&
        !coming.has(ownerOfKey(key)),
    );
    files.push(...[...inventory].filter(([key]) => isPartBefore(key, oldest) && !needed.has(key)));
    await eachOf(files, TRANSFERS_PARALLEL, ([key]) => store.remove(key, signal));
    return {
      states: states.length,
      files: files.length,
      sizeBytes: files.reduce((sum, [, { sizeBytes }]) => sum + sizeBytes, 0),
    };
  }

  /**
   * Yields the states after repairs, which may list files from before the generation of `oldest` again. Reading
   * all states would take thousands of downloads. But no replica runs during a repair, so the next state's manifest is
   * written by a new incarnation (a run of a process). It is enough to read the first state of each incarnation.
   */
  private async *afterRepairs(names: readonly StateName[], oldest: MirrorState, signal: AbortSignal) {
    const writerOf = ({ manifestName }: StateName) => manifestName.split(".")[1];
    const later = names.filter((name) => name.key > oldest.key && writerOf(name) !== writerOf(oldest)).reverse();
    for (const ofWriter of Map.groupBy(later, writerOf).values()) {
      const state = await this.dependencies.reader.firstOf(ofWriter, signal).catch((error: unknown) => {
        // An archived state, or one under an unknown key, must not keep purged contents in the mirror.
        if (!isOutOfReach(error)) throw error;
      });
      if (state) yield state;
    }
  }

  private async expireAudit(signal: AbortSignal): Promise<void> {
    const { volume, store, time, limits } = this.dependencies;
    const segments = await mirroredSegments(store, signal);
    for (const [at, segment] of segments.entries()) {
      const { place, firstMs, pieces } = segment;
      const chain = place.split("/")[1]!;
      // Remove a segment only if it is both expired and gone from the volume. The age check keeps a wiped audit trail
      // on the volume from causing the deletion of the mirror's copy. DAY_MS is the longest time that a segment spans.
      const isOld = firstMs + DAY_MS + limits.auditKeepMs + limits.mirrorKeepMs < time.nowMs;
      if (isOld && !(await volume.stat(volume.control(place))))
        await eachOf(pieces, TRANSFERS_PARALLEL, ({ key }) => store.remove(key, signal));
      else if (pieces.length < 2) continue;
      else if (segments[at + 1]?.place.includes(`/${chain}/`) || (await isClosed(volume, incarnationOfChain(chain))))
        await this.join(segment, signal);
    }
  }

  /**
   * Merges the pieces (separately uploaded byte ranges) of a finished audit segment into one file. The bytes are read
   * from the mirror, because the volume's copy may have been tampered with.
   */
  private async join(segment: MirroredSegment, signal: AbortSignal): Promise<void> {
    const { reader, store, sealer } = this.dependencies;
    const { place, sizeBytes, cover, pieces } = segment;
    const { bytes, problem } = await reader.segment(segment, signal);
    if (problem) return;
    const key = pieceKey(place, 0, sizeBytes);
    if (cover.length > 1) await store.put(key, sealed(sealer, key, [bytes]), signal);
    const covered = pieces.filter((piece) => piece.key !== key && piece.to <= sizeBytes);
    await eachOf(covered, TRANSFERS_PARALLEL, (piece) => store.remove(piece.key, signal));
  }
}
