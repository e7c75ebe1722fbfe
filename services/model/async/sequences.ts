/** Lazy sequences that may not fit in memory. The results can be iterated again if their sources can. */

export type Items<Item> = Iterable<Item> | AsyncIterable<Item>;

/** An iterable that can be read several times. Each iteration calls `open` for a new iterator. */
export const repeatable = <Item>(open: () => AsyncIterator<Item>): AsyncIterable<Item> => ({
  [Symbol.asyncIterator]: open,
});

/** Maps the items lazily, and drops undefined results. */
export const mapped = <Item, Result>(
  items: Items<Item>,
  map: (item: Item) => Result | undefined | Promise<Result | undefined>,
): AsyncIterable<Result> => ({
  async *[Symbol.asyncIterator]() {
    for await (const item of items) {
      const result = await map(item);
      if (result !== undefined) yield result;
    }
  },
});

/** Concatenates sequences. If all but one are empty arrays, it returns that one directly, which saves a generator. */
export function chained<Item>(...all: readonly Items<Item>[]): Items<Item> {
  const filled = all.filter((items) => !Array.isArray(items) || items.length > 0);
  return filled.length === 1 ? filled[0]! : flattened(filled);
}

export const flattened = <Item>(batches: Items<Items<Item>>): AsyncIterable<Item> => ({
  async *[Symbol.asyncIterator]() {
    for await (const batch of batches) yield* batch;
  },
});

/** Groups consecutive items with the same key, like Python's `groupby`. Read each group to its end before the next. */
export async function* runsOf<Item, Key>(
  items: Items<Item>,
  keyOf: (item: Item) => Key,
): AsyncGenerator<[Key, AsyncIterable<Item>]> {
  const source = Symbol.asyncIterator in items ? items[Symbol.asyncIterator]() : items[Symbol.iterator]();
  let next = await source.next();
  async function* run(key: Key): AsyncGenerator<Item> {
    for (; !next.done && keyOf(next.value) === key; next = await source.next()) yield next.value;
  }
  try {
    while (!next.done) yield [keyOf(next.value), run(keyOf(next.value))];
  } finally {
    await source.return?.();
  }
}
