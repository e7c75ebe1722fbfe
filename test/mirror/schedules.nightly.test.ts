/** The parts in which the mirror holds the schedules. */
import assert from "node:assert/strict";
import * as fs from "node:fs";
import { type TestContext, test } from "node:test";
import { CAPTURES } from "../../services/capture/job.js";
import { ScheduleStore } from "../../services/capture/schedule-store.js";
import { JobStore } from "../../services/jobs/job-store.js";
import { nameOf, ScheduleCatalog } from "../../services/jobs/schedule-catalog.js";
import { SCHEDULES, treeOf } from "../../services/jobs/schedule-files.js";
import { MirroredSchedules } from "../../services/mirror/mirrored-schedules.js";
import { rebuild } from "../../services/mirror/rebuild/rebuild.js";
import { RebuildReport } from "../../services/mirror/rebuild/report.js";
import { PARTS } from "../../services/mirror/schedule-parts.js";
import { sealed } from "../../services/mirror/sealed.js";
import { encodeState } from "../../services/mirror/state.js";
import { openStore } from "../../services/mirror/stores/open-store.js";
import { scheduleFileOf, scheduleOf, writeSchedule } from "../capture/generated-schedules.js";
import { all } from "../support/all.js";
import { tempDir } from "../support/cli.js";
import { Fixture, NEVER, writesIn } from "./fixture.js";

const TREES = Array.from({ length: 400 }, (_, at) => `w/${at}`);

async function shipped(t: TestContext) {
  const fixture = await Fixture.start(t);
  const { root, cleanup } = fixture.world;
  const member = await fixture.member();
  const { volume, reader } = member;
  await member.write("a", "1");
  for (const tree of TREES) writeSchedule(root, scheduleOf(tree));
  await member.ship();
  const otherReplica = new ScheduleStore(new JobStore(volume, CAPTURES), new ScheduleCatalog(volume), assert.fail);
  const mirrored = async () => await all(new MirroredSchedules(reader, (await reader.newest())!, assert.fail));
  const rebuilt = async () => {
    const directory = `${await tempDir(cleanup)}/new`;
    const lines: string[] = [];
    const report = new RebuildReport((line) => lines.push(line));
    await rebuild({ directory, volumeKind: "auto", keys: [] }, { from: fixture.url }, report);
    const count = fs.readdirSync(`${directory}/.safefile/${SCHEDULES}`).length;
    return { count, losses: lines.filter((line) => line.startsWith("lost: ")) };
  };
  return { fixture, root, member, otherReplica, mirrored, rebuilt, parts: () => fixture.files("objects/schedules-*") };
}

test("a change at another replica sends one part, and a prune removes the part that it replaces", async (t) => {
  const { member, otherReplica, mirrored, parts } = await shipped(t);
  member.seen.calls.length = 0;
  await member.ship();
  assert.deepEqual(writesIn(member), []);
  await otherReplica.set(scheduleOf("w/1", 5_000));
  await member.ship();
  assert.deepEqual(
    writesIn(member).map((call) => /^put [a-z]+(\/schedules)?/.exec(call)?.[0]),
    ["put objects/schedules", "put manifests"],
  );
  await otherReplica.remove("w/2");
  await member.mirror.prune(NEVER);
  const files = await mirrored();
  assert.deepEqual(files.map(({ text }) => treeOf(text)).sort(), TREES.filter((tree) => tree !== "w/2").sort());
  assert.match(files.find(({ text }) => treeOf(text) === "w/1")!.text, /"intervalMs":5000/);
  assert.deepEqual([parts().length, member.seen.fetched, member.seen.harms], [PARTS, [], []]);
});

test("a lost or damaged schedule comes back, and never leaves the mirror", async (t) => {
  const { root, member, mirrored } = await shipped(t);
  const files = ["w/1", "w/2"].map((tree) => scheduleFileOf(root, tree));
  const [texts, before] = [files.map((file) => fs.readFileSync(file, "utf8")), await mirrored()];
  fs.rmSync(files[0]!);
  fs.writeFileSync(files[1]!, "encrypted");
  for (let round = 0; round < 10; round++) await member.ship();
  assert.deepEqual(
    files.map((file) => fs.readFileSync(file, "utf8")),
    texts,
  );
  assert.deepEqual([await mirrored(), member.seen.fetched.length], [before, 2]);
});

test("a part that the mirror has lost is a loss of a rebuild, until a round or a verification sends it again", async (t) => {
  const { member, parts, rebuilt } = await shipped(t);
  const [gone, rotten] = parts() as [string, string];
  fs.rmSync(gone);
  const { count, losses } = await rebuilt();
  assert.match(losses.join("\n"), new RegExp(`^lost: ${TREES.length - count} schedules: .* is missing[^\n]*$`));
  await member.ship();
  assert.match(member.seen.harms.join(), /has lost objects\/schedules/);
  fs.writeFileSync(rotten, fs.readFileSync(rotten).reverse());
  const events = await all(member.mirror.verify({ allStates: false, dryRun: false }, NEVER));
  assert.deepEqual(
    events.flatMap((each) => ("finding" in each ? each.finding.repaired : [])),
    [true],
  );
  assert.deepEqual(await rebuilt(), { count: TREES.length, losses: [] });
});

test("a state that has its schedules inline, as up to 0.8.0, rebuilds, repairs, and is followed by parts", async (t) => {
  const { fixture, root, member, mirrored, rebuilt, parts } = await shipped(t);
  const state = (await member.reader.newest())!;
  const schedules = await mirrored();
  const sealer = { volumeId: member.volumeId, keys: [], nextOperation: () => member.incarnation.nextOperation() };
  const bytes = encodeState({ ...state, schedules, scheduleParts: undefined });
  await (await openStore(fixture.url)).put(state.key, sealed(sealer, state.key, [bytes]));
  for (const part of parts()) fs.rmSync(part);
  assert.deepEqual(await rebuilt(), { count: TREES.length, losses: [] });
  fs.rmSync(scheduleFileOf(root, "w/1"));
  await member.ship();
  assert.deepEqual(member.seen.fetched, [`${SCHEDULES}/${nameOf("w/1")}`]);
  assert.deepEqual([await mirrored(), parts().length], [schedules, PARTS]);
});
