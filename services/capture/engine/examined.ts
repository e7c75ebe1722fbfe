/** How many trips (batches of paths) are read ahead of the consumer. Each may hold some megabytes. */
const AHEAD_MAX = 3;
/** The memory limit for read-ahead. A trip that would exceed it waits until earlier ones are consumed. */
const AHEAD_BYTES_MAX = 20 * 1024 * 1024;

/** Maps `trips` through `examine` with read-ahead, in order. It awaits all pending calls before it ends. */
export async function* examined<Trip, Result>(
  trips: AsyncIterable<Trip>,
  examine: (trip: Trip) => Promise<Result>,
  bytesOf: (trip: Trip) => number = () => 0,
): AsyncGenerator<Result> {
  const ahead: { readonly result: Promise<Result>; readonly sizeBytes: number }[] = [];
  const lacksSpace = (sizeBytes: number): boolean =>
    ahead.length > 0 && ahead.reduce((sum, each) => sum + each.sizeBytes, sizeBytes) > AHEAD_BYTES_MAX;
  try {
    for await (const trip of trips) {
      const sizeBytes = bytesOf(trip);
      while (lacksSpace(sizeBytes)) yield await ahead.shift()!.result;
      const result = examine(trip);
      // Avoid an unhandled rejection. The error is still thrown when this result is awaited.
      result.catch(() => undefined);
      if (ahead.push({ result, sizeBytes }) >= AHEAD_MAX) yield await ahead.shift()!.result;
    }
    while (ahead.length > 0) yield await ahead.shift()!.result;
  } finally {
    await Promise.allSettled(ahead.map(({ result }) => result));
  }
}
