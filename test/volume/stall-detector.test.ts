import assert from "node:assert/strict";
import { test } from "node:test";
import { StallDetector } from "../../services/volume/stall-detector.js";

for (const kind of ["watch", "probe"] as const)
  test(`I14: a pause of the process is no silence of the volume, but a hang after it is (${kind})`, (t) => {
    let nowMs = 0;
    t.mock.method(performance, "now", () => nowMs);
    const detector = new StallDetector();
    const sampleAfter = (ms: number): number => {
      nowMs += ms;
      return detector.sample();
    };
    const { promise: hung } = Promise.withResolvers<void>();
    void (kind === "watch" ? detector.watch(hung) : detector.probe(() => hung));
    assert.deepEqual([250, 250, 60_000, 250, 250].map(sampleAfter), [250, 500, 1_500, 1_750, 2_000]);
  });
