/**
 * The layers of `services/`, the highest first. A folder may import its own files and the layers below it, never a
 * neighbour in its own layer. A folder that is not listed counts as part of the nearest listed folder above it.
 */
export const LAYERS: readonly (readonly string[])[] = [
  ["main.ts", "run.ts"],
  ["replica", "server"],
  ["api", "node-arguments.ts"],
  ["past", "capture", "trees/jobs", "integrity/repair", "mirror/rebuild"],
  ["mirror"],
  ["integrity/verify", "capture/engine", "restore/tar", "trees"],
  ["history", "restore"],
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
  ["storage/checkpoint"],
  ["storage/protocol"],
  ["storage/journal", "storage/objects"],
  ["volume", "access"],
  ["config"],
  ["model", "errors", "gen"],
];

/** The outside world has one door each: only these folders and files may import a module whose name matches. */
export const DOORS: readonly { readonly module: RegExp; readonly through: readonly string[] }[] = [
  { module: /^(@grpc\/|grpc-health-check$)|^#(gen|rpc)\//, through: ["api"] },
  { module: /^@opentelemetry\//, through: ["monitoring/telemetry"] },
  { module: /^ioredis$/, through: ["redis", "locks/leases", "index/redis"] },
  { module: /^redlock$/, through: ["locks/leases"] },
  { module: /^@aws-sdk\//, through: ["mirror/stores/s3-store.ts"] },
  // Only `volume` touches the served tree (I12). The others use settings, sockets, the console's pages, run files
  // and the directory of a mirror.
  {
    module: /^(node:fs(\/promises)?|koffi)$/,
    through: ["volume", "config", "access/socket-file.ts", "api/web/assets.ts", "server", "run.ts", "mirror/stores"],
  },
];
