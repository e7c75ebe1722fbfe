import { type IncarnationId, isOperationId, type OperationId, partsOf } from "../../model/operation.js";
import { unless, type Volume } from "../../volume/volume.js";
import type { Journals } from "../journal/journals.js";
import { type Mark, segmentName } from "../journal/position.js";
import { keepFound } from "../protocol/found.js";
import { ignoreDamage, MissingRecordError } from "../protocol/heads.js";
import { committedName, namesIn, removeTree, stagingOf } from "../protocol/names.js";

/**
 * Removes the temporary files of the incarnations (runs of a replica process) that a power cut has ended. The journal
 * replay may need their space.
 */
export class Leftovers {
  constructor(
    private readonly volume: Volume,
    private readonly journals: Journals,
    private readonly incarnations: ReadonlySet<IncarnationId>,
    /** Committed operations whose publication is blocked, and which the replay will not redo. Their files must stay. */
    private readonly kept: ReadonlySet<OperationId>,
  ) {}

  /**
   * Removes the incarnations' staged files, uploads and unpublished files. This loses no evidence: after a power cut,
   * only the journals show what has committed.
   */
  async remove(): Promise<void> {
    for (const incarnation of this.incarnations) await removeTree(this.volume, stagingOf(incarnation));
    for (const directory of ["committed", "uploads"] as const)
      for (const name of await namesIn(this.volume, directory))
        if (isOperationId(name) && this.incarnations.has(partsOf(name).incarnation) && !this.kept.has(name)) {
          if (directory === "committed") await this.keepIfUnrecorded(name);
          await removeTree(this.volume, `${directory}/${name}`);
        }
  }

  /** Moves a committed operation's files to `found/` if its record is lost, since they may be the only copies (I19). */
  private async keepIfUnrecorded(operation: OperationId): Promise<void> {
    if (await this.journals.find(operation).catch(ignoreDamage)) return;
    const kept = await keepFound(this.volume, committedName(operation));
    const rest = `, which has committed; the files that it had not published yet are in .safefile/${kept}`;
    if (kept) this.journals.onDamage(new MissingRecordError(operation, rest));
  }

  /**
   * Truncates the preallocated zeros at the end of each journal. A record may itself end in zeros, so nothing is cut
   * before `endOf`, the end of the last valid record. Non-zero bytes of a torn record are kept, too.
   */
  async trimJournals(endOf: (incarnation: IncarnationId) => Mark | undefined): Promise<void> {
    for (const incarnation of this.incarnations) {
      const end = endOf(incarnation);
      const name = end && this.volume.control(segmentName(incarnation, end.segment));
      const handle = name && (await unless(["ENOENT"], this.volume.openWrite(name)));
      if (!handle) continue;
      await using open = handle;
      const { sizeBytes } = await open.stat();
      const rest = Buffer.alloc(Math.max(0, sizeBytes - end.offset));
      await open.read(rest, end.offset);
      const usedBytes = end.offset + rest.findLastIndex((byte) => byte !== 0) + 1;
      if (usedBytes < sizeBytes) await open.truncate(usedBytes);
    }
  }
}
