import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { status } from "@grpc/grpc-js";
import { CaptureService } from "#gen/capture_service_pb.js";
import type { WriteFilesResponse } from "#gen/file_ops_service_pb.js";
import { SnapshotService } from "#gen/snapshot_service_pb.js";
import { TreeJobAction, TreeService } from "#gen/tree_service_pb.js";
import { SERVICES } from "../../services/api/grpc/services.js";
import { OF_THE_PAST } from "../past/calls.js";
import { Cleanup } from "../support/cleanup.js";
import { type Answer, ask, type Call } from "../support/raw.js";
import type { Replica } from "../support/replica.js";
import { stateOf } from "../support/world.js";
import { admin, file, locking, PATHS, recovery, SMALL } from "./bad-case.js";
import { type Caller, Guarded } from "./guarded.js";

const snapshots = SnapshotService.method;

const RULES = `
permit (principal in Safefile::Group::"all", action, resource);
permit (principal in Safefile::Group::"some", action, resource in Safefile::Path::"open");`;

const capture = CaptureService.method;

const trees = TreeService.method;

/** Valid requests about a path, beside those in PATHS. */
const MORE: readonly { rpc: string; call: (path: string) => Call }[] = [
  {
    rpc: "WriteFiles",
    call: (path) => ask(file.writeFiles, { write: { path, data: SMALL, options: { requestId: "r" } } }),
  },
  {
    rpc: "AdoptFile",
    call: (directory) => ask(file.adoptFile, { directory, name: Buffer.from([0xff]), targetName: "x" }),
  },
  { rpc: "PinRevision", call: (path) => ask(recovery.pinRevision, { path, revision: 1n, pinned: true }) },
  { rpc: "StartCapture", call: (path) => ask(capture.startCapture, { path }) },
  {
    rpc: "StartTreeJob",
    call: (path) => ask(trees.startTreeJob, { path, action: TreeJobAction.COPY, targetPath: "open/batches" }),
  },
  { rpc: "GetStatus", call: (path) => ask(capture.getStatus, { path }) },
  { rpc: "CheckExcludes", call: (path) => ask(capture.checkExcludes, { path, exclude: ["*"] }) },
  { rpc: "SetCaptureSchedule", call: (path) => ask(capture.setCaptureSchedule, { path }) },
  { rpc: "DeleteCaptureSchedule", call: (path) => ask(capture.deleteCaptureSchedule, { path }) },
  { rpc: "VerifyStore", call: (path) => ask(recovery.verifyStore, { path }) },
  { rpc: "ApplyRetention", call: (path) => ask(recovery.applyRetention, { path }) },
  { rpc: "PurgeRevisions", call: (path) => ask(recovery.purgeRevisions, { path, revision: 999n }) },
  { rpc: "ExportTree", call: (path) => ask(recovery.exportTree, { path }) },
  { rpc: "ImportTree", call: (path) => ask(recovery.importTree, { part: { case: "header", value: { path } } }) },
  {
    rpc: "ChangeTree",
    call: (path) =>
      ask(
        TreeService.method.changeTree,
        { part: { case: "header", value: { operationCount: 1n, options: { validateOnly: true } } } },
        { part: { case: "operations", value: { operations: [{ path, action: { case: "delete", value: {} } }] } } },
      ),
  },
  { rpc: "CreateSnapshot", call: (path) => ask(snapshots.createSnapshot, { path, name: "no name" }) },
  ...OF_THE_PAST,
  { rpc: "AcquireLock", call: (path) => ask(locking.acquireLock, { targets: [{ path }] }) },
];
/** Requests of administrators, about no path. */
const ADMINISTRATION: readonly { rpc: string; call: () => Call }[] = [
  { rpc: "RebuildIndex", call: () => ask(recovery.rebuildIndex, {}) },
  { rpc: "CloseIncident", call: () => ask(recovery.closeIncident, { incidentId: "none" }) },
  { rpc: "GetRetention", call: () => ask(recovery.getRetention, {}) },
  { rpc: "SetRetention", call: () => ask(recovery.setRetention, {}) },
  { rpc: "GetMirror", call: () => ask(recovery.getMirror, {}) },
  { rpc: "WaitForMirror", call: () => ask(recovery.waitForMirror, {}) },
  { rpc: "VerifyMirror", call: () => ask(recovery.verifyMirror, {}) },
  { rpc: "PruneMirror", call: () => ask(recovery.pruneMirror, {}) },
  { rpc: "BreakLock", call: () => ask(locking.breakLock, { lockId: "aaaaaaaaaaaa.1", reason: "x" }) },
  { rpc: "GetReport", call: () => ask(admin.getReport, {}) },
  { rpc: "WatchEvents", call: () => ask(admin.watchEvents, {}) },
  { rpc: "ListAuditEvents", call: () => ask(admin.listAuditEvents, {}) },
  { rpc: "VerifyAudit", call: () => ask(admin.verifyAudit, {}) },
  { rpc: "DrainReplica", call: () => ask(admin.drainReplica, { incarnation: "another", reason: "x" }) },
];
/** Requests that everybody may make, because the answer has only what the caller may see. */
const OPEN: readonly { rpc: string; call: () => Call; code: string }[] = [
  { rpc: "RenewLock", call: () => ask(locking.renewLock, { lockId: "aaaaaaaaaaaa.1" }), code: "ABORTED" },
  { rpc: "ReleaseLock", call: () => ask(locking.releaseLock, { lockId: "aaaaaaaaaaaa.1" }), code: "OK" },
  { rpc: "GetVersion", call: () => ask(admin.getVersion, {}), code: "OK" },
  { rpc: "ListLocks", call: () => ask(locking.listLocks, {}), code: "OK" },
  { rpc: "GetWaitGraph", call: () => ask(locking.getWaitGraph, {}), code: "OK" },
  { rpc: "WatchLocks", call: () => ask(locking.watchLocks, {}), code: "DEADLINE_EXCEEDED" },
  { rpc: "GetSnapshot", call: () => ask(snapshots.getSnapshot, { name: "x" }), code: "NOT_FOUND" },
  { rpc: "ListSnapshots", call: () => ask(snapshots.listSnapshots, {}), code: "OK" },
  { rpc: "DeleteSnapshot", call: () => ask(snapshots.deleteSnapshot, { name: "x" }), code: "OK" },
  { rpc: "ListIncidents", call: () => ask(recovery.listIncidents, {}), code: "OK" },
  { rpc: "GetCapture", call: () => ask(capture.getCapture, { captureId: "x" }), code: "NOT_FOUND" },
  { rpc: "ListCaptures", call: () => ask(capture.listCaptures, {}), code: "OK" },
  { rpc: "WatchCapture", call: () => ask(capture.watchCapture, { captureId: "x" }), code: "NOT_FOUND" },
  { rpc: "CancelCapture", call: () => ask(capture.cancelCapture, { captureId: "x" }), code: "NOT_FOUND" },
  { rpc: "ListCaptureSchedules", call: () => ask(capture.listCaptureSchedules, {}), code: "OK" },
  { rpc: "GetTreeJob", call: () => ask(trees.getTreeJob, { jobId: "x" }), code: "NOT_FOUND" },
  { rpc: "ListTreeJobs", call: () => ask(trees.listTreeJobs, {}), code: "OK" },
  { rpc: "WatchTreeJob", call: () => ask(trees.watchTreeJob, { jobId: "x" }), code: "NOT_FOUND" },
  { rpc: "CancelTreeJob", call: () => ask(trees.cancelTreeJob, { jobId: "x" }), code: "NOT_FOUND" },
  { rpc: "GetRestore", call: () => ask(recovery.getRestore, { restoreId: "x" }), code: "NOT_FOUND" },
  { rpc: "ListRestores", call: () => ask(recovery.listRestores, {}), code: "OK" },
  { rpc: "WatchRestore", call: () => ask(recovery.watchRestore, { restoreId: "x" }), code: "NOT_FOUND" },
  { rpc: "CancelRestore", call: () => ask(recovery.cancelRestore, { restoreId: "x" }), code: "NOT_FOUND" },
];
const ABOUT_PATHS = [...PATHS, ...MORE];
const PRESENT = "dir/here.txt";
const DELETED = "dir/gone.txt";
const NEVER = "dir/never.txt";
/** Watches end only by their deadline. */
const DEADLINE_MS = 1_000;
const isWatch = (rpc: string): boolean => /^Watch(?!Restore)/.test(rpc);

