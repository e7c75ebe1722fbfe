let offsetMs = Date.now() - performance.now();

/**
 * The wall clock with fractions of a millisecond, for the times of spans. OpenTelemetry starts spans at whole
 * milliseconds, so that several stages of one operation would seem to run at the same time.
 */
export function nowMs(): number {
  const wholeMs = Date.now();
  const fineMs = performance.now() + offsetMs;
  // Both clocks must show the same millisecond. When the wall clock is set, the offset follows it here.
  if (fineMs < wholeMs) offsetMs += wholeMs - fineMs;
  else if (fineMs >= wholeMs + 1) offsetMs -= fineMs - wholeMs;
  return performance.now() + offsetMs;
}
