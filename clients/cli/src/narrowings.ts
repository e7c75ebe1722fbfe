import type { Output } from "./output.js";
import { Reasons } from "./reasons.js";
import { modeText } from "./shown.js";

/** Names the entries that a copy of a tree has given a narrower mode, to keep them as private as they were. */
export class Narrowings {
  readonly #reasons = new Reasons();
  #count = 0;

  constructor(
    private readonly output: Output,
    private readonly isDryRun = false,
  ) {}

  async add(path: string, mode: number): Promise<void> {
    const gets = `${this.isDryRun ? "would get" : "got"} the narrower mode ${modeText(mode)}`;
    this.#count++;
    this.#reasons.add(path, `${gets}, because the directories above no longer keep it private`);
    await this.output.item({ event: "narrowed", path, mode: modeText(mode) });
  }

  /** Prints the names, and returns the count for the command's last document. */
  end(): { readonly entriesNarrowed?: number } {
    for (const line of this.#reasons.lines) this.output.note(line);
    return this.#count > 0 ? { entriesNarrowed: this.#count } : {};
  }
}