const cleanup = Cleanup.of({ after });
let guarded: Guarded;
let replica: Replica;
let all: Caller;
let some: Caller;
let none: Caller;

before(async () => {
  guarded = await Guarded.prepare(cleanup, RULES, { all: ["all"], some: ["some"], none: [] });
  replica = await guarded.start();
  [all, some, none] = [guarded.as(replica, "all"), guarded.as(replica, "some"), guarded.as(replica, "none")];
  for (const path of [PRESENT, DELETED]) await all.call(file.writeFile, { path, data: SMALL });
  await all.call(file.deleteFile, { path: DELETED });
});

/** The end of a call. WriteFiles ends well and refuses each write by itself. */
function endOf({ code, info, message, messages }: Answer): { code: string; text: string } {
  const { answer } = (messages[0] ?? {}) as Partial<WriteFilesResponse>;
  if (answer?.case === "error")
    return { code: answer.value.code === 7 ? "PERMISSION_DENIED" : "?", text: answer.value.message };
  return { code, text: JSON.stringify([message, info]) };
}

const send = async ({ raw }: Caller, rpc: string, call: Call) =>
  endOf(await raw.send(call, { deadlineMs: isWatch(rpc) ? DEADLINE_MS : 10_000 }));

test("these tests call each RPC", () => {
  const called = new Set([...ABOUT_PATHS, ...ADMINISTRATION, ...OPEN].map(({ rpc }) => /^\w+/.exec(rpc)?.[0]));
  const there = SERVICES.flatMap(({ methods }) => methods.map(({ name }) => name));
  assert.deepEqual([...called].sort(), there.sort());
});

