/** A wait ends this long before the deadline of its call, so that the answer is in time even during a burst. */
const ANSWER_MS = 2_000;
/** With a short deadline, the answer gets only this part of the time that is left. */
const ANSWER_PART = 1 / 5;

/** Shortens a wait for a lock, so that it ends with LOCK_TIMEOUT and not with the deadline of its call. */
export function beforeDeadline(waitMs: number, deadlineMs = Infinity): number {
  const leftMs = Math.max(0, deadlineMs - Date.now());
  return Math.min(waitMs, Math.floor(leftMs - Math.min(ANSWER_MS, leftMs * ANSWER_PART)));
}
