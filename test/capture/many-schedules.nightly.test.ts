/** A volume with 10,000 idle schedules: its limits, its lists, and how many calls to the volume its work takes. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { type TestContext, test } from "node:test";
import { CaptureService } from "@safefile/client";
import { DueCaptures } from "../../services/capture/due-captures.js";
import { LostSchedules } from "../../services/capture/lost-schedules.js";
import { SCHEDULES_MAX } from "../../services/capture/schedule-store.js";
import { Jobs } from "../../services/jobs/jobs.js";
import { PosixVolume } from "../../services/volume/posix.js";
import { mirrored, Origin } from "../mirror/rebuild/origin.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { scheduleOf, WEEK_MS, writeRun, writeSchedule } from "./generated-schedules.js";

/** Each periodic task runs once, at the start. */
const QUIET = { heartbeatMs: 600_000, incarnationDeadMs: 3_600_000 };
const CALLS = ["openRead", "readPiece", "list", "stat", "peek", "find", "createWith", "link", "rename", "unlink"];
const { listCaptureSchedules } = CaptureService.method;

const treeAt = (at: number): string => `w/${String(at).padStart(5, "0")}`;

/** Counts the calls to all volumes of this process, and tells when the periodic tasks of captures have ended. */
function observe(t: TestContext) {
  const seen = { calls: 0, tasks: [] as unknown[] };
  const wrap = (owner: object, name: string, onCall: (result: unknown) => unknown): void => {
    const real = Reflect.get(owner, name);
    Reflect.set(owner, name, function (this: unknown, ...values: unknown[]) {
      const result = real.apply(this, values);
      onCall(result);
      return result;
    });
    t.after(() => Reflect.set(owner, name, real));
  };
  for (const name of CALLS) wrap(PosixVolume.prototype, name, () => seen.calls++);
  for (const [owner, name] of [
    [DueCaptures, "poll"],
    [LostSchedules, "check"],
    [Jobs, "poll"],
  ] as const)
    wrap(owner.prototype, name, (task) => seen.tasks.push(task));
  return seen;
}

async function volumeWith(t: TestContext, count: number): Promise<Origin> {
  const origin = await Origin.make(Cleanup.of(t));
  {
    await using served = await origin.serve(origin.root, QUIET);
    for (const name of ["a", "secret"]) await served.client.write(`${treeAt(7)}/${name}`, "1");
  }
  for (let at = 0; at < count; at++) {
    // Three hundred with long excludes are more than a message holds.
    const long = at >= 100 && at < 400 ? [`gitignore://#${"long".repeat(4_000)}`] : [];
    const schedule = scheduleOf(treeAt(at), WEEK_MS, ["secret", ...long]);
    writeSchedule(origin.root, schedule);
    writeRun(origin.root, schedule);
  }
  return origin;
}

test("10,000 idle schedules cost at most twice what 100 cost, and their limits and lists hold", async (t) => {
  const seen = observe(t);
  const start = async (origin: Origin) => {
    seen.tasks.length = 0;
    const served = await origin.serve(origin.root, QUIET);
    assert.equal((await Promise.all(seen.tasks)).length, 5);
    await mirrored(served.client);
    return served;
  };
  const costsOn = async (origin: Origin) => {
    const costs: Record<string, { calls: number; cpuMs: number }> = {};
    const measure = async <T>(what: string, work: () => Promise<T>): Promise<T> => {
      const [calls, cpu] = [seen.calls, process.cpuUsage()];
      const result = await work();
      const { user, system } = process.cpuUsage(cpu);
      costs[what] = { calls: seen.calls - calls, cpuMs: Math.round((user + system) / 1_000) };
      return result;
    };
    // The first replica that meets the files reads them all, and ships them.
    await (await start(origin))[Symbol.asyncDispose]();
    await using served = await measure("start", () => start(origin));
    const { client } = served;
    await measure("write", () => client.write(`${treeAt(7)}/a`, "2"));
    await measure("snapshot", () => client.snapshots.create(treeAt(7), "one"));
    assert.match((await client.snapshots.get("one")).exclude.join(), /secret/);
    await measure("shipment", () => mirrored(client));
    await measure("status", () => all(client.captures.status(treeAt(7))));
    await measure("list of one", () => client.captures.schedules({ path: treeAt(7) }));
    await measure("removal", () => client.captures.unschedule(treeAt(7)));
    await measure("schedule", () => client.captures.schedule(treeAt(7), WEEK_MS, { keep: { last: 10 } }));
    return costs;
  };
  const few = await costsOn(await volumeWith(t, 100));
  const origin = await volumeWith(t, SCHEDULES_MAX);
  const many = await costsOn(origin);
  await t.test("the calls to the volume", (t) => {
    for (const what of Object.keys(few)) t.diagnostic(`${what}: ${JSON.stringify([few[what], many[what]])}`);
    for (const what of Object.keys(few)) assert(many[what]!.calls <= 2 * few[what]!.calls, what);
  });

  await using served = await start(origin);
  const { client } = served;
  await t.test("a call past a limit is refused with that limit", async () => {
    fs.mkdirSync(`${origin.root}/more`);
    await assert.rejects(client.captures.schedule("more", WEEK_MS), /limit of 10000 schedules/);
    await assert.rejects(client.captures.schedule(treeAt(7), WEEK_MS, { keep: { last: 11 } }), /100000 restore points/);
  });
  await t.test("the verdict of a dashboard reads no schedule, and each run once", async (t) => {
    const ask = () => client.call(listCaptureSchedules, { includeVerdict: true, pageSize: 1 });
    await ask();
    const [calls, startMs] = [seen.calls, performance.now()];
    const { verdict } = await ask();
    t.diagnostic(`verdict: ${seen.calls - calls} calls, ${Math.round(performance.now() - startMs)} ms`);
    assert(seen.calls - calls < 500);
    assert(verdict?.findings.some(({ text }) => text.startsWith("and 9,995 more trees")));
  });
  await t.test("the status of the whole volume has the excludes of all, and fits a message", async () => {
    fs.writeFileSync(`${origin.root}/more/secret`, "1");
    fs.mkdirSync(`${origin.root}/${treeAt(9_999)}`);
    fs.writeFileSync(`${origin.root}/${treeAt(9_999)}/secret`, "1");
    const events = (await all(client.captures.status(""))).map(({ event }) => event);
    const paths = events.flatMap((each) => (each.case === "entry" ? each.value.path : []));
    assert.deepEqual(
      paths.filter((each) => each.endsWith("secret")),
      ["more/secret"],
    );
    const summary = events.at(-1);
    assert(summary?.case === "summary");
    assert.match(summary.value.storedExclude.at(-1)!, /^sha256:/);
  });
  await t.test("a rebuild has them all", async () => {
    const { root, schedules, losses } = await origin.rebuild();
    assert.deepEqual([schedules, losses], [SCHEDULES_MAX, []]);
    assert.equal(fs.readdirSync(`${root}/.safefile/captures/schedules`).length, SCHEDULES_MAX);
  });
  await t.test("a list has all schedules, in pages, or fails", async () => {
    const paths = (await client.captures.schedules()).map(({ path }) => path);
    assert.deepEqual(paths, [...Array(SCHEDULES_MAX).keys()].map(treeAt));
    await assert.rejects(client.call(listCaptureSchedules, {}), /bytes for one answer.*set page_size/);
  });
});
