/** A forward clock jump that is not trusted yet. It is accepted once as much real time has passed as it skipped. */
export interface Jump {
  readonly sizeMs: number;
  readonly leftMs: number;
}

/** More jumps than these are joined. */
const JUMPS_MAX = 32;

export const totalMsOf = (jumps: readonly Jump[]): number => jumps.reduce((sum, { sizeMs }) => sum + sizeMs, 0);

/**
 * The jumps after `passedMs` have really passed, while the clock has moved on by `movedMs`. A difference up to
 * `toleranceMs` is no jump. A clock that goes back undoes jumps, the newest first.
 */
export function jumpsAfter(jumps: readonly Jump[], passedMs: number, movedMs: number, toleranceMs: number): Jump[] {
  const open = jumps.map((jump) => ({ ...jump, leftMs: jump.leftMs - passedMs })).filter(({ leftMs }) => leftMs > 0);
  const aheadMs = movedMs - passedMs;
  if (aheadMs > toleranceMs) {
    const sizeMs = aheadMs + totalMsOf(open.splice(JUMPS_MAX - 1));
    return [...open, { sizeMs, leftMs: sizeMs }];
  }
  for (let backMs = -aheadMs; backMs > toleranceMs; ) {
    const newest = open.pop();
    if (!newest) break;
    const sizeMs = newest.sizeMs - backMs;
    if (sizeMs > toleranceMs) open.push({ sizeMs, leftMs: Math.min(newest.leftMs, sizeMs) });
    backMs = -sizeMs;
  }
  return open;
}
