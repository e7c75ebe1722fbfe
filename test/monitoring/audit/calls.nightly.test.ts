import assert from "node:assert/strict";
import { existsSync } from "node:fs";
import { readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, before, test } from "node:test";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { AdminService, ErrorReason, LockService, Outcome, type SafefileClient } from "@safefile/client";
import { Cleanup } from "../../support/cleanup.js";
import { jsonLines, safefile } from "../../support/cli.js";
import { behindLock } from "../../support/queue.js";
import type { Replica } from "../../support/replica.js";
import { startWorld } from "../../support/world.js";
import { Guarded } from "../../system/guarded.js";
import { clientOf, eventsOf, problemsOf } from "./events.js";

const RULES = `
@id("ops") permit (principal == Safefile::Identity::"anonymous", action, resource);
@id("team") permit (principal == Safefile::Identity::"token:web", action, resource in Safefile::Path::"team");
@id("secrets") forbid (principal, action, resource in Safefile::Path::"team/secrets");`;
const SETTINGS = { watchPollMs: 20, auditSealMs: 300 };
const DATA = Buffer.from("confidential content");

const cleanup = new Cleanup();
after(() => cleanup.end());
let guarded: Guarded;
let replica: Replica;
let ops: SafefileClient;
let web: SafefileClient;

before(async () => {
  guarded = await Guarded.prepare(cleanup, RULES, { web: [], stranger: [] });
  replica = await guarded.start(SETTINGS);
  [ops, web] = [clientOf(cleanup, replica), clientOf(cleanup, replica, "web")];
});

test("a change is recorded once, with caller, rule and ids; a repeat is marked, and reads are left out", async () => {
  const { operationId, traceId } = await web.write("team/a", DATA, { requestId: "first" });
  await web.write("team/a", DATA, { requestId: "first" });
  await web.write("team/a", DATA, { validateOnly: true });
  await web.read("team/a");
  await web.write("team/ab", DATA);
  await web.copy("team/a", "team/b");
  const [change, repeat, copy, ...others] = await eventsOf(ops, { path: "team/a" });
  assert.partialDeepStrictEqual(change, {
    ...{ identity: "token:web", method: "FileOpsService/WriteFile", paths: ["team/a"], rule: "team", code: 0 },
    ...{ outcome: Outcome.COMMITTED, operationId, traceId, requestId: "first", replayed: false },
  });
  assert.match(change?.peer ?? "", /^127\.0\.0\.1:\d+$/);
  assert.partialDeepStrictEqual(repeat, { operationId, replayed: true });
  assert.deepEqual([copy?.paths, others], [["team/a", "team/b"], []]);
});

test("refusals have the rule that decided, also for reads and for single writes of a stream", async () => {
  await assert.rejects(web.read("team/secrets/key"));
  for await (const _ of web.writeMany(["team/many", "team/secrets/many"].map((path) => ({ path, data: DATA }))));
  const refused = await eventsOf(ops, { path: "team/secrets" });
  assert.deepEqual(
    refused.map(({ method, rule, reason }) => [method, rule, reason]),
    ["ReadFile", "WriteFiles"].map((rpc) => [`FileOpsService/${rpc}`, "secrets", ErrorReason.PERMISSION_DENIED]),
  );
  assert.equal((await eventsOf(ops, { method: "WriteFiles" })).length, 2);
});

test("a file is found by its path when a large change or a restore touched it", async () => {
  const paths = Array.from({ length: 120 }, (_, at) => `team/tree/${100 + at}`);
  await web.transaction(paths.map((path) => ({ path, action: "write" as const, data: DATA })));
  const last = "team/tree/219";
  const { operationId } = await web.write(last, DATA);
  await web.remove("team/tree", { recursive: true });
  const { restore } = await web.startRestore(last, { asOf: { operation: operationId } });
  for await (const _ of web.watchRestore(restore?.restoreId ?? ""));
  const events = (await eventsOf(ops, { path: last })).filter(({ outcome }) => outcome === Outcome.COMMITTED);
  assert.deepEqual(
    events.map(({ identity, method, paths, pathCount }) => [identity, method.split("/")[1], paths, pathCount]),
    [
      ["token:web", "ExecuteTransaction", [last], 120],
      ["token:web", "WriteFile", [last], 1],
      ["token:web", "DeleteFile", [last], 121],
      ["token:web", "StartRestore", [last], 1],
    ],
  );
});

