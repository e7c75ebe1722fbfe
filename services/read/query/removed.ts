import { BackupError } from "../../errors/index.js";
import type { Gap } from "../../storage/journal/packed.js";

/** Retention or a purge has removed the revision that was asked for, by its number or by a time. */
export class RevisionRemovedError extends BackupError {
  /** The nearest kept revision before it; 0 for none. */
  readonly before: number;
  /** The nearest kept revision after it. */
  readonly after: number;

  constructor(path: string, { first, last }: Pick<Gap, "first" | "last">, revision?: number, advice?: string) {
    const before = first - 1;
    const after = last + 1;
    const what = revision ? `revision ${revision} of ${path}` : `the revision that ${path} had at that time`;
    const nearest = before > 0 ? `nearest kept revisions are ${before} and` : "oldest kept revision is";
    const way = revision ? "choose a revision that is kept" : "choose a snapshot or another time";
    super(
      "BACKUP_VERSION",
      "NOT_FOUND",
      `Retention or a purge has removed ${what}. The ${nearest} ${after}. Nothing was changed; ${advice ?? way}.`,
      {
        metadata: { path, ...(revision && { revision }), kept_before: before, kept_after: after },
        resource: { type: "safefile/revision", name: revision ? `${path}@${revision}` : path },
      },
    );
    this.before = before;
    this.after = after;
  }
}
