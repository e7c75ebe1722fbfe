/** What tokens, counts, timing and errors reveal of forbidden paths; and what the audit trail learns of calls. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { timestampNow } from "@bufbuild/protobuf/wkt";
import { AdminService } from "@safefile/client";
import { LockEventKind, LockScope, type WatchLocksResponse } from "#gen/lock_service_pb.js";
import { clientOf, eventsOf } from "../monitoring/audit/events.js";
import { Cleanup } from "../support/cleanup.js";
import { ask, type Call } from "../support/raw.js";
import type { Replica } from "../support/replica.js";
import { file, locking, recovery } from "../system/bad-case.js";
import { type Caller, Guarded } from "../system/guarded.js";

const RULES = `
permit (principal == Safefile::Identity::"token:ops", action, resource);
permit (principal == Safefile::Identity::"token:operator", action == Safefile::Action::"administer", resource);
permit (principal == Safefile::Identity::"token:amy", action, resource in Safefile::Path::"team");
forbid (principal == Safefile::Identity::"token:amy", action == Safefile::Action::"read", resource in Safefile::Path::"team/HR 🔒");`;
const HIDDEN = "team/HR 🔒";
const data = Buffer.from("x");

const cleanup = Cleanup.of({ after });
let guarded: Guarded;
let replica: Replica;
let amy: Caller;
let ops: Caller;

before(async () => {
  guarded = await Guarded.prepare(cleanup, RULES, { amy: [], ops: [], operator: [] });
  replica = await guarded.start({ watchHeartbeatMs: 300, watchPollMs: 50 });
  [amy, ops] = [guarded.as(replica, "amy"), guarded.as(replica, "ops")];
  for (const path of [`${HIDDEN}/a`, "team/a"]) await ops.call(file.writeFile, { path, data });
});

async function lock(caller: Caller, ...paths: string[]): Promise<string> {
  const { lock } = await caller.call(locking.acquireLock, {
    targets: paths.map((path) => ({ path })),
    ownerName: "zebra",
  });
  return lock?.lockId ?? "";
}

test("a page token that a caller has made up leads out of no tree", async () => {
  // A watch begins once the index has all changes.
  await clientOf(cleanup, replica, "ops")
    .watch("", { signal: AbortSignal.timeout(10_000) })
    .next();
  const pageToken = Buffer.from("team/HR \ue000").toString("base64url");
  const { revisions } = await amy.call(recovery.listRevisions, { path: "team/HR 🦄", tree: true, pageToken });
  assert.deepEqual(revisions, []);
});

test("an administrator sees each incident, and a reader of one path not how many others it has", async () => {
  await ops.call(locking.breakLock, { lockId: await lock(ops, "team/0", `${HIDDEN}/b`), reason: "stuck" });
  const messagesOf = async (name: string) =>
    (await guarded.as(replica, name).call(recovery.listIncidents, {})).incidents.map(({ message }) => message).join();
  assert.match(await messagesOf("operator"), /on team\/0 and 1 more was broken/);
  assert.match(await messagesOf("amy"), /on team\/0 was broken/);
});

test("a wait that times out does not name the holder of a hidden path", async () => {
  const lockId = await lock(ops, `${HIDDEN}/c`);
  for (const targets of [[{ path: "team", scope: LockScope.SUBTREE }], [{ path: "team/0" }, { path: `${HIDDEN}/c` }]]) {
    const { info, message } = await amy.send(locking.acquireLock, { targets, lockWait: { nanos: 50_000_000 } });
    assert.equal(info?.reason, "LOCK_TIMEOUT");
    assert.doesNotMatch(JSON.stringify([info, message]), /zebra/);
  }
  await ops.call(locking.releaseLock, { lockId });
});

test("events that a watch leaves out neither hold back its heartbeats nor show in its tokens", async () => {
  let isWatching = true;
  const watch = async (caller: Caller, call: Call) => (await caller.raw.send(call, { deadlineMs: 3_000 })).messages;
  const watching = Promise.all([
    watch(amy, ask(file.watchFiles, { path: "team", recursive: true })),
    watch(amy, ask(locking.watchLocks, { clientLocksOnly: true })),
    watch(ops, ask(AdminService.method.watchEvents, { severityMin: 3 })),
    watch(ops, ask(locking.watchLocks, {})),
  ]).finally(() => {
    isWatching = false;
  });
  while (isWatching) {
    await ops.call(file.writeFile, { path: `${HIDDEN}/busy`, data });
    await ops.call(locking.breakLock, { lockId: await lock(ops, `${HIDDEN}/d`), reason: "busy" });
  }
  const [files, locks, events] = await watching;
  for (const [name, { length }] of Object.entries({ files, locks, events }))
    assert(length >= 4, `${length} of ${name}`);
  for (const [at, { kind, resumeToken }] of (locks as WatchLocksResponse[]).entries())
    assert.deepEqual([kind, resumeToken.split(".")[2]], [LockEventKind.HEARTBEAT, String(at + 1)]);
});

test("the audit trail has the paths of calls that name them by an id, or need no right for them", async () => {
  const startTime = timestampNow();
  const lockId = await lock(ops, "other/locked");
  const point = { case: "asOfTime" as const, value: timestampNow() };
  const { restoreId } = await ops.call(recovery.startRestore, { path: "team/a", point, dryRun: true });
  await ops.send(recovery.watchRestore, { restoreId });
  await ops.send(recovery.startRestore, { point: { case: "planId", value: restoreId } });
  await ops.send(recovery.cancelRestore, { restoreId });
  await amy.refusal(recovery.getRestore, { restoreId });
  await amy.refusal(locking.renewLock, { lockId });
  await amy.refusal(recovery.verifyStore, { path: "team" });
  await ops.call(locking.releaseLock, { lockId });
  await ops.call(recovery.applyRetention, { path: "team", dryRun: true });
  await guarded.as(replica, "stranger").refusal(file.statFile, { path: "team/a" });
  const events = await eventsOf(clientOf(cleanup, replica, "ops"), { startTime });
  const lines = new Set(
    events.map(({ identity, method, paths }) => `${identity} ${method.split("/")[1]} ${paths}`.trim()),
  );
  for (const line of [
    "token:ops CancelRestore team/a",
    "token:amy GetRestore team/a",
    "token:amy RenewLock other/locked",
    "token:amy VerifyStore team",
    "token:ops ReleaseLock other/locked",
    "token:ops ApplyRetention team",
    "StatFile team/a",
  ])
    assert(lines.has(line), `${line} is not in ${[...lines].join("; ")}`);
  assert(!lines.has("token:ops StartRestore"), "a plan is carried out without its path");
});

test("a request of a million entries is refused before it is decoded or decided", async () => {
  const method = file.executeTransaction;
  const [empty = new Uint8Array()] = ask(method, { operations: [{}] }).frames;
  const many = (count: number) => amy.raw.send({ method, frames: [Buffer.alloc(count * empty.length, empty)] });
  assert.match((await many(1_000_000)).message, /^request is over the limit of 200000 fields/);
  assert.match((await many(100_000)).message, /^operations must have at most 1000 entries/);
});
