import { yieldIfDue } from "./event-loop.js";

/**
 * Calls `act` for every item, at most `parallel` at a time. After a failure it starts no further calls, waits for those
 * under way, and rejects with the first failure. So no call still runs when the caller cleans up.
 */
export async function eachOf<T>(
  items: Iterable<T>,
  parallel: number,
  act: (item: T, index: number) => Promise<unknown>,
): Promise<void> {
  const all = Array.from(items);
  // Most operations change one path, so the common case needs no queue.
  if (all.length === 1) return void (await act(all[0] as T, 0));
  const failures: unknown[] = [];
  const queue = all.entries();
  const work = async (): Promise<void> => {
    for (const [index, item] of queue) {
      if (index >= parallel) await yieldIfDue();
      if (failures.length > 0) return;
      await act(item, index).catch((error: unknown) => failures.push(error));
    }
  };
  // Start at least one worker: with `parallel` 0, the call would otherwise succeed without doing anything.
  await Promise.all(Array.from({ length: Math.min(Math.max(1, parallel), all.length) }, work));
  if (failures.length > 0) throw failures[0];
}

/** Like Promise.all, but waits for all calls before it rejects, so that the caller can release what they use. */
export async function allOf<T extends readonly unknown[]>(
  calls: { [At in keyof T]: T[At] | Promise<T[At]> },
): Promise<T> {
  const ended = await Promise.allSettled(calls);
  for (const each of ended) if (each.status === "rejected") throw each.reason;
  return ended.map((each) => (each as PromiseFulfilledResult<unknown>).value) as unknown as T;
}

/** Yields the items in order, `count` at a time. Only the last batch may have fewer, and none is empty. */
export async function* batchesOf<T>(items: Iterable<T> | AsyncIterable<T>, count: number): AsyncGenerator<T[]> {
  const batch: T[] = [];
  for await (const item of items) {
    if (batch.push(item) === count) yield batch.splice(0);
    await yieldIfDue();
  }
  if (batch.length > 0) yield batch;
}
