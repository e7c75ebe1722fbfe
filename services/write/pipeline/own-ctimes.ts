import { asHint } from "../../model/async/hint.js";
import type { FilePath } from "../../model/paths/path.js";
import { isUnchanged, isUnwritten } from "../../volume/unchanged.js";
import type { Stat, Volume } from "../../volume/volume.js";

/** To digest a smaller file again costs less than the four stats. */
const BYTES_MIN = 1024 * 1024;

/**
 * Tells the ctimes that a move or a change of attributes causes from those of other programs. If all were its own, the
 * path's next change need not digest the file. Such a change leaves the file live throughout, also during the flush of
 * the journal. So one stat at its end would hide a write that has put the mtime back (I4).
 */
export class OwnCtimes {
  private constructor(
    private readonly volume: Volume,
    private readonly path: FilePath,
    /** The last stat, as long as nobody else has touched the file. */
    private known: Stat | undefined,
  ) {}

  /** `stat` has shown the file to be its revision. Undefined on a network volume, where a stat may be stale. */
  static of(volume: Volume, path: FilePath, stat: Stat | undefined): OwnCtimes | undefined {
    return stat && stat.sizeBytes >= BYTES_MIN && volume.kind === "local"
      ? new OwnCtimes(volume, path, stat)
      : undefined;
  }

  /** Call this right before the calls that change the ctime. */
  async before(): Promise<void> {
    if (this.known && !isUnchanged(this.known, await asHint(this.volume.peek(this.path)))) this.known = undefined;
  }

  /** Call this right after them, with the path that the file has then. Undefined if others may have touched it. */
  async after(path = this.path): Promise<Stat | undefined> {
    const now = this.known && (await asHint(this.volume.peek(path)));
    this.known = isUnwritten(this.known, now) ? now : undefined;
    return this.known;
  }
}
