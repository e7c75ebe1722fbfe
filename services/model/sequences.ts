/** Sequences that may be too long for memory. Those that are returned here can be read as often as their sources. */

export type Items<Item> = Iterable<Item> | AsyncIterable<Item>;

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

export const chained = <Item>(...all: readonly Items<Item>[]): AsyncIterable<Item> =>
  flattened(all);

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

/** How many items at the start satisfy `isBefore`, by binary search. No later one may satisfy it. */
export function partitionPoint<Item>(items: readonly Item[], isBefore: (item: Item) => boolean): number {
  let low = 0;
  for (let high = items.length; low < high; ) {
    const middle = (low + high) >> 1;
    if (isBefore(items[middle]!)) low = middle + 1;
    else high = middle;
  }
  return low;
}
