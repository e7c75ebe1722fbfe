/** Something that a repair cannot bring back. */
export interface RepairLoss {
  readonly text: string;
  /** `last` is infinite where nothing tells how many revisions there were. */
  readonly revisions?: { readonly path: string; readonly first: number; readonly last: number };
}

/** The repair has changed nothing, because a person has to decide or change something first. The message says what. */
export class RepairRefusedError extends Error {}

export const counted = (count: number, noun: string): string => `${count} ${noun}${count === 1 ? "" : "s"}`;

/** What a repair does and finds. Each line is printed before its step begins, so that a kill hides nothing. */
export class Report {
  readonly steps: string[] = [];
  readonly losses: RepairLoss[] = [];

  constructor(
    readonly dryRun: boolean,
    private readonly print: (line: string) => void,
  ) {}

  /** `text` begins with a verb in its plain form. A dry run leaves out `act`. */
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
