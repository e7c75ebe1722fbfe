/** Counts what each caller has under way. */
export class CallerTally {
  total = 0;
  private readonly counts = new Map<string, number>();

  of(key: string): number {
    return this.counts.get(key) ?? 0;
  }

  change(key: string, more: number): void {
    const count = this.of(key) + more;
    this.total += more;
    if (count > 0) this.counts.set(key, count);
    else this.counts.delete(key);
  }

  /** Increments the count of `key`. Disposing of the result decrements it again. */
  add(key: string): Disposable {
    this.change(key, 1);
    return { [Symbol.dispose]: () => this.change(key, -1) };
  }
}
