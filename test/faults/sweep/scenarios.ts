import { createHash } from "node:crypto";
import { rmSync, writeFileSync } from "node:fs";
import { LockEventKind } from "#gen/lock_service_pb.js";
import { TreeJobAction } from "#gen/tree_service_pb.js";
import type { RPC_TABLE } from "../../../services/access/rpc-table.js";
import { until } from "../../support/eventually.js";
import { change, read, type Scenarios } from "./scenario.js";
import type { Request, Scene } from "./scene.js";
import {
  brokenLock,
  deletedFile,
  foreignFile,
  HOUR,
  history,
  jobsEnded,
  lock,
  lockRequest,
  locksOf,
  markedFile,
  nothing,
  oneFile,
  releaseLocks,
  snapshot,
  TTL,
  twoRevisions,
} from "./set-ups.js";

const data = Buffer.from("new\n");
const sha256 = createHash("sha256").update(data).digest();
const part = <const Case, Value>(name: Case, value: Value) => ({ part: { case: name, value } });
const action = <const Case, Value>(path: string, name: Case, value: Value) => ({ path, action: { case: name, value } });

const empty = () => ({});
const made = <T>(_s: Scene, request: T): T => request;
const atFile = (s: Scene) => ({ path: s.file });
const atTree = (s: Scene) => ({ path: s.tree });
const firstRevision = (s: Scene) => ({ path: s.file, revision: 1n });
const last = <T>(messages: T[]) => messages.at(-1);
const withoutProgress = <T extends { event: { case: string | undefined } }>(messages: T[]) =>
  messages.filter(({ event }) => event.case !== "progress");

const copyRequest = (s: Scene) => ({ path: `${s.tree}/a`, targetPath: s.file, action: TreeJobAction.COPY });
const subtree = (s: Scene) => s.write(`${s.tree}/a/h`, "one\n");
const restoreRequest = (s: Scene, value: string): Request<"StartRestore"> => ({
  path: s.tree,
  tree: true,
  point: { case: "asOfOperation", value },
});

async function treeJob(s: Scene, meanwhile: (s: Scene) => Promise<unknown> = nothing) {
  await subtree(s);
  await meanwhile(s);
  return { jobId: (await s.call("StartTreeJob", copyRequest(s))).job!.jobId };
}

async function restore(s: Scene, meanwhile: (s: Scene) => Promise<unknown> = nothing) {
  const request = restoreRequest(s, await twoRevisions(s));
  await meanwhile(s);
  return { restoreId: (await s.call("StartRestore", request)).restoreId };
}

async function capture(s: Scene) {
  await foreignFile(s);
  return { captureId: (await s.call("StartCapture", atTree(s))).capture!.captureId };
}

const ended =
  <T>(start: (s: Scene) => Promise<T>) =>
  async (s: Scene): Promise<T> => {
    const id = await start(s);
    await jobsEnded(s);
    return id;
  };

async function endOfRestore([started]: { restoreId: string }[], s: Scene) {
  const id = { restoreId: started!.restoreId };
  await s.call("WatchRestore", id);
  return await s.call("GetRestore", id);
}

/** A replica starts scheduled captures, and resumes a job that it could not end, at a heartbeat. */
const BEATING = { heartbeatMs: 2_000 };
const JOB = { tidy: jobsEnded, settings: BEATING };
/** The job waits for a lock, so only the cancellation ends it. */
const CANCELLATION = {
  answer: empty,
  effect: jobsEnded,
  tidy: (s: Scene) => releaseLocks(s).then(() => jobsEnded(s)),
  settings: BEATING,
};

const scheduleRequest = (s: Scene) => ({ path: s.tree, interval: HOUR });
const schedulesOf = async (s: Scene) =>
  (await s.call("ListCaptureSchedules", {})).schedules.filter(({ path }) => path === s.tree);
const isScheduled = async (s: Scene) => (await schedulesOf(s)).length > 0;
const unschedule = (s: Scene) => s.call("DeleteCaptureSchedule", atTree(s)).then(() => jobsEnded(s));

