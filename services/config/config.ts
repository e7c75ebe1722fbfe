/**
 * All settings and limits, each with its default, range and purpose; docs/configuration.md is made from them. They come
 * from `safefile.yaml`, or the file that SAFEFILE_CONFIG names. SAFEFILE_* variables override it: `leaseMs` is
 * SAFEFILE_LEASE_MS.
 */

import { z } from "zod";
import { accessProblems, accessSettings } from "./access.js";
import { contentSettings } from "./content.js";
import { number } from "./fields.js";
import { ConfigError, readConfigFile, type Written } from "./file.js";
import { historySettings } from "./history.js";
import { monitoringSettings } from "./monitoring.js";
import { redisProblems, redisSettings } from "./redis.js";
import { problemOf, unknownName } from "./value.js";
import { isMeantForUs, variableOf } from "./variables.js";
import { verifySettings } from "./verify.js";

export { ConfigError } from "./file.js";

const KiB = 1024;
const MiB = 1024 * KiB;

export const schema = z.strictObject({
  ...accessSettings,

  volumeName: z
    .string()
    .regex(/^[a-z0-9][a-z0-9-]{0,62}$/, "must be 1 to 63 of a-z, 0-9 and -, and not begin with -")
    .default("main")
    .describe("The name by which requests address the volume."),
  volumeRoot: z.string().min(1).default("./data").describe("The directory to serve. It must exist."),
  volumeKind: z
    .enum(["auto", "local", "network"])
    .default("auto")
    .describe(
      "`network` when other hosts mount the same directory tree, otherwise `local`. `auto` takes `local` for file systems that only one host can mount (ext4, XFS, btrfs, ZFS, F2FS and others, tmpfs, and overlayfs in containers) and `network` for all others. The log says which it took, and why. On a `network` volume a replica recovers nothing after a power cut, because the server does.",
    ),
  logLevel: z
    .enum(["silent", "error", "warn", "info", "debug"])
    .default("info")
    .describe("The least severe level that is logged."),

  ...redisSettings,

  inlineBytesMax: number(
    64 * KiB,
    0,
    MiB,
    "Contents up to this size are kept in the journal, where one flush makes them durable with their record. Larger ones get a file of their own in the store.",
  ),
  writeBytesMax: number(
    MiB,
    1,
    MiB,
    "The most data that one WriteFile, AppendFile, PatchFile or transaction may carry. Larger files are uploaded as a stream.",
  ),
  uploadBytesMax: number(
    64 * 1024 * MiB,
    1,
    Number.MAX_SAFE_INTEGER,
    "Upload limit: no larger file may be uploaded, so that a faulty client cannot fill the volume.",
  ),
  writesInFlightMax: number(
    64,
    1,
    4096,
    "How many writes of one WriteFiles stream may be unanswered. The server reads the next one when it has answered one.",
  ),
  uploadIdleMs: number(
    30_000,
    100,
    3_600_000,
    "How long an upload may go without a message before the server ends the call, so that a stalled client does not occupy it for ever.",
  ),
  readIdleMs: number(
    600_000,
    100,
    24 * 3_600_000,
    "How long a download waits for a client that accepts no data before the server ends the call. Otherwise abandoned downloads would use up `readsMax`.",
  ),
  uploadsKeptMax: number(
    1_000,
    1,
    100_000,
    "How many unfinished uploads with an `upload_id` the volume may hold, active ones included. More are refused, so that abandoned uploads do not pile up.",
  ),
  uploadKeepMs: number(
    24 * 3_600_000,
    60_000,
    30 * 24 * 3_600_000,
    "How long an unfinished upload is kept after its last byte, so that the client can resume it.",
  ),
  uploadCleanMs: number(
    300_000,
    50,
    3_600_000,
    "Interval between two searches for unfinished uploads that are older than `uploadKeepMs`. They are removed.",
  ),
  uploadSyncBytes: number(
    64 * MiB,
    MiB,
    1024 * MiB,
    "How many bytes of an upload are received between two flushes. After a power cut or the loss of a host, a resumed upload sends up to twice as many again.",
  ),
  chunkBytes: number(
    256 * KiB,
    KiB,
    MiB,
    "Has no effect: contents are sent in chunks of 256 KiB. The name is accepted so that existing configurations stay valid.",
  ),
  messageBytesMax: number(4 * MiB, 64 * KiB, 64 * MiB, "The largest gRPC message that the server accepts."),
  receiveWindowBytes: number(
    512 * KiB,
    64 * KiB,
    16 * MiB,
    "How many bytes a client may send on one call before the server has processed them (the HTTP/2 flow-control window). Each open call may take this much memory. With less than two chunks, client and server wait for each other by turns.",
  ),
  streamsMax: number(256, 1, 10_000, "Concurrent calls on one connection."),
  operationsMax: number(
    1024,
    1,
    100_000,
    "Concurrent changes in one replica. More are refused with RESOURCE_EXHAUSTED, so that memory stays bounded.",
  ),
  readsMax: number(
    512,
    1,
    100_000,
    "Concurrent reads in one replica. Each holds a file descriptor and a chunk in memory.",
  ),

  ...contentSettings,
  ...historySettings,
  ...verifySettings,

  leaseMs: number(
    10_000,
    100,
    600_000,
    "Term of a lease; its holder renews it. Long enough to outlast a pause of the holder, short enough for other replicas to wait for after a crash.",
  ),
  leaseKeepMs: number(
    500,
    0,
    60_000,
    "How long a replica keeps an unused lease for the next change of the same path, which then asks no lock server. It may last an eighth longer, so that many leases are released together. Another replica that wants the path gets it at once; if the holder died, when the lease's term ends.",
  ),
  leasesKeptMax: number(
    1_000,
    0,
    1_000_000,
    "How many unused leases a replica keeps. If the replica dies, others wait for these paths until the terms end.",
  ),
  volumeLeaseMs: number(
    2_000,
    0,
    600_000,
    "Term of a lease on the whole volume or on a tree, which a replica takes while no other replica changes anything there. Its changes then ask no lock server. If the replica dies, others wait up to this long. 0 turns such leases off.",
  ),
  volumeLeaseAfterMs: number(
    1_000,
    1,
    600_000,
    "Interval between two attempts to get a lease on the whole volume. Each attempt delays other replicas for a moment, so the interval doubles, up to 64 times this value, when an attempt fails or another replica soon wants the lease.",
  ),
  agingMs: number(
    50,
    0,
    60_000,
    "How much waiting time one point of priority is worth. At 50, a request of priority 100 overtakes requests of priority -100 that came up to 10 s earlier, and none that came before those.",
  ),
  lockWaitMs: number(
    20_000,
    0,
    600_000,
    "How long a change waits for its lease when the request does not say. The default is twice the term that the lease of a dead replica may still have.",
  ),
  lockWaitMsMax: number(600_000, 0, 3_600_000, "The longest wait that a request may ask for."),
  lockTtlMs: number(
    30_000,
    1_000,
    600_000,
    "How long a client lock lasts without renewal when the request does not say. Long enough for a script run by hand, short enough for other clients to wait for when the lock's client died.",
  ),
  lockTtlMsMax: number(
    600_000,
    1_000,
    86_400_000,
    "The longest time without renewal that a client lock may ask for. A client that died blocks others for this long.",
  ),
  lockTargetsMax: number(
    1_000,
    1,
    1_000,
    "How many paths and trees one client lock may cover. The epoch of each one's baton is raised and flushed when the lock is acquired.",
  ),
  lockPathBytesMax: number(
    256 * KiB,
    4 * KiB,
    MiB,
    "Total length of all paths of one client lock. Each lock server stores them, and each waiting request receives them.",
  ),
  locksMax: number(
    10_000,
    1,
    1_000_000,
    "How many client locks a volume may have at once. Each is a small file, and each new lock reads all of them.",
  ),
  lockCleanMs: number(
    60_000,
    50,
    3_600_000,
    "Interval between two searches for files of client locks that have ended. They are removed.",
  ),
  lockWatchesMax: number(64, 1, 10_000, "Concurrent WatchLocks calls in one replica. Each has a queue in memory."),
  lockEventsMax: number(
    1_000,
    10,
    100_000,
    "How many events may wait for one WatchLocks caller. A caller that falls further behind gets a gap, then the locks that are held.",
  ),
  wakeUpMsMax: number(
    200,
    5,
    10_000,
    "How long a waiting request sleeps before it asks the lock servers again, in case a wake-up message was lost.",
  ),
  deadlockAfterMs: number(
    300,
    10,
    60_000,
    "How long a request waits before its replica checks whether it is part of a deadlock. Most waits end sooner.",
  ),
  deadlockLookMs: number(
    500,
    10,
    60_000,
    "Interval between two searches for deadlocks. Each reads the tables of all lock servers; a deadlock should be found within two seconds.",
  ),
  deadlockConfirmMs: number(
    100,
    1,
    10_000,
    "Time between the two looks at the lock tables that must show the same deadlock before a request has to give way.",
  ),
  redisTimeoutMs: number(
    1_000,
    10,
    60_000,
    "How long a lock server may take to answer before it counts as unavailable.",
  ),
  indexTimeoutMs: number(5_000, 10, 60_000, "How long a command to the index in Redis may take before it fails."),
  indexBacklogMax: number(
    10_000,
    1,
    1_000_000,
    "How many committed changes may wait to be added to the index. New changes are refused until Redis has caught up.",
  ),
  indexGatherMs: number(
    50,
    0,
    1_000,
    "Least time between two batches for the index. A batch costs Redis nearly the same whatever its size, so gathering saves work. The first batch after a pause and a full one go at once.",
  ),
  notIndexedMax: number(
    1_000,
    1,
    1_000_000,
    "How many revisions of one path may be missing in the index. With more, changes of the path are refused until the index is rebuilt.",
  ),

  changesKeptMax: number(
    100_000,
    100,
    10_000_000,
    "How many changes Redis keeps for watches that resume, at some 150 bytes each. A watch that resumes from an older token gets a gap.",
  ),
  watchersMax: number(256, 1, 10_000, "Concurrent WatchFiles calls in one replica. Each has a queue in memory."),
  watchBufferMax: number(
    1_000,
    10,
    100_000,
    "How many changes may wait for one WatchFiles caller. A caller that falls further behind gets a gap instead of the changes.",
  ),
  watchHeartbeatMs: number(
    10_000,
    50,
    600_000,
    "How long a watch stays silent before its caller gets a heartbeat with a newer resume token.",
  ),

  segmentBytesMax: number(
    64 * MiB,
    MiB,
    1024 * MiB,
    "Size of a journal segment. A replica that looks for one record in another's journal reads whole segments, the newest first.",
  ),
  journalGrowBytes: number(
    MiB,
    64 * KiB,
    64 * MiB,
    "How many bytes the journal is extended by with zeros in advance, so that most flushes do not have to record a new file size.",
  ),
  journalReserveBytes: number(
    64 * KiB,
    4 * KiB,
    MiB,
    "How many zeroed bytes the journal keeps in reserve, so that aborts can still be recorded on a full volume.",
  ),
  recordBytesMax: number(
    8 * MiB,
    2 * MiB,
    64 * MiB,
    "The largest journal record. A reader takes a greater length for damage.",
  ),
  recordsCachedBytesMax: number(32 * MiB, 0, 1024 * MiB, "Memory for decoded journal records of recently used paths."),
  headsCachedMax: number(
    100_000,
    1,
    10_000_000,
    "For how many paths a replica remembers the file's attributes and its baton. This saves calls to the volume and shows cheaply whether another program has changed the file.",
  ),
  checkpointMs: number(
    10_000,
    10,
    3_600_000,
    "Interval between two checkpoints. After a power cut, a replica reads only what the journals hold since their last checkpoints.",
  ),
  checkpointBytes: number(
    64 * MiB,
    64 * KiB,
    16 * 1024 * MiB,
    "A checkpoint is written at once when the journal has grown by this much, which bounds what is read after a power cut.",
  ),
  recoverParallel: number(
    64,
    1,
    1_000,
    "How many paths a replay or a rebuild of the index handles at once. Each holds the content of one record in memory.",
  ),
  requestIdKeepMs: number(
    24 * 3_600_000,
    60_000,
    30 * 24 * 3_600_000,
    "How long the outcome of a `request_id` is kept. A call repeated later makes its change again.",
  ),

  heartbeatMs: number(2_000, 50, 60_000, "Interval between two heartbeats of a replica."),
  incarnationDeadMs: number(
    10_000,
    200,
    600_000,
    "How long a replica's heartbeat must be missing, in Redis and on the volume, before others count the replica as dead.",
  ),
  batonKeepMs: number(
    2_000,
    0,
    10_000,
    "How long a replica that has changed a file twice in a row keeps its baton; on a local volume only under load. Its next change then takes one rename less. Other replicas do not wait for it. 0 keeps none.",
  ),
  baseSettleMs: number(
    5_000,
    0,
    120_000,
    "How long a replica waits for the cache of a network file system to show a file's newest version, before it takes the difference for a change by another program.",
  ),
  drainMs: number(10_000, 0, 600_000, "How long a replica that shuts down lets the changes under way continue."),
  drainMsMax: number(600_000, 0, 3_600_000, "The longest such time that a DrainReplica request may ask for."),
  drainGraceMs: number(
    5_000,
    100,
    60_000,
    "Additional time for changes that have reached the journal and for an orderly exit. Then the process ends in any case.",
  ),
  volumeSilentMs: number(
    8_000,
    100,
    600_000,
    "How long the volume may leave all calls unanswered before the replica refuses requests. Longer than a busy disk needs, shorter than `incarnationDeadMs`, after which others count the replica as dead.",
  ),
  incidentsMax: number(
    1_000,
    10,
    100_000,
    "How many incidents the volume keeps, one file each. The oldest are removed. A listing holds all of them in memory.",
  ),
  incidentsPerMinuteMax: number(
    10,
    1,
    1_000,
    "How many incidents of one kind a replica records per minute. Further ones are only counted, so that a flood does not fill the disk.",
  ),
  ...monitoringSettings,
  eventWatchesMax: number(
    64,
    1,
    10_000,
    "Concurrent WatchEvents calls in one replica. Each reads the volume regularly.",
  ),
  watchPollMs: number(
    1_000,
    10,
    60_000,
    "Interval at which WatchEvents and WatchLocks look for what happened on other replicas.",
  ),
  listEntriesMax: number(
    1_000_000,
    1_000,
    100_000_000,
    "The most entries that a directory may have to be listed. They are sorted in memory.",
  ),
  restoresMax: number(16, 1, 1_000, "Concurrent restore jobs in one replica."),
  restoreParallel: number(
    8,
    1,
    64,
    "How many files one restore job handles at once, each with a chunk in memory. Of small files it handles 32 times as many.",
  ),
});

