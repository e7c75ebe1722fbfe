/** Something that a repair cannot bring back. */
export interface RepairLoss {
  readonly text: string;
  /** The lost revisions. `last` is infinite if it is unknown how many revisions the path had. */
  readonly revisions?: { readonly path: string; readonly first: number; readonly last: number };
}

/** The repair has changed nothing, because a person has to decide or change something first. The message says what. */
export class RepairRefusedError extends Error {}

export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`;

/**
 * The steps and findings of a repair. Each step is printed before it runs, so the output of a killed repair still shows
 * everything that may have changed.
 */
export class Report {
  readonly steps: string[] = [];
  readonly losses: RepairLoss[] = [];

  constructor(
    readonly dryRun: boolean,
    private readonly print: (line: string) => void,
  ) {}

  /**
   * Prints `text`, then runs `act`. A dry run only prints "would <text>", so `text` must begin with a verb such as
   * "move".
   */
  async step(text: string, act: () => Promise<unknown>): Promise<void> {
    this.steps.push(text);
    this.print(`${this.dryRun ? "would " : ""}${text}`);
    if (!this.dryRun) await act();
  }

  note(text: string): void {
    this.print(`note: ${text}`);
  }

  lose(text: string, revisions?: RepairLoss["revisions"]): void {
    this.losses.push(revisions ? { text, revisions } : { text });
    this.print(`lost: ${text}`);
  }

  loseRevisions(path: string, first: number, last: number, why: string): void {
    const range = Number.isFinite(last) ? `revisions ${first} to ${last}` : `revision ${first} and any later one`;
    const which = first === last ? `revision ${first}` : range;
    this.lose(`${which} of ${JSON.stringify(path)}: ${why}`, { path, first, last });
  }
}
