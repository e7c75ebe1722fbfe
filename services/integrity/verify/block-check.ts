import { isRefusal } from "../../errors/index.js";
import { isIncarnationId } from "../../model/operation.js";
import { FRAME_HEADER_BYTES } from "../../storage/journal/frame.js";
import { segmentName, segmentOf } from "../../storage/journal/position.js";
import { closedName } from "../../storage/protocol/names.js";
import { historyOf, isHistoryName, shownName, withinRoot } from "../../volume/store/history-root.js";
import { heal } from "../../volume/store/originals.js";
import { codeOf, unless } from "../../volume/volume.js";
import { type BadFile, FileFailingError } from "../salvage/bad-blocks.js";
import { badBytesOf, describeBad, filesToSalvage, findBadBlocks, salvage } from "../salvage/salvage.js";
import { holdsContents } from "../salvage/store-files.js";
import { type Finding, FROM_BACKUP, RUN_REPAIR } from "./finding.js";
import { describeHealable, healable } from "./healing.js";
import type { VerifyScope } from "./scope.js";

/** The files that may be replaced beside running replicas: they never change, or their newest state may be lost. */
const REPLACEABLE = /^(history|objects|journal|closed|checkpoints|incidents|reports|verification)(\/|$)/;
/** The files that the history of any tree depends on. */
const OF_HISTORY = /^(history|journal|checkpoints)(\/|$)/;

/** Reports the files that have unreadable blocks. For a caller, it salvages those that no replica writes to. */
export class BlockCheck {
  /** The files that have kept their bad blocks, so that ordinary reads of them still fail. */
  readonly left = new Set<string>();
  private readonly reported = new Set<BadFile>();

  constructor(private readonly scope: VerifyScope) {}

  /** Fills the zeros of salvaged files from their originals, as far as those read again. */
  async *heal(): AsyncGenerator<Finding> {
    const { volume, dryRun } = this.scope;
    for await (const original of healable(this.scope)) {
      const repaired = !dryRun && (await heal(volume, original)) > 0;
      const next = repaired ? " They were copied from there." : dryRun ? "" : " Make room for them, and verify again.";
      const message = `${describeHealable(volume, original)}.${next}`;
      yield { problem: "CORRUPT", storeName: original.of, repaired, message };
    }
  }

  /** Reads all files but packs and objects, whose own checks read them. */
  async *search(): AsyncGenerator<Finding> {
    const { scope } = this;
    const isWanted = (name: string): boolean => !holdsContents(name) && (scope.tree === "" || OF_HISTORY.test(name));
    for (const name of await findBadBlocks(scope, isWanted)) {
      const message = `${shownName(scope.volume, name)} cannot be opened. Check the file system. ${FROM_BACKUP}`;
      yield { problem: "CORRUPT", storeName: withinRoot(name), message };
    }
    yield* this.salvageKnown();
  }

  /** Handles the bad blocks that reads have met since the last call. */
  async *salvageKnown(): AsyncGenerator<Finding> {
    for await (const [name, file] of filesToSalvage(this.scope)) {
      if (this.reported.has(file)) continue;
      this.reported.add(file);
      const { repaired = false, next } = await this.mend(name, file);
      if (!repaired) this.left.add(name);
      const message = `${describeBad(this.scope.volume, name, file)}. ${next}`;
      yield { problem: "CORRUPT", storeName: withinRoot(name), offset: Math.min(...file.offsets), repaired, message };
    }
  }

  private async mend(name: string, file: BadFile): Promise<{ repaired?: true; next: string }> {
    const { scope } = this;
    const { volume } = scope;
    if (scope.dryRun) return { next: "Check the disk." };
    if (scope.isUnattended)
      return { next: "The file was left as it is. Check the disk. If it works otherwise, run `safefile verify`." };
    if (!file.isAway && [...scope.badBlocks.files.values()].some(({ isAway }) => isAway))
      return { next: "Another file cannot be read at all, so this may be an outage. See to that file first." };
    // A cluster may lose the server of some files only.
    if ((isHistoryName(name) ? historyOf(volume) : volume).kind === "network" && badBytesOf(file) >= file.sizeBytes)
      return { next: `That is all of the file, so a file server may be down. If none is: ${RUN_REPAIR}` };
    if (!REPLACEABLE.test(name)) return { next: `Replicas may write to that file. ${RUN_REPAIR}` };
    try {
      if (name.startsWith("journal/") && !(await this.seal(name)))
        return {
          next: `Its replica may still write to it. Stop that replica, and verify again. If the finding stays: ${RUN_REPAIR}`,
        };
      const kept = await salvage(scope, name, file, scope.incarnation.nextOperation());
      const next = kept
        ? `It was replaced by a copy with zeros there, and the original is ${shownName(volume, kept)}. Other findings name the revisions that this affects. Check the disk.`
        : "It has been replaced or removed meanwhile. Check the disk.";
      return { repaired: true, next };
    } catch (error) {
      if (error instanceof FileFailingError) return { next: error.message };
      if (!isRefusal(codeOf(error))) throw error;
      return { next: `The volume answers ${codeOf(error)} to a copy of it. Make room for one, and verify again.` };
    }
  }

  /**
   * Ends a journal segment if it is this replica's open one, and returns whether the segment takes no more records. A
   * copy of an open segment would lack the records that are acknowledged while it is made (I1).
   */
  private async seal(name: string): Promise<boolean> {
    const { volume, zeroFilled, incarnation, journals, writer } = this.scope;
    const [, id = "", leaf = ""] = name.split("/");
    const segment = segmentOf(leaf);
    if (!isIncarnationId(id) || segment === undefined) return false;
    if (id === incarnation.id) {
      if (writer.end.segment === segment) await journals.seal(incarnation.nextOperation());
      return writer.end.segment > segment;
    }
    if (await volume.isThere(volume.control(closedName(id)))) return true;
    // An empty next segment proves nothing: on a full volume its writer removes it, and goes on in this one.
    const next = zeroFilled.readPiece(volume.control(segmentName(id, segment + 1)), FRAME_HEADER_BYTES, 0);
    return (await unless(["ENOENT"], next))?.some((byte) => byte !== 0) ?? false;
  }
}
