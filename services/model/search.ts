/**
 * Binary search: the first index for which `isReached` is true, or `length` if there is none. The predicate must also
 * be true for all later indexes.
 */
export function firstIndex(length: number, isReached: (index: number) => boolean): number {
  let low = 0;
  for (let high = length; low < high; ) {
    const middle = (low + high) >>> 1;
    if (isReached(middle)) high = middle;
    else low = middle + 1;
  }
  return low;
}
