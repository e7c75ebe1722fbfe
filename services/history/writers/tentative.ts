import type { OperationId } from "../../model/operation.js";
import type { HistoryDependencies } from "../dependencies.js";
import { PACKS_DIRECTORY } from "../packs/pack.js";
import { DRAFT, discard } from "./new-table.js";

const SUFFIX = ".capture";

/** The name of the marker for the pack `<generation>.<operation>`. */
export const markerOf = (pack: string): string => `${DRAFT}${pack.slice(pack.indexOf("."))}${SUFFIX}`;

/** Whether `marker` is one, and a pack among `names` needs it. */
export const isMarkerOfAny = (marker: string, names: readonly string[]): boolean =>
  marker.endsWith(SUFFIX) && names.some((name) => markerOf(name) === marker);

/**
 * Marks the pack of a capture until it counts. Its revisions are in no other file, so without the marker a pack that a
 * crash has left would look like the last copy of lost ones (I19). Writers may have used their numbers since.
 */
export class Tentative implements AsyncDisposable {
  private isListed = false;

  private constructor(
    private readonly dependencies: HistoryDependencies,
    /** For the name of the pack. */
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

  /** A durable manifest lists the pack. */
  counts(): void {
    this.isListed = true;
  }

  /** A marker that stays after a failure goes with a sweep, once this incarnation is closed. */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.remove().catch(() => undefined);
  }

  private async remove(): Promise<void> {
    const { volume } = this.dependencies;
    const directory = volume.control(PACKS_DIRECTORY);
    const name = markerOf(`.${this.operation}`);
    if (!this.isListed) {
      if (isMarkerOfAny(name, (await volume.list(directory)) ?? [])) return;
      // Otherwise a power cut could bring the pack back alone.
      await volume.syncDirectory(directory);
    }
    await discard(this.dependencies, [{ name }]);
  }
}
