import { metrics } from "@opentelemetry/api";

const captures = metrics.getMeter("safefile").createCounter("safefile.captures", {
  unit: "{capture}",
  description: "Capture jobs that ended in this replica, by their state and by whether a schedule started them.",
});
// Start each series at zero. If a series first appeared with the value 1, Prometheus would miss that first increase.
for (const state of ["SUCCEEDED", "PARTIALLY_FAILED", "FAILED", "CANCELLED"])
  for (const scheduled of [false, true]) captures.add(0, { state, scheduled });

export function countCapture(state: string, scheduled: boolean): void {
  captures.add(1, { state, scheduled });
}
