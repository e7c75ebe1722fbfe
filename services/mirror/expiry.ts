import { isClosed } from "../history/coordination/members.js";
import type { Manifest } from "../history/manifest/manifest.js";
import { numberOf } from "../history/manifest/manifests.js";
import { eachOf } from "../model/each.js";
import { incarnationOfChain } from "../monitoring/audit/segment.js";
import { type MirroredSegment, mirroredSegments, pieceKey } from "./audit-pieces.js";
import { type MirrorDependencies, TRANSFERS_PARALLEL } from "./dependencies.js";
import { holds } from "./reader.js";
import { sealed } from "./sealed.js";
import { filesOf, ownerOfKey } from "./state.js";

const DAY_MS = 24 * 3_600_000;
/** The names that a shipper gives. Any other file in the mirror stays. */
const OWN_FILE = /^(packs|objects)\/\d+\.[0-9A-Z]{26}\.\d+[^/]*$/;

export interface ExpiryCounts {
  readonly states: number;
  readonly files: number;
  readonly sizeBytes: number;
}

export const NOTHING_EXPIRED: ExpiryCounts = { states: 0, files: 0, sizeBytes: 0 };

/** Removes from the mirror what it no longer has to keep. Each step may break off, and may run beside a shipper. */
export class Expiry {
  constructor(private readonly dependencies: MirrorDependencies) {}

  /** In the background: by `mirrorKeepMs`, and by the trusted time, which a jump of the clock does not move. */
  async run(signal: AbortSignal): Promise<void> {
    const { time, limits, store } = this.dependencies;
    await this.removeStates(time.nowMs - limits.mirrorKeepMs, signal);
    await this.expireAudit(signal);
    await store.removeDrafts(time.nowMs - DAY_MS, signal);
  }

  /**
   * Keeps the state that counted at `sinceMs`, and all later ones. So a state expires by the time of its successor.
   * With `present`, which no round may be behind, it also removes what failed rounds have sent and the volume has replaced.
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
    // Otherwise an earlier state may be the only one that a rebuild can use.
    if (![oldest, newest].some((state) => filesOf(state).every((file) => holds(inventory, file))))
      return NOTHING_EXPIRED;
    const states = at < 0 ? [] : names.slice(at + 1).reverse();
    // If the store refuses this, their files stay, too: each state that is left is whole.
    await eachOf(states, TRANSFERS_PARALLEL, ({ key }) => store.remove(key, signal));
    // A file enters only the manifest after the generation in its name. So no later state can name one of these.
    // But a repair may have brought an old pack back.
    const needed = new Set([oldest, newest].flatMap(filesOf).map(({ key }) => key));
    const { generation } = present ?? oldest.manifest;
    const coming = new Set([...(present?.packs ?? []), ...(present?.heads ?? [])].map(({ name }) => name));
    const files = [...inventory].filter(
      ([key]) =>
        OWN_FILE.test(key) &&
        numberOf(ownerOfKey(key)) < generation &&
        !needed.has(key) &&
        !coming.has(ownerOfKey(key)),
    );
    await eachOf(files, TRANSFERS_PARALLEL, ([key]) => store.remove(key, signal));
    return {
      states: states.length,
      files: files.length,
      sizeBytes: files.reduce((sum, [, { sizeBytes }]) => sum + sizeBytes, 0),
    };
  }

  private async expireAudit(signal: AbortSignal): Promise<void> {
    const { volume, store, time, limits } = this.dependencies;
    const segments = await mirroredSegments(store, signal);
    for (const [at, segment] of segments.entries()) {
      const { place, firstMs, pieces } = segment;
      const chain = place.split("/")[1]!;
      // A segment has the entries of a day at most. Age decides, so that a wiped trail does not reach the mirror.
      const isOld = firstMs + DAY_MS + limits.auditKeepMs + limits.mirrorKeepMs < time.nowMs;
      if (isOld && !(await volume.stat(volume.control(place))))
        await eachOf(pieces, TRANSFERS_PARALLEL, ({ key }) => store.remove(key, signal));
      else if (pieces.length < 2) continue;
      else if (segments[at + 1]?.place.includes(`/${chain}/`) || (await isClosed(volume, incarnationOfChain(chain))))
        await this.join(segment, signal);
    }
  }

  /** Replaces the pieces of a finished segment by one. It reads the mirror's bytes: the volume's may have been changed. */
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
