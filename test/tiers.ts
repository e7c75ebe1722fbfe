/**
 * The two tiers of tests. `make test` runs the fast tier, which needs no root and no toolchain but Node. A test is in
 * the fast tier unless `SLOW` names it. `make test-all`, `make test-release` and `make test TESTS=...` run whole files at
 * full counts.
 */
export type Tier = "fast" | "slow";

export interface Slow {
  /** A test file without `.test.ts`, or a folder with its slash. The first entry that fits a file counts. */
  readonly path: string;
  /** Only the tests with such a name are slow. */
  readonly only?: RegExp;
  /** The tests with such a name are fast. */
  readonly except?: RegExp;
  /** Both tiers run the file, each with its share of the cases. Tests that `only` names stay in the slow tier. */
  readonly shares?: Readonly<Record<Tier, Readonly<Record<string, string>>>>;
  /** For a file that is slow as a whole: lower counts than its own. */
  readonly counts?: Readonly<Record<string, string>>;
  /** Neither tier has time for the file. `make test-release` runs it. */
  readonly isForRelease?: true;
  /** The same for the tests with such a name. Not beside `only` or `shares`. */
  readonly forRelease?: RegExp;
}

const OVERWRITE = /: overwrite, /;
/** Operations whose calls differ little from those of another one. */
const VARIANTS =
  /: (create only|overwrite a large (content|change from outside)|delete a (change from outside|directory)|rollback|set attributes|copy), /;
const BUILT_ONCE = { SAFEFILE_TEST_REBUILDS: "0" };

