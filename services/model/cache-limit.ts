/**
 * The options of an `LRUCache` that grows up to `entriesMax`. They avoid the library's option `max`, because that
 * preallocates the cache's arrays, which takes some 50 ms for 100,000 entries.
 */
export const entriesAtMost = (entriesMax: number) => ({ maxSize: entriesMax, sizeCalculation: (): number => 1 });