test("pages and times select each event once", async () => {
  const filter = { identity: "token:web" };
  const all = await eventsOf(ops, filter);
  assert.deepEqual(await eventsOf(ops, { ...filter, pageSize: 2 }), all);
  const time = all[5]?.eventTime;
  const early = await eventsOf(ops, { ...filter, endTime: time });
  const late = await eventsOf(ops, { ...filter, startTime: time });
  assert.deepEqual([...early, ...late], all);
  assert.deepEqual(late[0]?.eventTime, time);
});

test("a watch sends the calls of all replicas, and resumes at another one without a gap", async () => {
  const other = await guarded.start(SETTINGS);
  const signal = AbortSignal.timeout(60_000);
  const watch = clientOf(cleanup, other).watchEvents({ includeAudit: true, signal });
  assert.equal((await watch.next()).value.event.case, "heartbeat");
  const seen: string[] = [];
  const readUntil = async (events: typeof watch, count: number): Promise<string> => {
    for await (const { event, resumeToken } of events) {
      assert.notEqual(event.case, "gap");
      if (event.case === "audit") seen.push(...event.value.paths.filter((each) => each.startsWith("watched")));
      if (seen.length === count) return resumeToken;
    }
    assert.fail("the watch has ended");
  };
  for (const at of [1, 2]) await ops.write(`watched/${at}`, DATA);
  const resumeToken = await readUntil(watch, 1);
  await clientOf(cleanup, other).write("watched/3", DATA);
  await clientOf(cleanup, other).drain(other.incarnation, "an upgrade");
  await other.exited;
  await readUntil(ops.watchEvents({ includeAudit: true, resumeToken, signal }), 3);
  assert.deepEqual(seen.sort(), ["watched/1", "watched/2", "watched/3"]);
  const drain = await eventsOf(ops, { method: "DrainReplica" });
  assert.deepEqual(
    drain.map(({ begun, note }) => [begun, note]),
    [
      [true, "an upgrade"],
      [false, "an upgrade"],
    ],
  );
});

test("an administrator's act is on the volume before its answer", async () => {
  const other = await guarded.start();
  const { lock } = await web.call(LockService.method.acquireLock, { targets: [{ path: "team/locked" }] });
  await clientOf(cleanup, other).call(LockService.method.breakLock, { lockId: lock?.lockId, reason: "stuck" });
  await other.kill();
  const [act] = await eventsOf(ops, { method: "BreakLock" });
  assert.partialDeepStrictEqual(act, { begun: true, note: "stuck", lockId: lock?.lockId, rule: "ops" });
  assert.equal((await eventsOf(ops, { method: "AcquireLock" }))[0]?.lockId, lock?.lockId);
});

test("many refusals of one peer are counted, and no token or content is in the trail", async () => {
  const other = await guarded.start();
  const stranger = clientOf(cleanup, other, "a-wrong-token");
  await Promise.all(Array.from({ length: 200 }, () => assert.rejects(stranger.stat("team/a"))));
  await other.stop();
  const events = (await eventsOf(ops)).filter(({ reason }) => reason === ErrorReason.UNAUTHENTICATED);
  assert.equal(
    events.reduce((sum, { callCount }) => sum + callCount, 0n),
    200n,
  );
  assert(events.length < 40, `${events.length} entries`);
  for (const file of await segmentFiles())
    assert.doesNotMatch(await readFile(file, "latin1"), /wrong-token|confidential/);
  assert.deepEqual(await problemsOf(ops), []);
});

