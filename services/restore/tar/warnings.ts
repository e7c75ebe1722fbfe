const LISTED_MAX = 100;

/** What an export or import leaves out, in sentences for people. */
export class Warnings {
  private readonly listed: string[] = [];
  private unlisted = 0;

  add(sentence: string): void {
    if (this.listed.length < LISTED_MAX) this.listed.push(sentence);
    else this.unlisted += 1;
  }

  get sentences(): string[] {
    return this.unlisted > 0 ? [...this.listed, `and ${this.unlisted} more`] : this.listed;
  }
}
