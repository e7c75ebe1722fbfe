/**
 * A capture writes the files of a tree directly into a pack, without a journal. Until the manifest lists that pack, a
 * marker file next to it says that it is uncommitted.
 */

import type { OperationId } from "../../model/operation.js";
import type { HistoryDependencies } from "../dependencies.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import { DRAFT, discard } from "./new-table.js";

const SUFFIX = ".capture";

/** The name of the marker for the pack `<generation>.<operation>`. */
export const markerOf = (pack: string): string => `${DRAFT}${pack.slice(pack.indexOf("."))}${SUFFIX}`;

/** Whether `marker` is the marker file of any pack in `names`. */
export const isMarkerOfAny = (marker: string, names: readonly string[]): boolean =>
  marker.endsWith(SUFFIX) && names.some((name) => markerOf(name) === marker);

/**
 * The marker of one pack, which lets garbage collection delete the pack after a crash. An unlisted pack whose revisions
 * exist nowhere else is normally preserved, so that a repair can recover them (I19). That would be wrong for this pack:
 * its revisions never committed, and later writes may have used the same revision numbers.
 */
export class Tentative implements AsyncDisposable {
  private isListed = false;

  private constructor(
    private readonly dependencies: HistoryDependencies,
    /** The operation id that the pack must have in its name. */
    readonly operation: OperationId,
  ) {}

  static async begin(dependencies: HistoryDependencies): Promise<Tentative> {
    const { volume, incarnation } = dependencies;
    const operation = incarnation.nextOperation();
    const text = "The pack of this operation counts only if the manifest lists it.\n";
    await volume.createWith(volume.control(`${PACKS_DIRECTORY}/${markerOf(`.${operation}`)}`), text, false);
    await volume.syncDirectory(volume.control(PACKS_DIRECTORY));
    return new Tentative(dependencies, operation);
  }

  /** Call this once a durable manifest lists the pack. */
  counts(): void {
    this.isListed = true;
  }

  /** Removes the marker. A failure is ignored: garbage collection removes a leftover marker after this replica ends. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.remove().catch(() => undefined);
  }

  private async remove(): Promise<void> {
    const { volume } = this.dependencies;
    const directory = volume.control(PACKS_DIRECTORY);
    const name = markerOf(`.${this.operation}`);
    if (!this.isListed) {
      if (isMarkerOfAny(name, (await volume.list(directory)) ?? [])) return;
      // Make the pack's removal durable first, or a power cut could bring it back without its marker.
      await volume.syncDirectory(directory);
    }
    await discard(this.dependencies, [{ name }]);
  }
}
