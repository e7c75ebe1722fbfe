/** The name of a test file says when it runs, and as whom: `NAME[.root][.slow|.nightly|.release].test.ts`. */
export const TIERS = ["fast", "slow", "nightly", "release"] as const;
export type Tier = (typeof TIERS)[number];

export const tierOf = (source: string): Tier => TIERS.find((tier) => source.endsWith(`.${tier}.test.ts`)) ?? "fast";

export const keepsRoot = (file: string): boolean => /\.root(\.slow|\.nightly|\.release)?\.test\.[jt]s$/.test(file);

/** The planted bugs test other tests, so a tier runs them only if a word names them. */
export const isOnDemand = (source: string): boolean =>
  source.startsWith("test/plants/") && tierOf(source) === "release";

/** These judge pauses by the clock, or run an emulated machine whose deadlines other load would break. */
export const ALONE: readonly string[] = [
  "test/system/crowd.release.test.ts",
  "test/availability/trial.root.release.test.ts",
  "test/transport/slow-links.root.release.test.ts",
  "test/network/nfs.root.release.test.ts",
  "test/tour/nfs.root.release.test.ts",
];

/** Whether no other file may run beside this one. */
export const runsAlone = (source: string): boolean => ALONE.includes(source);

/** The parts of the release tier. A file belongs to the first part that has the beginning of its path. */
export const PARTS: Readonly<Record<string, readonly string[]>> = {
  containers: ["test/install/container"],
  "client-installs": ["test/install/clients"],
  installs: ["test/install/"],
  "client-hosts": ["test/conformance/hosts"],
  nginx: ["test/conformance/nginx"],
  clients: ["test/conformance/", "test/transport/"],
  availability: ["test/availability/"],
  versions: ["test/migration/", "test/clients/previous"],
  nfs: ["test/network/nfs"],
  "nfs-tour": ["test/tour/nfs"],
  "cephfs-tour": ["test/tour/cephfs"],
  "glusterfs-tour": ["test/tour/glusterfs"],
  tours: ["test/tour/"],
  network: ["test/network/"],
  // It takes over an hour.
  sweep: ["test/faults/sweep/"],
  logs: ["test/appends/"],
  faults: ["test/faults/", "test/crash/"],
  history: ["test/history/", "test/integrity/"],
  // It judges how long renewals take, so no other file may run beside it.
  crowd: ["test/system/crowd"],
  system: ["test/system/"],
  command: ["test/clients/", "test/sync/"],
  restores: ["test/restore/"],
  mirror: ["test/mirror/"],
  rest: [""],
};

export const partOf = (source: string): string =>
  Object.keys(PARTS).find((part) => PARTS[part]!.some((beginning) => source.startsWith(beginning)))!;
