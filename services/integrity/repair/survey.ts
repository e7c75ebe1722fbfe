import type { Manifest } from "../../history/manifest/manifest.js";
import { type OperationId, partsOf } from "../../model/operation.js";
import type { FilePath, PathHash } from "../../model/paths/path.js";
import type { PathBatons } from "./baton-survey.js";
import type { Journaled, JournalSurvey } from "./journal-survey.js";
import type { PackSurvey } from "./pack-survey.js";

/** The surviving history, as seen under the repaired manifest. */
export class HistorySurvey {
  constructor(
    readonly manifest: Manifest,
    readonly packs: PackSurvey,
    readonly journals: JournalSurvey,
    readonly batons: ReadonlyMap<PathHash, PathBatons>,
  ) {}

  get paths(): Set<FilePath> {
    return new Set([...this.packs.paths.keys(), ...this.journals.paths]);
  }

  /** The journaled changes of a path that are not compacted yet, whether they committed or not. */
  unpackedOf(path: FilePath): Journaled[] {
    return this.journals.changesOf(path).filter(({ operation, sequence }) => {
      const mark = this.manifest.journals[partsOf(operation).incarnation];
      return !mark || (!mark.isOver && sequence > mark.at.sequence);
    });
  }

  /**
   * The highest epoch (fencing token) in any record of the path. A baton, the path's ownership record, is outdated if
   * its epoch is lower.
   */
  epochOf(path: FilePath): number {
    const packed = this.packs.paths.get(path)?.head?.epoch ?? 0;
    return this.journals.changesOf(path).reduce((most, { epoch }) => Math.max(most, epoch), packed);
  }

  isAborted(operation: OperationId): boolean {
    return (
      this.journals.aborted.has(operation) ||
      Object.values(this.manifest.journals).some(({ foreignAborts }) => foreignAborts.includes(operation))
    );
  }
}
