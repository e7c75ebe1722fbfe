/** Lazy sequences that may not fit in memory. The results can be iterated again if their sources can. */

export type Items<Item> = Iterable<Item> | AsyncIterable<Item>;

/** Calls `open` again for each pass. */
export const repeatable = <Item>(open: () => AsyncIterator<Item>): AsyncIterable<Item> => ({
  [Symbol.asyncIterator]: open,
});

/** Leaves out the results that are undefined. */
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

/** Empty arrays are left out, so that a single sequence is read without a further layer. */
export function chained<Item>(...all: readonly Items<Item>[]): Items<Item> {
  const filled = all.filter((items) => !Array.isArray(items) || items.length > 0);
  return filled.length === 1 ? filled[0]! : flattened(filled);
}

export const flattened = <Item>(batches: Items<Items<Item>>): AsyncIterable<Item> => ({
  async *[Symbol.asyncIterator]() {
    for await (const batch of batches) yield* batch;
  },
});

/** As Python's `groupby`: the runs of neighbours with one key. Each must be read to its end before the next. */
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
