/** A purge waits at its barriers, and for other work on the history. It does so before and between the other stages. */
export type PurgeStage = "WAITING" | "SELECTING" | "REMOVING" | "SEARCHING" | "FINISHING";

/** How far a purge has come. The purge names each stage, and a caller reads the counts whenever it wants. */
export class PurgeProgress {
  stage: PurgeStage = "WAITING";
  /** The revisions that this stage has to deal with; 0 if that is not known. */
  total = 0;
  private count = (): number => 0;

  get done(): number {
    return this.total > 0 ? Math.min(this.total, this.count()) : this.count();
  }

  enter(stage: PurgeStage, count = (): number => 0, total = 0): void {
    this.stage = stage;
    this.count = count;
    this.total = total;
  }
}
