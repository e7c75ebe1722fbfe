import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, readFile, statfs, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { durationFromMs, timestampMs } from "@bufbuild/protobuf/wkt";
import { AdminService, LockService, ReplicaState, type ResultSummary, type SafefileClient } from "@safefile/client";
import { Durations } from "../../../services/monitoring/telemetry/figures.js";
import { collect } from "../../clients/fake-server.js";
import { Site } from "../../faults/site.js";
import { Cleanup } from "../../support/cleanup.js";
import { jsonLines, safefile } from "../../support/cli.js";
import { eventually } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";
import { connect, startWorld } from "../../support/world.js";

const WRITES = Number(process.env.SAFEFILE_TEST_REPORT_WRITES ?? 40);
const MINUTE = 60_000;
const HOUR = 3_600_000;
const DAY = 86_400_000;
const FAST = { SAFEFILE_REPORT_MS: "200", SAFEFILE_HEARTBEAT_MS: "200", SAFEFILE_DRAIN_GRACE_MS: "30000" };

const reportOf = (client: SafefileClient, ms = HOUR) =>
  client.call(AdminService.method.getReport, { window: durationFromMs(ms), includeSeries: true });
const countsOf = (of?: ResultSummary) => [of?.succeeded, of?.rejected, of?.failed].map(Number);
const byName = (all: ResultSummary[]) => Object.fromEntries(all.map((each) => [each.name, countsOf(each)]));

