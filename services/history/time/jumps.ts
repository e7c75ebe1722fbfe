/** A forward clock jump that is not trusted yet. It is accepted once as much real time has passed as it skipped. */
export interface Jump {
  readonly sizeMs: number;
  readonly leftMs: number;
}

/** The most jumps that are tracked separately. A further jump is merged with the newest one. */
const JUMPS_MAX = 32;

export const totalMsOf = (jumps: readonly Jump[]): number => jumps.reduce((sum, { sizeMs }) => sum + sizeMs, 0);

/**
 * Updates the list of untrusted jumps. `passedMs` is the real time that has passed, and `movedMs` is how far the wall
 * clock has moved in that time. A difference above `toleranceMs` is a jump. A backward jump cancels forward jumps, the
 * newest first.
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