/** Files start in this order, so the longest come first. */
export const SLOW: readonly Slow[] = [
  // Minutes each.
  {
    path: "test/plants/",
    counts: { SAFEFILE_TEST_UNPLANTED: "locks" },
    forRelease: /^bugs that .*(recent-requests|cold.races|linear|-points|contended)\.test/,
  },
  { path: "test/install/clients", counts: BUILT_ONCE, forRelease: /^the \w+ client$/ },
  { path: "test/faults/kill-points", except: OVERWRITE, forRelease: VARIANTS },
  { path: "test/install/npm", counts: BUILT_ONCE },
  { path: "test/faults/error-points", except: OVERWRITE, forRelease: VARIANTS },
  { path: "test/install/container", isForRelease: true },
  { path: "test/faults/power-cut", counts: { SAFEFILE_TEST_CUTS: "2" } },
  { path: "test/install/packages", counts: BUILT_ONCE },
  { path: "test/faults/unrecovered", counts: { SAFEFILE_TEST_CUTS_UNRECOVERED: "12" } },
  { path: "test/network/" },
  {
    path: "test/sim/sim",
    only: /the same twice/,
    shares: { fast: { SAFEFILE_TEST_SEEDS: "40" }, slow: { SAFEFILE_TEST_SEEDS: "500", SAFEFILE_TEST_SEED: "41" } },
  },
  {
    path: "test/history/damage/",
    except: /a deleted (segment|pack)|newest records are lost|in the directory|a replay/,
  },
  // These wait for the clients of other languages, which CI builds meanwhile.
  // The TypeScript client has the same cases with the lowest Node, and behind nginx.
  { path: "test/conformance/conformance", forRelease: /^typescript client$/ },
  { path: "test/conformance/hosts", isForRelease: true },
  { path: "test/conformance/plants", isForRelease: true },
  { path: "test/conformance/" },
  { path: "test/monitoring/telemetry/go-trace" },

  // High counts, large data, or many starts of a replica.
  { path: "test/crash/contended", counts: { SAFEFILE_TEST_COMMITS: "200" } },
  { path: "test/crash/snapshots" },
  { path: "test/crash/kill", shares: { fast: { SAFEFILE_TEST_KILLS: "2" }, slow: { SAFEFILE_TEST_KILLS: "6" } } },
  { path: "test/faults/large-deploy", counts: { SAFEFILE_TEST_FILE_SYSTEMS: "ext4" } },
  { path: "test/faults/" },
  { path: "test/install/" },
  { path: "test/rebuild/disaster" },
  { path: "test/rebuild/mishaps" },
  { path: "test/rebuild/drill" },
  { path: "test/mirror/s3" },
  { path: "test/mirror/self-repair" },
  { path: "test/mirror/command", only: /is an incident|a repair fetches/ },
  { path: "test/mirror/shipping", only: /at any step|takes over|full volume|pieces of|before it arrives|each kind/ },
  { path: "test/history/kills" },
  { path: "test/trees/steps" },
  { path: "test/tree-jobs/takeover" },
  { path: "test/trees/mishaps" },
  { path: "test/trees/meetings" },
  { path: "test/trees/change", only: /more than 1,000 entries|interrupted/ },
  { path: "test/history/full", only: /another program takes|expired revisions in journals/ },
  {
    path: "test/history/repair/repair",
    only: /^(I21: (?!a pack that has lost its end)|a repair refuses|packs are given up|the server's own Redis)/,
  },
  { path: "test/history/repair/" },
  {
    path: "test/history/cold/retirement",
    only: /lost baton hides no history from (?!a writer)|network volume a path|unknown/,
  },
  { path: "test/history/doubt/sweep", only: /^I19: (?!without any trace|a wrong or missing pack key)/ },
  { path: "test/history/heads/upkeep" },
  { path: "test/history/due" },
  { path: "test/history/backlog" },
  { path: "test/history/cold/late-answers" },
  { path: "test/history/snapshots/instants", except: /acknowledged before|stops at the instant/ },
  { path: "test/history/snapshots/keeping", except: /a purge leaves|many paths/ },
  { path: "test/history/steps" },
  { path: "test/history/capture/steps" },
  { path: "test/history/capture/meetings" },
  { path: "test/history/capture/races", only: /do not starve|watchers hear|is torn/ },
  { path: "test/history/forget/copies" },
  { path: "test/history/forget/", except: /no byte in the journals|the gaps of a forgotten/ },
  { path: "test/history/simulated" },
  { path: "test/history/loans/random" },
  { path: "test/system/loans" },
  { path: "test/history/loans/loans", except: /own bytes|format 2|a range needs|a replay/ },
  { path: "test/history/packs/pack" },
  { path: "test/history/verify/damages" },
  { path: "test/restore/takeover" },
  { path: "test/capture/takeover" },
  { path: "test/capture/ruin" },
  { path: "test/restore/random-trees" },
  { path: "test/restore/groups" },
  { path: "test/sync/sync", except: /^(sync sends only|sync changes nothing|excludes)/ },
  { path: "test/sync/" },
  { path: "test/past/random" },
  { path: "test/past/captured" },
  {
    path: "test/storage/protocol/interleaving",
    shares: {
      fast: { SAFEFILE_TEST_INTERLEAVINGS: "50" },
      slow: { SAFEFILE_TEST_INTERLEAVINGS: "250", SAFEFILE_TEST_SEED: "51" },
    },
  },
  { path: "test/storage/recovery/starting" },
  { path: "test/system/watch" },
  { path: "test/system/bad-input" },
  { path: "test/storage/recovery/replay" },
  { path: "test/system/cli" },
  { path: "test/system/callers" },
  { path: "test/monitoring/telemetry/trace" },
  { path: "test/system/policies" },
  { path: "test/restore/tar/import" },
  { path: "test/clients/write-many" },
  { path: "test/history/readers" },
  { path: "test/history/doubt/replica" },
  { path: "test/history/doubt/copies" },
  { path: "test/access/caller-limits" },
  { path: "test/storage/recovery/checkpoint" },
  { path: "test/clients/cli-status" },
  { path: "test/monitoring/audit/chains" },
  { path: "test/clients/cli-pipes" },
  { path: "test/system/fronts" },
  { path: "test/system/sparse" },
  { path: "test/system/edges" },
  { path: "test/redis/forgets" },
  { path: "test/redis/failover" },
  { path: "test/index/feed/budget", only: /search by time|oldest go first/ },
  { path: "test/system/incidents" },
  { path: "test/system/upload-resume" },
  { path: "test/storage/recovery/command" },
  { path: "test/storage/recovery/redis-back" },
  { path: "test/storage/recovery/replay-edges" },
  { path: "test/clients/cli-changes" },
  { path: "test/clients/undo" },
  { path: "test/clients/previous", only: /client of 0\.2\.0/ },
  { path: "test/clients/cli-mcp-trees" },
  { path: "test/system/locks-survive" },
  { path: "test/system/upload-kept" },
  { path: "test/system/upload-client" },
  { path: "test/system/listen" },
  { path: "test/locks/leases/lock-table" },
  { path: "test/locks/deadlocks/deadlocks" },
  { path: "test/system/large-answers" },
  { path: "test/system/clocks" },
  { path: "test/regress/014-reads-end-their-streams" },
  { path: "test/model/" },
  { path: "test/demo/" },
  { path: "test/formats/" },
  { path: "test/fuzz/" },
  { path: "test/redis/upgrade" },
  { path: "test/redis/refuses" },
  { path: "test/monitoring/audit/crash", counts: { SAFEFILE_TEST_AUDIT_KILLS: "2" } },
  {
    path: "test/clients/cli",
    only: /^--help|for people and for programs|^put -r|^progress|print JSON|restore is watched/,
  },
  { path: "test/clients/cli-policy" },
  { path: "test/clients/cli-trees" },
  { path: "test/system/drain", only: /without any wait|death limit|second SIGTERM/ },
  { path: "test/system/trees" },
  { path: "test/system/bulk" },
  { path: "test/system/locks-watched", only: /stops a change under|also ends the lease/ },
  { path: "test/restore/four-ways", only: /^random trees/ },
  { path: "test/restore/tar/export", only: /after any chunk|changes meanwhile|retention has removed/ },
  { path: "test/history/verify/command", only: /goes on in another|verifies by itself/ },
  { path: "test/monitoring/telemetry/report", only: /known workload|volume fails/ },
  { path: "test/write/content-rules/rules-file" },
  { path: "test/console/port" },
  { path: "test/write/content-rules/changes" },
  { path: "test/system/policies-paths" },

  // These need root.
  { path: "test/system/hung" },
  { path: "test/capture/full" },
  { path: "test/clients/cli-start" },
  { path: "test/system/refused-for-good" },
  { path: "test/system/by-hand" },
  { path: "test/system/not-root" },
  { path: "test/system/purge", only: /^at a terminal/ },
  { path: "test/storage/recovery/refused" },
  { path: "test/storage/recovery/rights" },
  { path: "test/volume/contract", only: /on a new ext4/ },
  { path: "test/write/pipeline/lane", only: /for an immutable file/ },
  { path: "test/write/pipeline/unpublished", only: /only the file server knows/ },

  // These need Chromium, Go, a C compiler, Prometheus, shells, Python or the kernel's headers.
  { path: "test/console/browser" },
  { path: "test/console/browser-history" },
  { path: "test/linear/" },
  { path: "test/locks/leases/chaos" },
  { path: "test/monitoring/telemetry/metrics", only: /^Prometheus has data/ },
  { path: "test/clients/completion" },
  { path: "test/clients/cli-lock-run" },
  { path: "test/regress/017-foreign-xattrs" },
  { path: "test/volume/kind", only: /the kernel's header/ },
];

/**
 * These files install packages, compile, or start hundreds of replicas, and their temporary directory is in memory where there is room. On the disk,
 * each replica of another test would wait for their gigabytes, because it flushes the whole file system.
 */
export const IN_MEMORY: readonly string[] = [
  "test/install/clients",
  "test/install/npm",
  "test/install/packages",
  "test/history/repair/",
];

/** What a tier runs of a file. */
export interface Part {
  /** Runs only the tests with such a name. */
  readonly only?: RegExp;
  /** Leaves out the tests with such a name. */
  readonly except?: RegExp;
  readonly env?: Readonly<Record<string, string>>;
}

export const fits = (path: string, source: string): boolean =>
  path.endsWith("/") ? source.startsWith(path) : source === `${path}.test.ts`;

/** Returns undefined when the tier has nothing of the file. */
export function partOf(source: string, tier: Tier): Part | undefined {
  const slow = SLOW.find(({ path }) => fits(path, source));
  if (slow === undefined) return tier === "fast" ? {} : undefined;
  const { only, except, shares, counts, isForRelease, forRelease } = slow;
  if (isForRelease) return undefined;
  if (shares) return { env: shares[tier], ...(tier === "fast" && only && { except: only }) };
  if (only) return tier === "slow" ? { only } : { except: only };
  if (tier === "fast") return except && { only: except };
  const leftOut = [except, forRelease].flatMap((names) => names?.source ?? []).join("|");
  return { ...(leftOut && { except: new RegExp(leftOut) }), ...(counts && { env: counts }) };
}
