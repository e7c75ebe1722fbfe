import { readAt } from "../history/packs/bytes.js";
import { eachOf } from "../model/async/each.js";
import { isCall } from "../monitoring/audit/entry.js";
import { chainsOn, readSegment, type Segment, segmentsOf } from "../monitoring/audit/segment.js";
import { unless } from "../volume/volume.js";
import { mirroredSegments, pieceKey } from "./audit-pieces.js";
import { type MirrorDependencies, TRANSFERS_PARALLEL } from "./dependencies.js";
import { isForeignObject, isOutOfReach } from "./reader.js";
import { sealed } from "./sealed.js";

interface Tail {
  readonly segment: Segment;
  readonly from: number;
  readonly sizeBytes: number;
  /** The segment is the last of its audit chain, so it may still grow. */
  readonly isOpen: boolean;
}

/**
 * Uploads new audit entries to the mirror. Each run of a replica writes one hash chain of entries, in append-only files
 * called segments. The unsent tail of a segment is uploaded as a separate mirror file, called a piece.
 */
export class AuditShipper {
  /** By segment name: how many bytes the mirror has. Infinity if the segment is closed and fully uploaded. */
  private shipped: Map<string, number> | undefined;
  /** For each segment: the offset up to which `isDue` has searched the unsent tail without finding an API call. */
  private readonly quiet = new Map<string, number>();

  constructor(
    private readonly dependencies: MirrorDependencies,
    private readonly onSent: (sizeBytes: number) => void,
  ) {}

  forget(): void {
    this.shipped = undefined;
  }

  /**
   * Whether there is anything worth uploading. Even an idle replica appends a seal (an integrity entry) every minute.
   * Seals alone cause no upload: they wait until an API call is recorded, or the segment is closed.
   */
  async isDue(): Promise<boolean> {
    if (!this.shipped) return true;
    for (const { segment, from, sizeBytes, isOpen } of await this.tails(this.shipped)) {
      const at = Math.max(from, this.quiet.get(segment.name) ?? 0);
      if (!isOpen) return true;
      const tail = at < sizeBytes ? await readSegment(this.dependencies.volume, segment, at) : undefined;
      if (tail?.frames.some(({ payload }) => isCall(payload))) return true;
      if (tail) this.quiet.set(segment.name, tail.endOffset);
    }
    return false;
  }

  /**
   * Uploads the unsent tails of all chains, even those that contain only seals. A seal refers to entries of other
   * chains, so verifying the mirror's audit trail would fail if only some chains were uploaded.
   */
  async ship(signal: AbortSignal): Promise<void> {
    this.shipped ??= await this.listShipped(signal);
    const { shipped } = this;
    if (!(await this.isDue())) return;
    await eachOf(await this.tails(shipped), TRANSFERS_PARALLEL, async ({ segment, from, isOpen }) => {
      // Upload only complete entries, because the writer may still truncate and rewrite a partly written entry.
      const to = (await readSegment(this.dependencies.volume, segment, from))?.endOffset ?? from;
      const isSent = to > from && (await this.send(segment.name, from, to, signal));
      shipped.set(segment.name, isOpen ? (isSent ? to : from) : Number.POSITIVE_INFINITY);
    });
    this.quiet.clear();
  }

  /**
   * Uploads the first `sizeBytes` of a segment again, as one piece. Returns false if the volume's copy is missing,
   * damaged or too short.
   */
  async resend(place: string, sizeBytes: number, signal: AbortSignal): Promise<boolean> {
    const { volume } = this.dependencies;
    const segment = (await segmentsOf(volume, place.split("/")[1]!)).find(({ name }) => name === place);
    const own = segment && (await readSegment(volume, segment));
    return !!own && !own.isDamaged && own.endOffset >= sizeBytes && (await this.send(place, 0, sizeBytes, signal));
  }

  /**
   * Returns how many bytes of each segment the mirror has, according to the names of the pieces. Another program could
   * have stored an object under such a name. So before a segment is continued, its last piece is downloaded and
   * verified.
   */
  private async listShipped(signal: AbortSignal): Promise<Map<string, number>> {
    const { volume, store, reader } = this.dependencies;
    const shipped = new Map<string, number>();
    for (const segment of await mirroredSegments(store, signal)) {
      const { place, cover, sizeBytes } = segment;
      const own = await volume.stat(volume.control(place));
      const last = cover.at(-1);
      shipped.set(place, sizeBytes);
      try {
        if (own && last && own.sizeBytes !== sizeBytes) await reader.unseal(last.key, signal);
      } catch (error) {
        if (!isOutOfReach(error)) throw error;
        if (isForeignObject(error)) shipped.set(place, (await reader.segment(segment, signal)).bytes.length);
      }
    }
    return shipped;
  }

  /** Uploads one byte range of a segment. Returns false if retention has removed the segment meanwhile. */
  private async send(place: string, from: number, to: number, signal: AbortSignal): Promise<boolean> {
    const { volume, store, sealer } = this.dependencies;
    const read = async (): Promise<Buffer> => {
      await using handle = await volume.openFollowed(volume.control(place));
      return await readAt(handle, from, to - from);
    };
    const bytes = await unless(["ENOENT"], read());
    if (bytes?.length !== to - from) return false;
    const key = pieceKey(place, from, to);
    await store.put(key, sealed(sealer, key, [bytes]), signal);
    this.onSent(bytes.length);
    return true;
  }

  private async tails(shipped: Map<string, number>): Promise<Tail[]> {
    const { volume } = this.dependencies;
    const tails: Tail[] = [];
    for (const chain of await chainsOn(volume)) {
      const segments = await segmentsOf(volume, chain);
      for (const segment of segments) {
        const from = shipped.get(segment.name) ?? 0;
        const isOpen = segment === segments.at(-1);
        if (from === Number.POSITIVE_INFINITY) continue;
        const stat = async () => {
          // Open the file to get its size, because a stat by name may return a stale cached size on a network volume.
          await using handle = await volume.openFollowed(volume.control(segment.name));
          return await handle.stat();
        };
        const sizeBytes = (await unless(["ENOENT"], stat()))?.sizeBytes ?? 0;
        if (sizeBytes > from) tails.push({ segment, from, sizeBytes, isOpen });
        else if (!isOpen) shipped.set(segment.name, Number.POSITIVE_INFINITY);
      }
    }
    return tails;
  }
}
