import { type IncarnationId, incarnationBytes } from "../../model/operation.js";
import { unless, type Volume } from "../../volume/volume.js";
import { decodeFrame, FRAME_HEADER_BYTES } from "./frame.js";
import { journalDirectory, segmentName, segmentOf } from "./position.js";
import type { JournalRange } from "./reader.js";

const WINDOW_BYTES = 1024 * 1024;
/** Byte offset of the incarnation id in a frame header. */
const ID_AT = 24;

type ResumePosition = NonNullable<JournalRange["from"]>;

/**
 * Finds where reading can resume after a hole in a journal: records that are corrupt, truncated, or in missing
 * segments.
 */
export class Holes {
  constructor(
    private readonly volume: Volume,
    private readonly recordBytesMax: number,
  ) {}

  /** The numbers of the segments of a journal from `first` on, in order. */
  async segmentsOf(incarnation: IncarnationId, first: number): Promise<number[]> {
    const names = (await this.volume.list(this.volume.control(journalDirectory(incarnation)))) ?? [];
    const segments = names.flatMap((name) => segmentOf(name) ?? []);
    return segments.filter((segment) => segment >= first).sort((left, right) => left - right);
  }

  /**
   * Whether the segment numbers after `segment` have a gap. This check is needed because a sequential reader mistakes a
   * missing segment for the end of the journal.
   */
  async lacksSegment(incarnation: IncarnationId, segment: number): Promise<boolean> {
    return (await this.segmentsOf(incarnation, segment + 1)).some((each, at) => each !== segment + 1 + at);
  }

  /** The position of the first valid frame after `from`; undefined if there is none. */
  async behind(incarnation: IncarnationId, from: ResumePosition): Promise<ResumePosition | undefined> {
    for (const segment of await this.segmentsOf(incarnation, from.segment)) {
      const start = { ...from, segment, offset: segment === from.segment ? from.offset : 0 };
      const found = await unless(["ENOENT"], this.search(incarnation, start));
      if (found) return found;
    }
    return undefined;
  }

  private async search(incarnation: IncarnationId, from: ResumePosition): Promise<ResumePosition | undefined> {
    const { volume, recordBytesMax } = this;
    const { segment, sequence = 0 } = from;
    const id = incarnationBytes(incarnation);
    const name = volume.control(segmentName(incarnation, segment));
    await using handle = await volume.openFollowed(name);
    // Windows overlap by the maximum record size, so that a record across a window boundary is not missed.
    const window = Buffer.allocUnsafe(WINDOW_BYTES + FRAME_HEADER_BYTES + recordBytesMax);
    for (let { offset } = from; ; offset += WINDOW_BYTES) {
      const bytes = window.subarray(0, await handle.read(window, offset));
      const isLast = bytes.length < window.length;
      for (let found = bytes.indexOf(id, ID_AT); found !== -1; found = bytes.indexOf(id, found + 1)) {
        const at = found - ID_AT;
        if (at >= WINDOW_BYTES && !isLast) break;
        const frame = decodeFrame(bytes, at, id, recordBytesMax);
        // Skip a valid frame with an earlier sequence. It is user data inside a record: someone has stored a copy of
        // this journal as a file.
        if (typeof frame === "object" && frame.sequence > sequence)
          return { sequence: frame.sequence - 1, segment, offset: offset + at };
      }
      if (isLast) return undefined;
    }
  }
}
