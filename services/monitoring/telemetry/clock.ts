let offsetMs = Date.now() - performance.now();

/**
 * The wall clock with fractions of a millisecond, for the times of spans. By default OpenTelemetry starts spans at
 * whole milliseconds, which makes consecutive short stages seem to run at the same time.
 */
export function nowMs(): number {
  const beforeMs = performance.now() + offsetMs;
  const wholeMs = Date.now();
  const afterMs = performance.now() + offsetMs;
  // Adjust the offset only if the wall clock lies outside both readings, as after it was set. With a single reading, a
  // pause between the two clocks would look like that, too, and set the time of spans back.
  if (afterMs < wholeMs) offsetMs += wholeMs - afterMs;
  else if (beforeMs >= wholeMs + 1) offsetMs -= afterMs - wholeMs;
  return performance.now() + offsetMs;
}
