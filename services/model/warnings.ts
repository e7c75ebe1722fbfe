const LISTED_MAX = 100;
/**
 * The limit on the total length of the listed warnings. It is small, because a long-running job writes all its warnings
 * to disk again each time it saves its progress.
 */
const CHARACTERS_MAX = 32 * 1024;

/** Follows the path in the warning about a socket, a pipe or a device. */
export const SPECIAL_FILE = "is a special file";

/** `Warnings` as JSON. */
export interface StoredWarnings {
  readonly listed: readonly string[];
  readonly unlisted: number;
}

/** Collects messages about what a call has skipped or could not do. Beyond the limits, messages are only counted. */
export class Warnings {
  private readonly listed: string[] = [];
  private unlisted = 0;
  private characters = 0;

  constructor(...earlier: readonly (StoredWarnings | undefined)[]) {
    for (const each of earlier) {
      for (const sentence of each?.listed ?? []) this.add(sentence);
      this.unlisted += each?.unlisted ?? 0;
    }
  }

  add(sentence: string): void {
    this.characters += sentence.length;
    if (this.listed.length < LISTED_MAX && this.characters <= CHARACTERS_MAX) this.listed.push(sentence);
    else this.unlisted += 1;
  }

  get sentences(): string[] {
    return this.unlisted > 0 ? [...this.listed, `and ${this.unlisted} more`] : this.listed;
  }

  /** Undefined while there are none. */
  get stored(): StoredWarnings | undefined {
    return this.characters > 0 ? { listed: [...this.listed], unlisted: this.unlisted } : undefined;
  }
}
