/** How far a step of a rebuild has come. */
export interface RebuildProgress {
  readonly step: "search" | "fetch" | "plan" | "write" | "audit" | "flush";
  done: number;
  doneBytes: number;
  /** The number of items in this step, or 0 if it is unknown. */
  readonly total: number;
  readonly totalBytes: number;
}

/** The progress and the output lines of a running rebuild. */
export class RebuildReport {
  progress: RebuildProgress = { step: "search", done: 0, doneBytes: 0, total: 0, totalBytes: 0 };
  /** The number of losses reported through `lose`. */
  losses = 0;

  constructor(readonly say: (line: string) => void) {}

  begin(step: RebuildProgress["step"], total = 0, totalBytes = 0): RebuildProgress {
    this.progress = { step, done: 0, doneBytes: 0, total, totalBytes };
    return this.progress;
  }

  lose(text: string): void {
    this.losses += 1;
    this.say(`lost: ${text}`);
  }
}

export const timeText = (timeMs: number): string => new Date(timeMs).toISOString();

export const many = (count: number, one: string, several = `${one}s`): string =>
  `${count.toLocaleString("en")} ${count === 1 ? one : several}`;

export { sizeText } from "../../model/size-text.js";