export type Config = z.infer<typeof schema>;

/** Reads all settings; the environment overrides the file. Throws ConfigError with one line for each problem. */
export function loadConfig(environment: NodeJS.ProcessEnv): Config {
  const keys = Object.keys(schema.shape);
  const byVariable = new Map(keys.map((key) => [variableOf(key), key]));
  const problems: string[] = [];
  const written = new Map<string, Written>();
  for (const [name, setting] of readConfigFile(environment.SAFEFILE_CONFIG?.trim() || undefined)) {
    if (keys.includes(name)) written.set(name, setting);
    else problems.push(unknownName(name, setting.where, keys));
  }
  for (const [variable, text = ""] of Object.entries(environment)) {
    const key = byVariable.get(variable);
    // An empty variable counts as not set: Docker Compose passes one for each value that is missing on its side.
    const value = text.trim();
    if (key && value !== "") written.set(key, { value, where: variable });
    if (!key && (isMeantForUs(variable, text) || byVariable.has(variable.toUpperCase())))
      problems.push(unknownName(variable, undefined, [...byVariable.keys()]));
  }
  const values = Object.fromEntries([...written].map(([key, { value }]) => [key, value]));
  const parsed = schema.safeParse(values);
  for (const issue of parsed.error?.issues ?? []) {
    const key = String(issue.path[0]);
    problems.push(problemOf(key, written.get(key), issue));
  }
  for (const [key, message] of problemsBetween(values))
    problems.push(problemOf(key, written.get(key), { code: "custom", message, path: [key], input: undefined }));
  if (problems.length > 0 || !parsed.success) throw new ConfigError(problems.join("\n"));
  return parsed.data;
}

/** Settings that do not go together. They are found also when an unrelated one is wrong, so that all are reported. */
function problemsBetween(values: Readonly<Record<string, unknown>>): (readonly [key: string, message: string])[] {
  const access = z.object(accessSettings).safeParse(values);
  const redis = z.object(redisSettings).safeParse(values);
  return [...(access.success ? accessProblems(access.data) : []), ...(redis.success ? redisProblems(redis.data) : [])];
}