test("the report equals the count of a known workload, through a kill, a restart and the loss of Redis", async (t) => {
  const cleanup = Cleanup.of(t);
  const { volume, redis, replica: one, client } = await startWorld(cleanup, FAST);
  const two = await startReplica({ cleanup, volume, redis: [redis.url], env: FAST });
  const other = connect(cleanup, two).client;
  const bytes = Buffer.alloc(100);
  const startMs = performance.now();
  for (let at = 0; at < WRITES; at++) await client.write(`one/${at}`, bytes);
  const writesMs = performance.now() - startMs;
  const many = [1, 2, 3].map((at) => ({ path: `two/${at}`, data: bytes }));
  assert.equal((await collect(other.writeMany(many))).length, 3);
  for (const _repeated of [1, 2]) await other.append("two/1", bytes, { requestId: "once" });
  await other.move("two/2", "two/moved");
  await other.transaction((tx) => tx.write("two/a", bytes).write("two/b", bytes));
  await other.remove("two/3", { validateOnly: true });
  await assert.rejects(other.remove("two/3", { ifRevision: 9 }), { reason: "PRECONDITION_FAILED" });
  await assert.rejects(other.stat("none"), { reason: "PATH_NOT_FOUND" });
  await other.call(LockService.method.acquireLock, { targets: [{ path: "held" }], ttl: durationFromMs(5 * MINUTE) });
  await assert.rejects(other.append("held", bytes, { lockWaitMs: 300 }), { reason: "LOCK_TIMEOUT" });

  const check = async (asked: SafefileClient) => {
    const report = await reportOf(asked);
    assert.deepEqual(byName(report.methods), {
      WriteFile: [WRITES, 0, 0],
      WriteFiles: [1, 0, 0],
      AppendFile: [2, 1, 0],
      MoveFile: [1, 0, 0],
      ExecuteTransaction: [1, 0, 0],
      DeleteFile: [1, 1, 0],
      StatFile: [0, 1, 0],
      AcquireLock: [1, 0, 0],
    });
    const kinds = { WRITE: [WRITES + 3, 0, 0], APPEND: [2, 1, 0], MOVE: [1, 0, 0], TRANSACTION: [1, 0, 0] };
    assert.deepEqual(byName(report.kinds), { ...kinds, DELETE: [0, 1, 0] });
    const { calls, writtenBytes, lockWait, lockHold, locksContended, recoveries } = report.activity!;
    assert.deepEqual(calls!.reasons, { PRECONDITION_FAILED: 1n, PATH_NOT_FOUND: 1n, LOCK_TIMEOUT: 1n });
    assert.deepEqual([calls!.successRate, recoveries, writtenBytes], [1, 0n, BigInt(100 * (WRITES + 8))]);
    assert.deepEqual([lockWait!.count, lockHold!.count].map(Number), [WRITES + 9, WRITES + 8]);
    // A replica may also wait for a lease that it, or the other one, has kept.
    assert(locksContended >= 1n && locksContended <= 9n && lockWait!.maxMs >= 290);
    const of = (id: string) => countsOf(report.replicas.find((each) => each.incarnation === id)?.activity?.calls);
    assert.deepEqual(
      [of(one.incarnation), of(two.incarnation)],
      [
        [WRITES, 0, 0],
        [7, 3, 0],
      ],
    );
    assert.equal(
      report.series.reduce((sum, step) => sum + step.activity!.calls!.succeeded, 0n),
      BigInt(WRITES + 7),
    );
    return report;
  };
  await eventually(() => check(other));
  const report = await eventually(() => check(client));
  const { meanMs } = report.methods[0]!.duration!;
  assert(meanMs * WRITES < 1.5 * writesMs && meanMs * WRITES > writesMs / 50, "the caller's clock agrees");
  assert(report.locksHeld >= 1n);
  const { bsize, blocks } = await statfs(volume);
  assert.equal(report.volume!.bytesTotal, BigInt(bsize * blocks));
  const types = execFileSync("findmnt", ["-no", "FSTYPE", "-T", volume], { encoding: "utf8" });
  assert.deepEqual([report.volume!.fileSystem, report.volume!.readOnly], [types.trim().split("\n").at(-1), false]);
  assert.deepEqual(
    report.redis.map(({ role, voting }) => [role, voting]),
    [["lock,index", true]],
  );
  await eventually(async () => {
    const own = (await reportOf(client)).replicas[0]!;
    const stat = (await readFile(`/proc/${one.pid}/stat`, "utf8")).split(") ")[1]!.split(" ");
    assert(Math.abs(own.activity!.processorSeconds - (Number(stat[11]) + Number(stat[12])) / 100) < 0.1);
    const residentKiB = /VmRSS:\s*(\d+)/.exec(await readFile(`/proc/${one.pid}/status`, "utf8"))![1];
    assert(Math.abs(Number(own.memoryBytes) / 1024 / Number(residentKiB) - 1) < 0.1);
  });

  await two.stop();
  await one.kill();
  const three = await startReplica({ cleanup, volume, redis: [redis.url], env: FAST });
  const last = connect(cleanup, three).client;
  await eventually(async () => {
    const { replicas, incidents, volume: history, warnings } = await check(last);
    assert.deepEqual(
      replicas.map(({ state }) => ReplicaState[state]),
      ["SERVING", "STOPPED", "DEAD"],
    );
    assert.equal(incidents.REPLICA_DEAD, 1n);
    const { paths, revisions, logicalBytes, storeBytes } = history!;
    assert.deepEqual([paths, revisions, logicalBytes].map(Number), [WRITES + 6, WRITES + 8, 100 * (WRITES + 8)]);
    const stored = ["journal", "history"].map((name) => `${volume}/.safefile/${name}`);
    const sizes = execFileSync("find", [...stored, "-type", "f", "-printf", "%s "]).toString();
    assert.equal(
      Number(storeBytes),
      sizes.split(" ").reduce((sum, size) => sum + Number(size), 0),
    );
    assert.deepEqual(warnings, []);
  });

  await redis.kill();
  await assert.rejects(last.write("late", bytes, { lockWaitMs: 0 }), { reason: /_UNAVAILABLE$/ });
  const run = (...args: string[]) => safefile(args, { address: three.address });
  const { stdout } = await run("report");
  assert.match(stdout, new RegExp(`^Calls +${WRITES + 7} +3 +1 +9\\d`, "m"));
  assert.match(stdout, /^Redis .*TAKES NO WRITES$.*^WARNING +The locks are not counted/ms);
  const { activity } = JSON.parse((await run("report", "--window", "week", "--json")).stdout);
  assert.deepEqual([activity.calls.failed, activity.calls.successRate], [1, (WRITES + 7) / (WRITES + 8)]);
  assert.match((await run("top", "--count", "1")).stdout, new RegExp(`${three.address} +serving`));
  assert.equal(jsonLines((await run("top", "--count", "2", "--interval", "10ms", "--json")).stdout).length, 2);
  assert.match((await run("report", "--window", "8d")).stderr, /from 1min to 7d/);
});

