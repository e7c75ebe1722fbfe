/** Other programs damage trees on one volume, and the command of each incident brings them back. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { rmSync } from "node:fs";
import { after, before, test } from "node:test";
import { timestampMs } from "@bufbuild/protobuf/wkt";
import { CaptureState, IncidentKind, type SafefileClient, SnapshotRole } from "@safefile/client";
import { collect } from "../clients/fake-server.js";
import { runHere } from "../clients/in-process.js";
import { Cleanup } from "../support/cleanup.js";
import { MAIN, NODE, outputOf } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

const cleanup = Cleanup.of({ after });
let volume = "";
let redis = "";
let replica: Replica;
let client: SafefileClient;

async function start(): Promise<void> {
  const config = { heartbeatMs: 200, alarmFilesMin: 20 };
  replica = await startReplica({ cleanup, volume, redis: [redis], config });
  ({ client } = connect(cleanup, replica));
}

before(async () => {
  [volume, redis] = [await tempVolume(cleanup), (await startRedis({ cleanup })).url];
  await start();
});

/** Runs in `tree`. `safefile` is the command, as in a person's shell. */
function shell(tree: string, script: string): string {
  const env = { ...process.env, TREE: tree, NODE, MAIN, SAFEFILE_ADDRESS: replica.address };
  const prelude = 'safefile() { "$NODE" "$MAIN" "$@"; }; mkdir -p "./$TREE"; cd "./$TREE"';
  return execFileSync("bash", ["-ec", `${prelude}; ${script}`], { cwd: volume, env, stdio: "pipe" }).toString();
}
const fill = (tree: string) => shell(tree, "for n in {1..100}; do echo $n > $n; done; chmod 600 5; ln -s 1 link");
const encrypt = (tree: string, range: string) =>
  shell(tree, `for n in {${range}}; do echo secret > $n.locked; done; rm {${range}}`);
const stateOf = (tree: string) => shell(tree, "find . -type f -printf '%p %m %Ts\\n' -o -print | sort; cat ./*");
const capture = async (tree: string) =>
  assert.equal((await client.captures.run(tree)).progress?.state, CaptureState.SUCCEEDED);
const alarmsOf = async (tree: string) =>
  (await collect(client.incidents({ unresolvedOnly: true }))).filter(
    ({ kind, path }) => kind === IncidentKind.ALARM && path === tree,
  );
const namesOf = async (tree: string) => (await client.snapshots.list(tree)).map(({ name }) => name);

function run(code: number, ...args: string[]): Promise<string> {
  return outputOf(code, args, { address: replica.address });
}

