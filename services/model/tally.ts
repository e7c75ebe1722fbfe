/** Counts what each caller has under way. */
export class Tally {
  private readonly counts = new Map<string, number>();

  of(key: string): number {
    return this.counts.get(key) ?? 0;
  }

  /** Counts `amount` until the result is disposed. */
  add(key: string, amount = 1): Disposable {
    this.counts.set(key, this.of(key) + amount);
    return {
      [Symbol.dispose]: () => {
        const left = this.of(key) - amount;
        if (left > 0) this.counts.set(key, left);
        else this.counts.delete(key);
      },
    };
  }
}

/** How much of a replica's limit one identity may use, so that it cannot shut out the others. */
export const shareOf = (limit: number): number => Math.ceil(limit / 2);
