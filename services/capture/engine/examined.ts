/** The trips that are being examined while the caller works on an earlier one. Each may hold some megabytes. */
const AHEAD_MAX = 3;
/** What they may hold together. A trip that would exceed it waits until the caller is done with earlier ones. */
const AHEAD_BYTES_MAX = 20 * 1024 * 1024;

/** Yields what `examine` makes of each trip, in order. No call of it is under way when the generator has ended. */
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
      // Its turn reports a failure.
      result.catch(() => undefined);
      if (ahead.push({ result, sizeBytes }) >= AHEAD_MAX) yield await ahead.shift()!.result;
    }
    while (ahead.length > 0) yield await ahead.shift()!.result;
  } finally {
    await Promise.allSettled(ahead.map(({ result }) => result));
  }
}