test("a window holds its own minutes, old files are removed, and a damaged one is named", async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const directory = path.join(volume, ".safefile/reports");
  await mkdir(directory, { recursive: true });
  const files: string[] = [];
  for (const [at, agoMs] of [30 * MINUTE, 3 * HOUR, 2 * DAY, 6 * DAY, 8 * DAY].entries()) {
    const timeMs = Math.floor((Date.now() - agoMs) / MINUTE) * MINUTE;
    const status = { host: "old", version: "0.1.0", state: "STOPPED", startMs: 0, timeMs, journalBytes: 0 };
    const minutes = [[timeMs, { sums: { writtenBytes: 10 ** at }, peaks: {}, durations: {} }]];
    files.push(path.join(directory, `${timeMs - (timeMs % (10 * MINUTE))}.01JZZZZZZZZZZZZZZZZZZZZZZZ`));
    await writeFile(files[at]!, JSON.stringify({ status, minutes }));
  }
  const { client } = connect(cleanup, await startReplica({ cleanup, volume, redis: [redis.url], env: FAST }));
  const week = [7 * DAY, 1111, 169];
  for (const [ms, ...expected] of [[MINUTE, 0, 2], [HOUR, 1, 61], [DAY, 11, 145], week, week]) {
    const { activity, series } = await reportOf(client, ms);
    assert.deepEqual([Number(activity!.writtenBytes), series.length], expected);
  }
  const step = (await reportOf(client)).series.find(({ activity }) => activity!.writtenBytes === 1n)!;
  assert.equal(timestampMs(step.startTime!), JSON.parse(await readFile(files[0]!, "utf8")).status.timeMs);
  await eventually(() => assert.deepEqual(files.map(existsSync), [true, true, true, true, false]));
  await writeFile(files[0]!, '{"status":');
  assert.match(
    (await reportOf(client)).warnings.join(),
    new RegExp(`cannot be read, such as ${path.basename(files[0]!)}`),
  );
  for (const ms of [0, -HOUR, 7 * DAY + 1]) await assert.rejects(reportOf(client, ms), { reason: "ARGUMENT_INVALID" });
  await assert.rejects(client.call(AdminService.method.getReport, { volume: "other" }), { reason: "VOLUME_UNKNOWN" });
});

test("an operation that the volume fails counts as failed and as recovered, also after its replica has stopped", async (t) => {
  const cleanup = Cleanup.of(t);
  const site = await Site.start(cleanup);
  const victim = await site.victim({ reportMs: 60_000, drainGraceMs: 30_000 });
  cleanup.defer(() => victim.end());
  await victim.client.write("a", Buffer.from("1"));
  await victim.arm({ do: "fail", at: 1, code: "ENOSPC", only: "write", lasting: true, carriedOut: false });
  await assert.rejects(victim.client.append("a", Buffer.from("2")), { reason: "VOLUME_FULL" });
  await victim.disarm();
  await victim.replica.stop();
  const { operations, recoveries, recoveryRate } = (await reportOf(site.survivor)).activity!;
  assert.deepEqual([countsOf(operations), recoveries, recoveryRate], [[1, 0, 1], 1n, 1]);
});

test("percentiles of merged histograms are within 5 % of the exact ones", () => {
  const values = Array.from({ length: 5_000 }, (_, at) => 0.01 * 1.003 ** at);
  const halves = [new Durations(), new Durations()] as const;
  for (const [at, ms] of values.entries()) halves[at % 2]!.record(ms);
  halves[0].merge(JSON.parse(JSON.stringify(halves[1])));
  for (let part = 0.01; part < 1; part += 0.01)
    assert(Math.abs(halves[0].quantileMs(part) / values[Math.ceil(part * values.length) - 1]! - 1) < 0.05);
});
