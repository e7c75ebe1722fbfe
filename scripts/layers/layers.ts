/**
 * The layers of `services/`, the highest first. A folder may import its own files and the layers below it, never a
 * neighbour in its own layer. A folder that is not listed counts as part of the nearest listed folder above it.
 */
export const LAYERS: readonly (readonly string[])[] = [
  ["main.ts", "run.ts"],
  ["replica", "server"],
  ["api", "migration", "node-arguments.ts"],
  ["capture", "trees/jobs", "mirror/rebuild", "restore/tar"],
  ["mirror", "restore", "integrity/repair"],
  ["capture/engine"],
  ["capture/problems.ts", "capture/verdicts"],
  ["capture/engine/difference.ts"],
  ["past", "integrity/verify", "trees"],
  ["integrity/salvage"],
  // The history knows none of its users. Its top starts the work of the folders below it.
  ["history"],
  ["history/purge"],
  ["history/compaction"],
  ["history/deltas", "history/snapshots"],
  ["history/retention", "history/coordination"],
  ["history/writers", "history/claims"],
  ["history/dependencies.ts"],
  // From here down the history is only read, apart from single files and the swap of the manifest.
  ["history/store", "history/time"],
  ["history/heads", "history/coordination/members.ts"],
  ["history/manifest"],
  ["history/catalog"],
  ["history/packs", "jobs", "monitoring/report", "monitoring/webhook"],
  // These wrap the stages from outside, so no stage knows them.
  ["monitoring/audit", "monitoring/incidents", "monitoring/telemetry"],
  ["write/pipeline"],
  // A read changes nothing, so it needs no stage and no lease.
  ["read/watch", "locks/client-locks", "write/content-rules", "write/uploads"],
  ["read/query", "read/diff", "locks/deadlocks", "index/feed"],
  ["locks/leases", "index/redis"],
  // All of `storage/` decides from the volume alone, never from Redis or a lease (I3, I8).
  ["storage/recovery", "redis"],
  ["storage/checkpoint", "scheduler"],
  ["storage/protocol"],
  ["storage/protocol/baton-files.ts"],
  ["storage/protocol/birth.ts"],
  ["storage/protocol/baton.ts"],
  ["storage/journal", "storage/objects", "admission"],
  ["volume", "access"],
  ["config"],
  ["memory"],
  ["model", "errors", "gen"],
];

/** The outside world has one door each: only these folders and files may import a module whose name matches. */
export const DOORS: readonly { readonly module: RegExp; readonly through: readonly string[] }[] = [
  { module: /^(@grpc\/|grpc-health-check$)|^#(gen|rpc)\//, through: ["api"] },
  // The service owns its rules. These files share functions that the client has released, or a workaround for Node.
  {
    module: /^@safefile\/client/,
    through: ["config/text.ts", "api/capture", "api/snapshots/list-snapshots.ts", "api/verdict", "api/grpc/server.ts"],
  },
  { module: /^@opentelemetry\//, through: ["monitoring/telemetry"] },
  { module: /^ioredis$/, through: ["redis", "locks/leases", "index/redis"] },
  { module: /^redlock$/, through: ["locks/leases"] },
  { module: /^@(aws-sdk|smithy)\//, through: ["mirror/stores/s3-store.ts", "mirror/stores/s3-connection.ts"] },
  // Only `volume` touches the served tree (I12). The others use settings, sockets, the console's pages, run files,
  // the limits of cgroups, the log and the directory of a mirror.
  {
    module: /^(node:fs(\/promises)?|koffi)$/,
    through: [
      "volume",
      "config",
      "access/socket-file.ts",
      "api/web/assets.ts",
      "server",
      "run.ts",
      "mirror/stores",
      "memory/cgroup.ts",
      "monitoring/telemetry/log-output.ts",
    ],
  },
];
