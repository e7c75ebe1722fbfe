/** A suite that must notice certain planted bugs. Its settings keep it short, yet find them reliably. */
export interface Suite {
  /** The compiled test file, below the output directory. */
  readonly file: string;
  readonly env: Readonly<Record<string, string>>;
  /** Runs only the tests whose names match this pattern. */
  readonly only?: string;
  readonly needsDisk?: true;
  /** It starts no replica, so a bug need not be in the bundle. */
  readonly isInProcess?: true;
}

export const SUITES = {
  cuts: {
    file: "test/faults/power-cut.root.slow.test.js",
    env: {},
    needsDisk: true,
  },
  unrecovered: {
    file: "test/faults/unrecovered.root.slow.test.js",
    env: { SAFEFILE_TEST_CUTS_UNRECOVERED: "5", SAFEFILE_TEST_FILE_SYSTEMS: "xfs" },
    needsDisk: true,
  },
  sweep: {
    file: "test/faults/sweep/rpcs.release.test.js",
    env: { SAFEFILE_TEST_RPCS: "CheckExcludes,GetStatus" },
  },
  "kept batons": {
    file: "test/storage/protocol/kept-batons.slow.test.js",
    env: {},
    only: "survivor|cache",
    isInProcess: true,
  },
  waiting: {
    file: "test/write/pipeline/waiting.slow.test.js",
    env: {},
    only: "holds up no barrier|has published|after a checkpoint",
    isInProcess: true,
  },
  prefills: { file: "test/write/pipeline/fast-path.slow.test.js", env: {}, only: "wrong prefill", isInProcess: true },
  "request ids": { file: "test/write/pipeline/recent-requests.slow.test.js", env: {}, isInProcess: true },
  "restores in transactions": { file: "test/restore/restoring.test.js", env: {}, isInProcess: true },
  "bulk staging": { file: "test/trees/bulk.slow.test.js", env: {}, only: "^I[146]:", isInProcess: true },
  "bulk reads": {
    file: "test/past/snapshot-states.nightly.test.js",
    env: {},
    only: "several batches",
    isInProcess: true,
  },
  "queued changes": { file: "test/write/pipeline/groups.slow.test.js", env: {}, only: "^I5:", isInProcess: true },
  "torn groups": { file: "test/storage/recovery/groups.slow.test.js", env: {}, only: "3 of 3", isInProcess: true },
  "make room": { file: "test/restore/space/make-room.slow.test.js", env: {}, only: "never", isInProcess: true },
  "job logs": { file: "test/restore/recorder.test.js", env: {}, isInProcess: true },
  "short plans": { file: "test/restore/short-plans.slow.test.js", env: {}, only: "a later capture", isInProcess: true },
  "recent past": { file: "test/past/recent-past.nightly.test.js", env: {}, isInProcess: true },
  checkpoints: { file: "test/storage/recovery/checkpoint-order.slow.test.js", env: {}, isInProcess: true },
  "cold races": { file: "test/history/cold/races.slow.test.js", env: {}, isInProcess: true },
  retirement: { file: "test/history/cold/retirement.slow.test.js", env: {}, only: "^I[13]:", isInProcess: true },
  instants: { file: "test/history/snapshots/consistent-cuts.slow.test.js", env: {}, only: "H17", isInProcess: true },
  captures: {
    file: "test/capture/engine/races.nightly.test.js",
    env: {},
    only: "gets a baton|successor",
    isInProcess: true,
  },
  shipping: { file: "test/mirror/shipping.nightly.test.js", env: {}, only: "^I22:", isInProcess: true },
  "content packs": {
    file: "test/history/large/steps.slow.test.js",
    env: {},
    only: "another replica",
    isInProcess: true,
  },
  "mirrored contents": {
    file: "test/mirror/large.nightly.test.js",
    env: {},
    only: "^expiry removes",
    isInProcess: true,
  },
  "stale guess": { file: "test/storage/protocol/stale-guess.test.js", env: {}, isInProcess: true },
  interleavings: {
    file: "test/storage/protocol/interleaving.slow.test.js",
    env: {},
    isInProcess: true,
  },
  contended: {
    file: "test/crash/contended.slow.test.js",
    env: {},
    only: "without any locks",
  },
  readers: { file: "test/crash/kill.test.js", env: {} },
  kills: {
    file: "test/faults/kill-points.test.js",
    env: { SAFEFILE_TEST_OPERATIONS: "overwrite", SAFEFILE_TEST_POINTS: "rename,ftruncate" },
  },
  errors: {
    file: "test/faults/error-points.test.js",
    env: { SAFEFILE_TEST_OPERATIONS: "overwrite", SAFEFILE_TEST_POINTS: "fdatasync" },
  },
  histories: { file: "test/linear/linear.root.slow.test.js", env: {} },
  transfers: { file: "test/linear/transfers.test.js", env: { SAFEFILE_TEST_TRANSFERS: "300" } },
  verify: { file: "test/write/pipeline/corrupted.test.js", env: {}, isInProcess: true },
  loans: { file: "test/history/deltas/deltas.slow.test.js", env: {}, only: "H15", isInProcess: true },
  index: { file: "test/index/redis/tampered.slow.test.js", env: {}, isInProcess: true },
  simulation: {
    file: "test/sim/sim.test.js",
    env: {},
    only: "simulated runs",
    isInProcess: true,
  },
  "simulated logs": { file: "test/sim/logs.nightly.test.js", env: {}, only: "simulated runs", isInProcess: true },
  "late publishers": {
    file: "test/appends/faults.slow.test.js",
    env: {},
    only: "after a truncation",
    isInProcess: true,
  },
  meetings: { file: "test/sim/meetings.nightly.test.js", env: { SAFEFILE_TEST_MEETINGS: "60" }, isInProcess: true },
  "two disks": {
    file: "test/sim/two-disks.release.test.js",
    env: { SAFEFILE_TEST_SEEDS: "200" },
    only: "simulated runs",
    isInProcess: true,
  },
  "network simulation": {
    file: "test/sim/sim.test.js",
    env: { SAFEFILE_TEST_SEEDS: "250", KIND: "network", COMPACT: "1" },
    only: "simulated runs",
    isInProcess: true,
  },
  "tour on GlusterFS": {
    file: "test/tour/glusterfs.root.release.test.js",
    env: { SAFEFILE_TEST_TOUR_STEPS: "snapshots in turn" },
    needsDisk: true,
  },
  "saves by rename": { file: "test/outside/last-check.test.js", env: {}, only: "save by rename", isInProcess: true },
  "open files": { file: "test/outside/open-files.test.js", env: {}, only: "last check", isInProcess: true },
  tokens: { file: "test/locks/client-locks/fence.test.js", env: {}, only: "durabl|rises without", isInProcess: true },
  dependents: { file: "test/locks/client-locks/dependents.test.js", env: {}, isInProcess: true },
  locks: {
    file: "test/system/locks.nightly.test.js",
    env: {},
    only: "changes under the lock|a request_id|takes the place",
  },
  survival: {
    file: "test/system/locks-survive.nightly.test.js",
    env: {},
    only: "I8: a lock survives that 1|file is gone|not brought back",
  },
} as const satisfies Record<string, Suite>;
