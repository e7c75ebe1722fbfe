/** Consecutive revisions. */
export interface Range {
  readonly first: number;
  readonly last: number;
}

/** The fewest ranges that hold the same revisions, in order. */
export function united(ranges: readonly Range[]): Range[] {
  const all: Range[] = [];
  for (const { first, last } of ranges.toSorted((left, right) => left.first - right.first)) {
    const before = all.at(-1);
    if (!before || before.last + 1 < first) all.push({ first, last });
    else all[all.length - 1] = { first: before.first, last: Math.max(before.last, last) };
  }
  return all;
}

/** The parts of `range` that none of `others` holds. */
export function without({ first, last }: Range, others: readonly Range[]): Range[] {
  const parts: Range[] = [];
  let next = first;
  for (const other of united(others).filter((each) => each.last >= first && each.first <= last)) {
    if (other.first > next) parts.push({ first: next, last: other.first - 1 });
    next = other.last + 1;
  }
  return next <= last ? [...parts, { first: next, last }] : parts;
}

export const overlaps = (range: Range, others: readonly Range[]): boolean =>
  others.some(({ first, last }) => first <= range.last && last >= range.first);