test("damage over two captures is one alarm, whose command outlasts captures, a prune and the replica", async () => {
  const tree = "-it's `a` $tree";
  fill(tree);
  await capture(tree);
  await client.write(`${tree}/own`, Buffer.from("since the last capture"));
  const good = stateOf(tree);
  encrypt(tree, "1..12");
  await capture(tree);
  await capture(tree);
  assert.deepEqual(await alarmsOf(tree), []);
  shell(tree, "for n in {13..25}; do echo secret > $n; done");
  await capture(tree);
  assert.match(await run(8, "status", "--check-safe", "--", tree), /12 files in .* under the new suffix \.locked/);
  const { evidence } = JSON.parse((await run(0, "incidents", "--json")).split("\n")[0]!).alarm;
  assert.deepEqual([evidence[0].kind, evidence[0].files, evidence[0].path], ["new_suffix", 12, tree]);
  for (let round = 0; round < 4; round++) {
    shell(tree, `for n in {13..25}; do echo ${round} >> $n; done`);
    await capture(tree);
  }
  await run(0, "retention", ".", "--keep-last", "2");
  await run(0, "prune");

  // As after a kill between the manifest and the incident, or after a rebuild.
  await replica.kill();
  rmSync(`${volume}/.safefile/incidents`, { recursive: true });
  await start();
  await until(async () => (await alarmsOf(tree)).length > 0);
  const [{ alarm, incidentId, message } = assert.fail(), ...more] = await alarmsOf(tree);
  assert.deepEqual([alarm?.files, alarm?.filesDeleted, alarm?.filesRewritten, more], [102n, 12n, 13n, []]);
  await assert.rejects(client.snapshots.delete(alarm!.snapshot), /close-incident/);
  // The lines that were appended to the ruined files may be work.
  assert.equal(shell("", `${/`([^`]*)`\.$/.exec(message)![1]} >&2 || echo $?`), "7\n");
  assert.equal(stateOf(tree), good);

  assert.match(await run(0, "incidents", "--unresolved"), new RegExp(`restore .*\n.*close-incident ${incidentId}`));
  assert.match(await run(0, "close-incident", incidentId), /no file differs from its good state/);
  await client.closeIncident(incidentId);
  await capture(tree);
  await client.snapshots.delete(alarm!.snapshot);
  assert.deepEqual([await alarmsOf(tree), await client.snapshots.list(tree)], [[], []]);
  await run(0, "status", "--check-safe", "--", tree);
  await assert.rejects(client.closeIncident("none"), /names no incident/);
});

for (const [older, newer, again] of [
  [30, 30, ""],
  [60, 25, ""],
  [25, 60, ""],
  [40, 30, " and in the older ones"],
] as const)
  test(`damage of ${older} files goes on in ${newer} newer ones${again}, which the alarm counts and keeps`, async () => {
    const tree = `newer-${older}`;
    const write = (name: string, count: number) =>
      shell(tree, `for n in {1..${count}}; do echo "week $n report of the team" > ${name}$n.txt; done`);
    const ruin = (name: string) => shell(tree, `for each in ${name}*; do printf '\\0\\377%s' $each > $each; done`);
    const contentsOf = (name: string) => shell(tree, `grep -a "" ${name}*`);
    const good: string[] = [];
    for (const [name, count] of Object.entries({ old: older, young: newer })) {
      write(name, count);
      await capture(tree);
      good.push(contentsOf(name));
      ruin(name);
      if (again && name === "young") shell(tree, "for each in old*; do head -c 200 /dev/urandom > $each; done");
      await capture(tree);
    }
    const [{ alarm, message, incidentId } = assert.fail(), ...more] = await alarmsOf(tree);
    assert.deepEqual(more, []);
    assert.match(
      message,
      new RegExp(`also ${again ? "some" : older} of these losses.* lacks ${newer} further lost files`),
    );
    await run(0, "retention", tree, "--keep-last", "1");
    await run(0, "prune");
    await run(0, ...alarm!.command.split(" ").slice(1));
    assert.deepEqual([contentsOf("old"), contentsOf("young")], good);
    await run(0, "close-incident", incidentId);
    assert.deepEqual(await namesOf(tree), [alarm!.snapshot]);
  });

test("the command brings back the newer files of several waves after a prune, also of a wave that no alarm counts", async () => {
  const tree = "waves";
  const waves = Object.entries({ first: 30, second: 30, third: 30, small: 6 });
  const good: string[] = [];
  const contentsOf = (name: string) => shell(tree, `grep -a "" ${name}*`);
  for (const [name, count] of waves) {
    shell(tree, `for n in {1..${count}}; do echo "week $n report of the team" > ${name}$n.txt; done`);
    await capture(tree);
    good.push(contentsOf(name));
    shell(tree, `for each in ${name}*; do printf '\\0\\377%s' $each > $each; done; mv ${name}1.txt{,.locked}`);
    await capture(tree);
  }
  const [{ alarm, message } = assert.fail(), ...more] = await alarmsOf(tree);
  assert.deepEqual(more, []);
  assert.match(message, /The command brings back the last sound revision of each/);
  await run(0, "retention", tree, "--keep-last", "1");
  await run(0, "prune");
  await run(0, ...alarm!.command.split(" ").slice(1));
  assert.deepEqual(
    waves.map(([name]) => contentsOf(name)),
    good,
  );
});

test("an accident after a calm capture has its own alarm and good state", async () => {
  const capturedMs: number[] = [];
  const good: string[] = [];
  for (let round = 0; round < 5; round++) {
    shell("again", `echo work > kept; for n in {1..30}; do echo work > ${round}-$n; done`);
    const beforeMs = Date.now();
    await capture("again");
    capturedMs.push(beforeMs, Date.now());
    good.push(stateOf("again"));
    shell("again", `rm ${round}-*`);
    if (round < 4) await capture("again");
    else assert.match(await run(0, "capture", "again"), /ALARM: Other programs .*\n.*`safefile restore again --tree/);
  }
  const alarms = (await alarmsOf("again")).reverse();
  assert.deepEqual(
    alarms.map(({ message }) => /An earlier alarm is still open/.test(message)),
    [false, true, true, true, true],
  );
  assert.equal((await client.snapshots.list("again")).length, 5);
  assert.match(replica.logs(), /deleted 30 and rewritten 0 of the 31 files in again.*an alarm is open/);
  assert.match(await run(0, "snapshot", "list", "again"), /^(before-.*the good state, with the files of .*\n){5}$/);
  const seenMs = timestampMs(alarms[1]!.alarm!.snapshotTime!);
  assert.ok(capturedMs[2]! <= seenMs && seenMs <= capturedMs[3]!, "the good state has the time of its capture");
  const commandOf = (at: number) => alarms[at]!.alarm!.command.split(" ").slice(1);
  assert.match(
    await run(0, ...commandOf(4)),
    new RegExp(`the alarm ${alarms[0]!.incidentId} counts as lost were missing`),
  );
  assert.equal(stateOf("again"), good[4]);
  await run(0, ...commandOf(0));
  assert.equal(shell("again", "cat * | uniq -c").trim(), "151 work");
  await until(async () => (await alarmsOf("again")).length === 0);
});

test("closing an alarm names its suspect snapshots, as long as they stay", async () => {
  fill("marks");
  await capture("marks");
  encrypt("marks", "1..30");
  const late = ["late", "late2", "late3", "late4", "late5", "late6", "late7"];
  for (const name of late) await client.snapshots.create("marks", name);
  assert.match(await run(0, "snapshot", "list", "marks"), /\nlate .*may hold the damage of an alarm/);
  const [{ incidentId, alarm } = assert.fail()] = await alarmsOf("marks");
  assert.match(await run(0, "close-incident", incidentId, "--accept"), /damage: late, .*late5, and 2 more\.$/m);
  await client.snapshots.delete(alarm!.snapshot);
  const env = { SAFEFILE_ADDRESS: replica.address };
  const repeated = await runHere(["close-incident", incidentId, "--json"], env);
  assert.deepEqual([repeated.code, JSON.parse(repeated.stdout).suspectSnapshots], [0, late]);
  for (const name of late) await client.snapshots.delete(name);
  const unmarked = await runHere(["close-incident", incidentId, "--json"], env);
  assert.equal(JSON.parse(unmarked.stdout).suspectSnapshots, undefined, "an earlier version may have closed it");
  const { note } = JSON.parse(unmarked.stderr).doubt;
  assert.ok(note.includes(`after ${new Date(timestampMs(alarm!.snapshotTime!)).toISOString()} may hold`), note);
  assert.deepEqual(await namesOf("marks"), []);
});

test("an open alarm informs each restore, and its good state outlasts its close", async () => {
  const tree = "informs";
  const ruin = (files: string) => shell(tree, `for each in ${files}; do printf '\\0\\377%s' $each > $each; done`);
  const damaged = () => shell(tree, "grep -rL report . | sort | xargs").trim();
  shell(tree, 'mkdir sub; for n in {1..30} sub/1 sub/2; do echo "the report $n" > $n; done');
  await capture(tree);
  ruin("{1..25} sub/*");
  await capture(tree);
  await client.snapshots.create(tree, "inside");
  shell(tree, "rm -r 1 sub");
  await capture(tree);
  const [{ alarm, incidentId } = assert.fail()] = await alarmsOf(tree);
  const named = new RegExp(`damage of the alarm ${incidentId}`);

  assert.match(await run(0, "restore", `${tree}/1`), /revision 1, the last one before the damage/);
  for (const path of ["2", "sub"]) assert.match(await run(0, "restore", `${tree}/${path}`), /before any damage/);
  assert.equal(shell(tree, "cat 1 2 sub/2"), "the report 1\nthe report 2\nthe report sub/2\n");
  assert.match(await run(7, "restore", `${tree}/1`, "--revision", "2"), named);
  assert.match(await run(7, "restore", `${tree}/sub`, "--snapshot", "inside"), named);
  await run(0, "restore", `${tree}/30`, "--snapshot", "inside");

  const command = alarm!.command.split(" ").slice(1);
  const preview = await run(0, ...command, "--dry-run");
  assert.match(preview, /apply-plan \w+` compares the tree again/);
  const planId = /apply-plan (\w{26})/.exec(preview)![1]!;
  ruin("26");
  await run(0, "apply-plan", planId);
  assert.equal(damaged(), "", "the plan covers the damage since its dry run");

  ruin("27 28");
  shell(tree, "echo a new report > new");
  assert.match(await run(0, "close-incident", incidentId), /3 files still differ from its good state, 2 of them/);
  const kept = (await client.snapshots.list(tree)).find(({ name }) => name === alarm!.snapshot)!;
  const days = Math.round((timestampMs(kept.expireTime!) - Date.now()) / 86_400_000);
  assert.deepEqual([kept.role, days], [SnapshotRole.FORMER_GOOD_STATE, 30]);
  await run(0, ...command);
  assert.deepEqual([damaged(), shell(tree, "cat new")], ["", "a new report\n"]);
  await run(2, "restore", tree, "--snapshot", "inside", "--rescue");
});

test("changes through the service, new times and the same few files again and again raise none", async () => {
  fill("calm");
  await capture("calm");
  for (let round = 0; round < 3; round++) {
    shell("calm", `for n in {1..15}; do echo ${round}x > $n; done`);
    await capture("calm");
  }
  await Promise.all(Array.from({ length: 40 }, (_, at) => client.write(`calm/${50 + at}`, Buffer.from("own"))));
  shell("calm", "chmod 640 {1..100}; touch {1..100}");
  await capture("calm");
  await run(0, "rm", "-r", "calm");
  await capture("calm");
  assert.deepEqual(await alarmsOf("calm"), []);
});

test("a capture that is killed with half of the damage stored still ends in the alarm", async () => {
  shell("earlier", "touch file");
  await capture("earlier");
  shell("", "rm -r earlier");
  await capture("earlier");
  fill("killed");
  await capture("killed");
  await client.write("killed/99", Buffer.from("hot"));
  const good = stateOf("killed");
  encrypt("killed", "1..30");
  shell("killed", "head -c 2000000 /dev/zero > 99");
  // The capture stores the small files, then waits for this one.
  const { lockId } = JSON.parse(await run(0, "lock", "killed/99", "--ttl", "600", "--json"));
  const { captureId } = await client.captures.start("killed");
  await until(async () => (await collect(client.revisions("killed/30"))).length > 1);
  await replica.kill();
  await start();
  await run(0, "unlock", lockId);
  await collect(client.captures.watch(captureId));
  const [{ alarm } = assert.fail("no alarm")] = await alarmsOf("killed");
  assert.equal(alarm?.captureId, captureId);
  assert.equal((await alarmsOf("earlier")).length, 1, "an alarm outlasts the replica that has opened it");
  shell("", alarm.command);
  assert.equal(stateOf("killed"), good);
});

test("a schedule keeps restore points and its excludes, and a tree that is gone is an alarm", async () => {
  shell(
    "up/app",
    "mkdir api build; touch main.c a.log keep.log api/b.log api/.env build/out; echo '*.log\n!keep.log\nbuild/' > ../ignored",
  );
  const schedule = ["capture", "up/app", "--every", "1s", "--keep-last", "2", "--exclude-from", `${volume}/up/ignored`];
  const reported = await run(0, ...schedule, "--exclude", ".env", "--exclude", "tpm");
  assert.match(reported, /"tpm" matches nothing/);
  const points = async () =>
    (await client.snapshots.list("up/app")).filter(({ role }) => role === SnapshotRole.RESTORE_POINT);
  const seen = new Set<string>();
  await until(async () => {
    const now = await points();
    assert(now.length <= 2);
    for (const { name } of now) seen.add(name);
    return seen.size > 2;
  });
  await run(0, "status", "up/app/api", "--check");
  assert.match(await run(0, "snapshot", "create", "up", "all"), /a schedule excludes: .*keep.log.* tpm in up\/app/);
  const listed = await run(0, "ls", "-r", "up", "--snapshot", "all");
  assert.deepEqual(listed.match(/[\w.]+\.(log|c|env)$|\.env$|out$/gm), ["keep.log", "main.c"]);
  const ofGlobs = (await client.captures.checkExcludes("up/app", [".env", "!x"])).join();
  assert.match(ofGlobs, /"!x" leaves out everything else/);
  assert.deepEqual(await client.captures.checkExcludes("up/app", [".env"]), []);

  shell("up", "mv app moved");
  await until(async () => (await alarmsOf("up/app")).length > 0);
  await until(async () => (await client.captures.schedules())[0]?.lastCapture?.progress?.state === CaptureState.FAILED);
  assert.match(await run(8, "status", "up/app", "--check"), /is gone/);
  await run(3, "snapshot", "create", "up/app", "empty");
  assert.equal((await points()).length, 2);
  const [{ alarm } = assert.fail()] = await alarmsOf("up/app");
  assert.deepEqual([alarm?.gone, alarm?.filesDeleted], [true, 2n]);
  await run(0, "unschedule", "up/app");
  await run(2, "capture", "up", "--keep-last", "2");
  await assert.rejects(client.captures.schedule("up", 1_000, { keep: { hourly: 100_001 } }), /100000 restore points/);
});

test("the capture of a snapshot further up raises the alarm of a small scheduled tree", async () => {
  fill("wide/small");
  shell("wide", "touch {1..600}");
  await client.captures.schedule("wide/small", 86_400_000);
  await until(async () => (await client.captures.schedules()).at(-1)?.lastCapture?.endTime !== undefined);
  await capture("wide");
  encrypt("wide/small", "1..30");
  await client.snapshots.create("wide", "nightly");
  assert.deepEqual([(await alarmsOf("wide")).length, (await alarmsOf("wide/small")).length], [0, 1]);

  // An alarm further up stands for the scheduled tree, also once it is closed.
  await client.closeIncident((await alarmsOf("wide/small"))[0]!.incidentId);
  shell("wide", "rm {1..200} small/{31..60}");
  await capture("wide");
  await client.closeIncident((await alarmsOf("wide"))[0]!.incidentId);
  await capture("wide");
  assert.deepEqual([await alarmsOf("wide"), await alarmsOf("wide/small")], [[], []]);
});

test("the command keeps a caller's chmod of a ruined file, and exits with 7 for a caller's append", async () => {
  const tree = "worked";
  shell(tree, 'for n in {1..20}; do echo "week $n report of the team" > $n; done; chmod 644 *');
  await capture(tree);
  shell(tree, "for n in {1..20}; do printf '\\0\\377%s' $n > $n; done");
  await capture(tree);
  await run(0, "chmod", "600", `${tree}/1`);
  await client.append(`${tree}/2`, "an order");
  assert.match(await run(0, "restore", `${tree}/3`, "--revision", "1", "--dry-run"), /would replace worked\/3 with/);
  const [{ alarm, incidentId } = assert.fail()] = await alarmsOf(tree);
  const command = alarm!.command.split(" ").slice(1);
  assert.match(await run(7, ...command, "--dry-run"), /would take back changes of 1 file/);
  assert.match(await run(7, ...command), /worked\/2: A newer revision is passed over.*took back changes of 1 file/s);
  assert.equal(shell(tree, "stat -c %a 1 2; cut -c 1-6 1 2"), "600\n644\nweek 1\nweek 2\n");
  await run(0, ...command);
  await run(0, "close-incident", incidentId);
});

test("closing an alarm counts a file that was moved while it was sound as no damage", async () => {
  const tree = "moved";
  shell(tree, 'mkdir old; for n in {1..20} old/1 old/2; do echo "week $n report of the team" > $n; done');
  await capture(tree);
  shell(tree, "for n in {1..20}; do printf '\\0\\377%s' $n > $n; done");
  await capture(tree);
  shell(tree, "mv old new");
  const [{ alarm, incidentId } = assert.fail()] = await alarmsOf(tree);
  await run(0, ...alarm!.command.split(" ").slice(1));
  shell(tree, "rm 1");
  assert.match(await run(0, "close-incident", incidentId), /5 files still differ from its good state, 1 of them/);
});