async function segmentFiles(): Promise<string[]> {
  const directory = path.join(guarded.volume, ".safefile/audit");
  const names = await readdir(directory, { recursive: true });
  return names
    .filter((name) => name.endsWith(".log"))
    .sort()
    .map((name) => path.join(directory, name));
}

test("the command lists, follows and verifies the trail, and does not hide damage", async () => {
  const { address } = replica;
  const run = (...args: string[]) => safefile(["audit", ...args], { address });
  await assert.rejects(web.write("team/\u001b[2J\nforged", DATA));
  const listed = await run("--identity", "token:web", "--since", "1h", "--limit", "1");
  assert.match(
    listed.stdout,
    /^\S+ {2}token:web {2}WriteFile {2}path_invalid {2}\$'team\/\\x1b\[2J\\x0aforged' {2}from \S+\n$/,
  );
  assert.equal((await run("verify", "--path", "team")).code, 2);

  const followed = await safefile(["--json", "audit", "follow"], { address, interruptAt: /"anchor"/ });
  const anchor = String(jsonLines(followed.stdout).find(({ event }) => event === "auditAnchor")?.anchor);
  assert.match(
    (await run("verify", "--anchor", anchor)).stdout,
    /^intact: \d+ events in \d chains since \S+\nanchor: \S+\n$/,
  );
  assert(replica.logs().includes(anchor));

  const [file = ""] = await segmentFiles();
  const bytes = await readFile(file);
  await writeFile(file, Buffer.concat([bytes.subarray(0, bytes.indexOf("token:web")), Buffer.from("x")]), {
    flag: "r+",
  });
  const verified = await run("verify");
  assert.deepEqual([verified.code, verified.stdout.includes(path.basename(file))], [1, true]);
  const partial = await run("--path", "team/b");
  assert.deepEqual([partial.code, /CopyFile {2}ok {2}team\/a team\/b {2}by team/.test(partial.stdout)], [7, true]);
});

test("a replica without callers and policies records nothing, and says so", async (t) => {
  const { client, volume, replica } = await startWorld(Cleanup.of(t));
  await client.write("a", DATA);
  assert.equal((await client.call(AdminService.method.listAuditEvents, {})).recording, false);
  assert.equal((await safefile(["audit", "verify"], replica)).code, 3);
  assert(!existsSync(path.join(volume, ".safefile/audit")));
});

test("each change of a group has the entry and the rights of its own caller", async () => {
  for (let attempt = 0; ; attempt++) {
    assert.ok(attempt < 10, "no group was formed");
    const file = `team/log-${attempt}`;
    await ops.write(file, Buffer.from("0"));
    const append = (client: SafefileClient) => client.append(file, DATA);
    const stranger = clientOf(cleanup, replica, "stranger");
    const outcomes = await behindLock(ops, file, () => [web, stranger, ops, web].map(append));
    const results = outcomes.flatMap((each) => (each.status === "fulfilled" ? each.value.result : []));
    if (new Set(results.map(({ revision }) => timestampMs(revision!.createTime!))).size > 1) continue;
    const events = await eventsOf(ops, { path: file });
    const callers = results.map((result) => [
      result.revision?.identity,
      events.filter(({ operationId }) => operationId === result.operationId).map(({ identity }) => identity),
    ]);
    const ofWeb = ["token:web", ["token:web"]];
    const ofOps = ["", [""]];
    assert.deepEqual(callers, [ofWeb, ofOps, ofWeb]);
    const refused = events.filter(({ reason }) => reason === ErrorReason.PERMISSION_DENIED);
    assert.deepEqual(
      refused.map(({ identity }) => identity),
      ["token:stranger"],
    );
    return assert.equal((await ops.stat(file)).sizeBytes, BigInt(1 + 3 * DATA.length));
  }
});