test("a caller without a right is refused, and does not learn whether the path is there", async () => {
  const before = await stateOf(guarded.volume);
  for (const { rpc, call } of ABOUT_PATHS) {
    const ends = [];
    for (const path of [PRESENT, DELETED, NEVER]) {
      const { code, text } = await send(none, rpc, call(path));
      ends.push(text.replaceAll(path, "PATH").replace(/"trace_id":"\w*"/, ""));
      assert.match(code, /^PERMISSION_DENIED$/, `${rpc} of ${path}: ${text}`);
    }
    assert.equal(new Set(ends).size, 1, `${rpc} tells paths apart: ${ends.join("\n")}`);
  }
  for (const { rpc, call } of ADMINISTRATION)
    assert.match((await send(none, rpc, call())).code, /^PERMISSION_DENIED$/, rpc);
  for (const { rpc, call, code } of OPEN) assert.equal((await send(none, rpc, call())).code, code, rpc);
  assert.deepEqual(await stateOf(guarded.volume), before);
});

test("a caller without a valid token is told so, whatever it asks for", async () => {
  const unknown = guarded.as(replica, "unknown");
  for (const { rpc, call } of [...ABOUT_PATHS, ...ADMINISTRATION, ...OPEN])
    assert.equal((await unknown.raw.send(call(PRESENT))).code, "UNAUTHENTICATED", rpc);
});

test("another spelling of a path leads nowhere", async () => {
  const spellings = ["open//b", "open/b/", "/open/b", "./open/b", "open/../dir", "open/cafe\u0301", "open/a\u200bb"];
  for (const { rpc, call } of PATHS) {
    for (const path of spellings) {
      const { code, text } = await send(some, rpc, call(path));
      assert.match(`${code} ${text}`, /^INVALID_ARGUMENT .*PATH_INVALID/, `${rpc} of ${path}`);
    }
    for (const path of ["OPEN/b", "opened", "Open"])
      assert.equal((await send(some, rpc, call(path))).code, "PERMISSION_DENIED", `${rpc} of ${path}`);
  }
});

test("a caller with all rights is never refused for lack of one", async () => {
  for (const { rpc, call } of [...ABOUT_PATHS, ...ADMINISTRATION, ...OPEN]) {
    const { code, text } = await send(all, rpc, call(PRESENT));
    assert.doesNotMatch(code, /^(PERMISSION_DENIED|UNAUTHENTICATED|INTERNAL)$/, `${rpc}: ${text}`);
  }
});

test("each call is in the audit trail with its caller and its end, whether it was allowed or denied", async () => {
  // Another volume, since the test before has left a lock on the path.
  const other = await Guarded.prepare(cleanup, RULES, { all: ["all"], none: [] });
  const fresh = await other.start({ auditReads: true });
  const auditor = guarded.as(fresh, "all");
  for (const name of ["all", "none"]) {
    const { raw } = guarded.as(fresh, name);
    for (const { rpc, call } of [...ABOUT_PATHS, ...ADMINISTRATION, ...OPEN]) {
      const sent = call(PRESENT);
      const filter = { identity: `token:${name}`, method: sent.method.name };
      const list = async () => (await auditor.call(admin.listAuditEvents, filter)).events;
      const known = new Set((await list()).map(({ eventId }) => eventId));
      const answer = await raw.send(sent, { deadlineMs: isWatch(rpc) ? DEADLINE_MS : 10_000 });
      const { code } = endOf(answer);
      const events = (await list()).filter(({ eventId }) => !known.has(eventId));
      const event = events.find((each) =>
        code === "DEADLINE_EXCEEDED" ? each.begun : !each.begun && status[each.code] === code,
      );
      assert(event, `${rpc} of ${name} ended with ${code}, and has ${events.length} other entries`);
      if (PATHS.some((each) => each.call === call)) assert(event.paths.includes(PRESENT), `${rpc}: ${event.paths}`);
    }
  }
});

test("changed rules are in force without a restart, and a replica does not start with wrong ones", async () => {
  const read = () => send(some, "StatFile", ask(file.statFile, { path: PRESENT }));
  assert.equal((await read()).code, "PERMISSION_DENIED");
  await guarded.write(RULES.replace('"open"', '"dir"'));
  const lateMs = performance.now() + 25_000;
  while ((await read()).code !== "OK") {
    assert(performance.now() < lateMs, replica.logs().slice(-2_000));
    await new Promise((resolve) => setTimeout(resolve, 200));
  }
  await guarded.write(RULES.replace('"open"', '"open/"'));
  await assert.rejects(guarded.start(), /policyFile: .+ can never match: the path has an empty component/);
});
