import { sampleOf } from "../../test/support/seed.js";

/**
 * Release files that belong in CI by their subject, and that together take ten minutes more than it has. Their order
 * keeps the longest ones in different samples.
 */
export const ROTATION: readonly string[] = [
  "test/history/root/disks.root.release.test.ts",
  "test/capture/alarms/table.release.test.ts",
  "test/mirror/rebuild/accidents.release.test.ts",
  "test/restore/transactions.release.test.ts",
  "test/restore/runner.release.test.ts",
  "test/faults/capture.root.release.test.ts",
  "test/system/incidents.root.release.test.ts",
  "test/storage/recovery/starting.release.test.ts",
  "test/monitoring/audit/crash.root.release.test.ts",
  "test/faults/full-of-history.root.release.test.ts",
  "test/system/watch.release.test.ts",
  "test/history/steps.release.test.ts",
  "test/faults/strace.root.release.test.ts",
  "test/system/all-names.release.test.ts",
  "test/history/deltas/stored-once.release.test.ts",
  "test/system/locks-survive.release.test.ts",
  "test/attributes/matrix.root.release.test.ts",
  "test/redis/refuses.release.test.ts",
  "test/faults/large-restore.root.release.test.ts",
];
const SAMPLE = 7;

/** Those that the slow tier runs with this seed. */
export const rotationAt = (seed: number): string[] => sampleOf(ROTATION, SAMPLE, 0, seed);
