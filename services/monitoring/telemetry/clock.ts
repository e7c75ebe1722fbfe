let offsetMs = Date.now() - performance.now();

/**
 * The wall clock with fractions of a millisecond, for the times of spans. By default OpenTelemetry starts spans at
 * whole milliseconds, which makes consecutive short stages seem to run at the same time.
 */
export function nowMs(): number {
  const wholeMs = Date.now();
  const fineMs = performance.now() + offsetMs;
  // Adjust the offset if `fineMs` is not in the same millisecond as the wall clock, as after the wall clock was set.
  if (fineMs < wholeMs) offsetMs += wholeMs - fineMs;
  else if (fineMs >= wholeMs + 1) offsetMs -= fineMs - wholeMs;
  return performance.now() + offsetMs;
}
