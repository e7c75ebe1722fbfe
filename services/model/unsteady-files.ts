const NAMED_MAX = 100;

/** Counts the files of a capture or export that changed while they were read, and lists the first ones. */
export class UnsteadyFiles {
  count = 0;
  readonly first: string[] = [];

  add(path: string): void {
    if (this.count++ < NAMED_MAX) this.first.push(path);
  }
}
