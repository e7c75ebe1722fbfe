import { allOf } from "../model/each.js";

/** Enough paths at once that their calls share trips to the volume and to Redis. */
export const BATCH = 64;

/**
 * Maps batches of items, and yields the results that are defined, in order. The next batch has begun while one is awaited,
 * so that the event loop and the volume work at the same time.
 */
export async function* inBatches<Item, Result>(
  items: Iterable<Item> | AsyncIterable<Item>,
  map: (item: Item) => Promise<Result | undefined>,
): AsyncGenerator<Result> {
  const batch: Item[] = [];
  const begun: Promise<Result[]>[] = [];
  const begin = (): void => {
    const all = allOf<(Result | undefined)[]>(batch.splice(0).map(map));
    const results = all.then((mapped) => mapped.filter((each) => each !== undefined));
    results.catch(() => undefined); // reported when its turn comes
    begun.push(results);
  };
  try {
    for await (const item of items) {
      if (batch.push(item) < BATCH) continue;
      begin();
      if (begun.length > 1) yield* await (begun.shift() as Promise<Result[]>);
    }
    begin();
    for (const results of begun) yield* await results;
  } finally {
    await Promise.allSettled(begun);
  }
}

export async function collected<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}
