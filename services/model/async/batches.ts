import { allOf, batchesOf } from "./each.js";
import type { Items } from "./sequences.js";

/** Paths per batch: enough to amortize the round trips to the volume and to Redis. */
export const BATCH = 64;

/**
 * Applies `map` to each batch, and yields the results in order, without undefined values. `parallel` batches are in
 * flight at a time, so that computation and I/O overlap.
 */
export async function* mapBatches<Item, Result>(
  batches: Items<readonly Item[]>,
  map: (batch: readonly Item[]) => Promise<(Result | undefined)[]>,
  parallel = 2,
): AsyncGenerator<Result[]> {
  const begun: Promise<Result[]>[] = [];
  try {
    for await (const batch of batches) {
      const results = map(batch).then((mapped) => mapped.filter((each) => each !== undefined));
      results.catch(() => undefined); // reported when its turn comes
      if (begun.push(results) >= parallel) yield await (begun.shift() as Promise<Result[]>);
    }
    for (const results of begun) yield await results;
  } finally {
    await Promise.allSettled(begun);
  }
}

/** As `mapBatches`, with a call for each item. */
export const inBatches = <Item, Result>(
  items: Items<Item>,
  map: (item: Item) => Promise<Result | undefined>,
): AsyncGenerator<Result[]> =>
  mapBatches(batchesOf(items, BATCH), (batch) => allOf<(Result | undefined)[]>(batch.map(map)));

export async function collected<Item>(batches: AsyncIterable<readonly Item[]>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const batch of batches) all.push(...batch);
  return all;
}

/** Yields the items of `runs` in order, in batches that double from `countMin` to `countMax`. None is empty. */
export async function* rebatched<Item>(
  runs: Items<readonly Item[]>,
  countMax: number,
  countMin = countMax,
): AsyncGenerator<Item[]> {
  const pending: Item[] = [];
  let count = countMin;
  for await (const run of runs) {
    pending.push(...run);
    for (; pending.length >= count; count = Math.min(countMax, 2 * count)) yield pending.splice(0, count);
  }
  if (pending.length > 0) yield pending;
}
