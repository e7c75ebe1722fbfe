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
 * A marker file that flags a capture's pack as uncommitted. The pack's revisions are in no journal, so without the
 * marker a crash leftover would look like the last copy of lost revisions (I19), although writers may since have reused
 * their numbers.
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

  /** Call this once a durable manifest lists the pack. */
  counts(): void {
    this.isListed = true;
  }

  /** Best effort: a sweep removes a leftover marker once this incarnation is closed. */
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
