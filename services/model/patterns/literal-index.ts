/** The longest key. A lookup tries each position of a path with each length of key that is in use. */
const KEY_LENGTH_MAX = 8;
/** So many items get no key, because trying them all is faster than a lookup. Most lists have no more. */
const UNKEYED_FIRST = 64;

/**
 * Finds, among many patterns, the few that may match a path, in a time that does not grow with their number. Each
 * pattern is filed under one *key*: a piece of the literal text that every matching path contains. Of a pattern's
 * pieces, the one with the fewest patterns so far is taken, so a prefix that all patterns share does not collect them.
 * A pattern without literal text is a candidate for every path.
 */
export class LiteralIndex<Item> {
  private readonly unkeyed: Item[] = [];
  private readonly byKey = new Map<string, Item[]>();
  private readonly keyLengths = new Set<number>();

  add(item: Item, literals: readonly string[]): void {
    const key = this.unkeyed.length < UNKEYED_FIRST ? undefined : this.rarestKeyOf(literals);
    const items = key === undefined ? this.unkeyed : this.byKey.get(key);
    items?.push(item);
    if (key === undefined || items) return;
    this.byKey.set(key, [item]);
    this.keyLengths.add(key.length);
  }

  /** Returns each item whose literals all occur in `path`, and a few others. */
  candidatesFor(path: string): Item[] {
    if (this.byKey.size === 0) return this.unkeyed.slice();
    const found = new Set<Item[]>();
    for (const length of this.keyLengths)
      for (let at = 0; at + length <= path.length; at++) {
        const items = this.byKey.get(path.slice(at, at + length));
        if (items) found.add(items);
      }
    return this.unkeyed.concat(...found);
  }

  private rarestKeyOf(literals: readonly string[]): string | undefined {
    let rarest: string | undefined;
    let countMin = Number.POSITIVE_INFINITY;
    for (const literal of literals.toSorted((left, right) => right.length - left.length))
      for (let at = Math.max(0, literal.length - KEY_LENGTH_MAX); at >= 0; at--) {
        const key = literal.slice(at, at + KEY_LENGTH_MAX);
        const count = this.byKey.get(key)?.length ?? 0;
        if (count === 0) return key;
        if (count < countMin) [rarest, countMin] = [key, count];
      }
    return rarest;
  }
}
