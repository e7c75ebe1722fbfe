import { allOf } from "../model/each.js";

/** Enough paths at once that their calls share trips to the volume and to Redis. */
export const BATCH = 64;

/** Maps a batch of items at a time, and yields the results that are defined, in order. */
export async function* inBatches<Item, Result>(
  items: Iterable<Item> | AsyncIterable<Item>,
  map: (item: Item) => Promise<Result | undefined>,
): AsyncGenerator<Result> {
  const batch: Item[] = [];
  const results = async () =>
    (await allOf<(Result | undefined)[]>(batch.splice(0).map(map))).filter((each) => each !== undefined);
  for await (const item of items) if (batch.push(item) === BATCH) yield* await results();
  yield* await results();
}

export async function collected<Item>(items: AsyncIterable<Item>): Promise<Item[]> {
  const all: Item[] = [];
  for await (const item of items) all.push(item);
  return all;
}