async function schedule(s: Scene): Promise<void> {
  await foreignFile(s);
  await s.call("SetCaptureSchedule", scheduleRequest(s));
  await until("the first capture ends", async () => (await schedulesOf(s))[0]?.lastCapture?.endTime);
}

async function alarm(s: Scene) {
  await ended(capture)(s);
  rmSync(s.onDisk(s.tree), { recursive: true });
  await s.call("StartCapture", atTree(s));
  await jobsEnded(s);
  const { incidentId } = await until("an alarm opens", async () => (await alarmsOf(s))[0]);
  return { incidentId };
}
const alarmsOf = async (s: Scene) =>
  (await s.call("ListIncidents", { unresolvedOnly: true })).incidents.filter(
    ({ alarm, path }) => alarm && path === s.tree,
  );

const policy = (s: Scene) => ({ policies: [{ path: s.tree, keepLast: 1 }] });
const snapshotsOf = async (s: Scene) => (await s.call("ListSnapshots", atTree(s))).snapshots;
const mirrored = (s: Scene) => oneFile(s).then(() => s.call("WaitForMirror", {}));
const AUDITED = { audit: "on" };

/** The build fails until each row of the RPC table has a scenario. */
export const SCENARIOS: Scenarios<typeof RPC_TABLE> = {
  StatFile: read(markedFile, (s) => ({ path: s.file, verify: true })),
  ListFiles: read(history, (s) => ({ path: s.tree, recursive: true })),
  ReadFile: read(markedFile, atFile),
  ReadFiles: { ...read(history, ({ tree }) => ({ tree })), answer: (all) => all.flatMap(({ entries }) => entries) },
  WriteFile: change(markedFile, (s) => ({ path: s.file, data })),
  WriteFiles: change(oneFile, (s) => ({ write: { path: s.file, data, options: { requestId: s.tree } } })),
  UploadFile: change(foreignFile, (s) => [
    part("header", { ...atFile(s), sizeBytes: BigInt(data.length) }),
    part("chunk", { data }),
  ]),
  AppendFile: change(oneFile, (s) => ({ path: s.file, data })),
  PatchFile: change(oneFile, (s) => ({
    path: s.file,
    edits: [{ offset: 1n, length: 1n, data }],
    options: { precondition: { ifRevision: 1n } },
  })),
  DeleteFile: change(foreignFile, atFile),
  MoveFile: change(oneFile, (s) => ({ path: s.file, targetPath: s.other })),
  CopyFile: change(markedFile, (s) => ({ path: s.file, targetPath: s.other })),
  MakeDirectory: change(nothing, atFile),
  MakeLink: change(nothing, (s) => ({ path: s.file, target: Buffer.from("g") })),
  AdoptFile: change(
    async (s) => writeFileSync(Buffer.concat([Buffer.from(s.onDisk(s.file)), Buffer.of(0xff)]), data),
    (s) => ({ directory: s.tree, name: Buffer.from("f\xff", "latin1"), targetName: "f" }),
  ),
  SetAttributes: change(markedFile, (s) => ({ path: s.file, mode: 0o600 })),
  ExecuteTransaction: change(oneFile, (s) => ({
    operations: [action(s.file, "delete", {}), action(s.other, "write", { data })],
  })),
  WatchFiles: {
    isRepeatable: true,
    async prepare(s) {
      const [first] = await s.stream("WatchFiles", [atFile(s)], () => true);
      await oneFile(s);
      return { path: s.file, resumeToken: first!.resumeToken };
    },
    isLast: ({ event }) => event.case !== "heartbeat",
    answer: last,
  },

  ChangeTree: {
    ...change(oneFile, (s) => [
      part("header", { operationCount: 1n }),
      part("operations", { operations: [action(s.file, "write", { sizeBytes: BigInt(data.length), sha256 })] }),
      part("chunk", { data }),
      part("commit", {}),
    ]),
    answer: last,
  },
  StartTreeJob: {
    ...change(subtree, copyRequest),
    answer: ([started], s) => s.call("WatchTreeJob", { jobId: started!.job!.jobId }),
    ...JOB,
  },
  GetTreeJob: read(ended(treeJob), made),
  ListTreeJobs: read(ended(treeJob), empty),
  WatchTreeJob: read(ended(treeJob), made),
  CancelTreeJob: { ...change((s) => treeJob(s, lock), made), ...CANCELLATION },

  ListRevisions: read(history, (s) => ({ path: `${s.tree}/new/h`, follow: true })),
  GetRevision: read(history, firstRevision),
  ReadRevision: read(history, firstRevision),
  DiffRevisions: read(history, (s) => ({ path: s.file, baseRevision: 1n })),
  RollbackFile: change(
    (s) => twoRevisions(s).then(() => s.writeOutside(`${s.file}-wal`, "no log of SQLite")),
    firstRevision,
  ),
  UndeleteFile: change(deletedFile, atFile),
  PinRevision: change(oneFile, (s) => ({ ...firstRevision(s), pinned: true })),
  StartRestore: { ...change(twoRevisions, restoreRequest), answer: endOfRestore, ...JOB },
  GetRestore: read(ended(restore), made),
  ListRestores: read(ended(restore), empty),
  WatchRestore: read(ended(restore), made),
  CancelRestore: { ...change((s) => restore(s, lock), made), ...CANCELLATION },
  VerifyStore: {
    ...read(
      (s) =>
        oneFile(s)
          .then(() => snapshot(s))
          .then(() => s.write(s.file, "two\n")),
      atTree,
    ),
    answer: withoutProgress,
  },
  ApplyRetention: {
    ...change((s) => twoRevisions(s).then(() => s.call("SetRetention", policy(s))), atTree),
    tidy: (s) => s.call("SetRetention", { removePaths: [s.tree] }),
  },
  PurgeRevisions: change((s) => s.write(s.file, s.tree).then(() => oneFile(s)), firstRevision),
  GetMirror: { ...read(mirrored, empty), hasMirror: true },
  WaitForMirror: { ...change(oneFile, empty), hasMirror: true },
  VerifyMirror: { ...read(mirrored, empty), answer: withoutProgress, hasMirror: true },
  PruneMirror: { ...read(mirrored, empty), answer: empty, hasMirror: true },
  GetRetention: read((s) => s.call("SetRetention", policy(s)), empty),
  SetRetention: {
    ...change((s) => s.call("SetRetention", { policies: [{ path: "kept", keepAll: true }] }), policy),
    effect: (s) => s.call("GetRetention", {}),
    tidy: (s) => s.call("SetRetention", { removePaths: [s.tree] }),
  },
  ExportTree: { ...read(history, atTree), answer: (all) => all.filter(({ part }) => part.case !== "chunk") },
  ImportTree: {
    async prepare(s) {
      await oneFile(s);
      const chunks = (await s.stream("ExportTree", [atFile(s)])).flatMap(({ part }) =>
        part.case === "header" ? [] : [{ part }],
      );
      return [part("header", { path: s.other, stripComponents: 1 }), ...chunks];
    },
    answer: endOfRestore,
    ...JOB,
  },
  RebuildIndex: { ...read(history, empty), answer: (_all, s) => s.call("ListRevisions", { path: s.tree, tree: true }) },
  ListIncidents: {
    ...read(brokenLock, empty),
    answer: ([one], s) => one!.incidents.filter(({ path }) => path === s.file),
  },
  CloseIncident: {
    ...change(alarm, made),
    answer: ([one]) => ({ resolveTime: one!.incident!.resolveTime, suspects: one!.suspects?.names.length }),
    effect: alarmsOf,
  },

  StartCapture: {
    ...change(foreignFile, atTree),
    answer: ([started], s) => s.call("WatchCapture", { captureId: started!.capture!.captureId }),
    ...JOB,
  },
  GetCapture: read(ended(capture), made),
  ListCaptures: read(ended(capture), empty),
  WatchCapture: read(ended(capture), made),
  CancelCapture: read(ended(capture), made),
  GetStatus: { ...read(ended(capture), atTree), answer: withoutProgress },
  SetCaptureSchedule: {
    ...change(nothing, scheduleRequest),
    answer: ([one]) => one!.schedule!.path,
    effect: isScheduled,
    tidy: unschedule,
    settings: BEATING,
  },
  DeleteCaptureSchedule: {
    ...change((s) => s.call("SetCaptureSchedule", scheduleRequest(s)), atTree),
    effect: isScheduled,
    tidy: unschedule,
    settings: BEATING,
  },
  ListCaptureSchedules: { ...read(schedule, (s) => ({ coveragePath: s.tree })), settings: BEATING },
  CheckExcludes: {
    ...read(foreignFile, (s) => ({ path: s.tree, exclude: ["f"] })),
    // Here the warnings are the answer, and only some of them admit trouble.
    answer: ([one]) => one!.warnings.map((text) => (text.includes("could be listed") ? { problem: text } : text)),
  },

  CreateSnapshot: {
    ...change(foreignFile, (s) => ({ path: s.tree, name: s.tree })),
    answer: (all) => ({ ...last(all), progress: undefined }),
    effect: (s) => s.call("ListPast", { path: s.tree, point: { kind: { case: "snapshot", value: s.tree } } }),
  },
  GetSnapshot: read(history, (s) => ({ name: s.tree })),
  ListSnapshots: read(history, atTree),
  DeleteSnapshot: {
    ...change(
      (s) => oneFile(s).then(() => snapshot(s)),
      (s) => ({ name: s.tree }),
    ),
    effect: snapshotsOf,
  },

  StatPast: read(history, (s, point) => ({ path: `${s.tree}/old/h`, point })),
  ListPast: read(history, (s, point) => ({ path: s.tree, point, recursive: true })),
  ReadPast: read(history, (s, point) => ({ path: s.file, point })),
  ListDeleted: read(history, (s) => ({ path: s.tree, recursive: true })),
  ListOperations: read(history, atTree),
  DiffTree: {
    ...read(history, (s, base) => ({ path: s.tree, base })),
    answer: (all) => all.flatMap(({ entries }) => entries),
  },
  GetUsage: {
    ...read(history, atTree),
    answer: (all) => ({ usages: all.flatMap(({ usages }) => usages), leftOut: last(all)!.leftOut }),
  },

  AcquireLock: { ...change(nothing, lockRequest), effect: locksOf, tidy: releaseLocks },
  RenewLock: { ...change(lock, (_s, id) => ({ ...id, ttl: TTL })), effect: locksOf, tidy: releaseLocks },
  ReleaseLock: { ...change(lock, made), effect: locksOf, tidy: releaseLocks },
  ListLocks: read(lock, (s) => ({ path: s.tree, clientLocksOnly: true })),
  GetWaitGraph: read(lock, empty),
  BreakLock: { ...change(lock, (_s, id) => ({ ...id, reason: "test" })), effect: locksOf, tidy: releaseLocks },
  WatchLocks: {
    ...read(lock, (s) => ({ path: s.tree, clientLocksOnly: true })),
    isLast: ({ kind }) => kind === LockEventKind.HEARTBEAT,
    settings: { watchHeartbeatMs: 200 },
  },

  GetReport: {
    ...read(lock, empty),
    answer: ([one]) => ({
      replicas: one!.replicas.map(({ state }) => state),
      hasLocks: one!.locksHeld > 0n,
      hasSize: one!.volume!.bytesTotal > 0n,
      unreached: [one!.volume!, ...one!.redis].filter(({ reachable }) => !reachable).length,
      warnings: one!.warnings,
    }),
  },
  WatchEvents: {
    isRepeatable: true,
    async prepare(s) {
      const [first] = await s.stream("WatchEvents", [{}], () => true);
      await brokenLock(s);
      return { resumeToken: first!.resumeToken };
    },
    isLast: ({ event }) => event.case === "incident" || event.case === "gap",
    answer: last,
  },
  ListAuditEvents: { ...read(oneFile, (s) => ({ path: s.file, method: "WriteFile" })), settings: AUDITED },
  VerifyAudit: {
    ...read(oneFile, empty),
    answer: ([one]) => ({ problems: one!.problems, chains: one!.chainCount, hasEvents: one!.eventCount > 0n }),
    settings: AUDITED,
  },
  DrainReplica: {
    ...change(oneFile, () => ({ reason: "test" })),
    answer: ([one]) => one!.operationsAborted,
    endsReplica: true,
  },
  GetVersion: read(nothing, empty),
};
