/** What remains of an alarm belongs to the service: its count, the verdict, and the alarm's end. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { RecoveryService, SnapshotRole } from "@safefile/client";
import { ulid } from "ulid";
import { served } from "../../clients/served.js";
import { outputOf } from "../../support/cli.js";
import { until } from "../../support/eventually.js";
import { all, settle } from "../engine/fixture.js";

const TOOLS = `text() { yes "the report $1" | head -50; }; fill() { mkdir -p $1; for n in {1..12}; do text $n > $1/$n; done; }
  ruin() { for each; do { printf '\\234\\1'; head -c 600 /dev/urandom; } > $each; done; }`;

const { client, address, volume } = await served({ after }, { alarmFilesMin: 10 });
const run = (code: number, ...words: string[]) => outputOf(code, words, { address });
const shell = (tree: string, script: string) =>
  execFileSync("bash", ["-ec", `${TOOLS}; mkdir -p ${tree}; cd ${tree}; ${script}`], { cwd: volume });
async function snapshot(tree: string, name: string, script: string) {
  shell(tree, script);
  await settle(volume);
  return (await client.snapshots.create(tree, `${tree}-${name}`)).snapshot;
}
const alarmsOf = async (tree: string) =>
  (await all(client.incidents({ unresolvedOnly: true }))).filter(({ alarm, path }) => alarm && path === tree);
const remainsOf = async (alarmId: string) =>
  (await client.call(RecoveryService.method.listIncidents, { alarmId })).remains!;
async function attacked(tree: string) {
  await snapshot(tree, "good", "fill a; fill b");
  await snapshot(tree, "ruined", "ruin a/*");
  const [{ incidentId, alarm } = assert.fail("no alarm")] = await alarmsOf(tree);
  return { id: incidentId, rescue: alarm!.command.split(" ").slice(1) };
}

test("a closed alarm keeps its files, and the tree is not safe until they are mended", async () => {
  const { id, rescue } = await attacked("mended");
  await run(0, ...rescue);
  assert.equal((await snapshot("mended", "rescued", ":")).suspect, false);
  shell("mended", "ruin b/1; rm b/2");
  assert.match(await run(0, "close-incident", id, "--dry-run"), /ruined +mended\/b\/1\n +missing +mended\/b\/2/);
  assert.equal((await alarmsOf("mended")).length, 1);
  assert.match(await run(0, "close-incident", id), /not count as safe until/);
  assert.equal((await snapshot("mended", "closed", ":")).suspect, true);
  assert.match(await run(8, "status", "mended", "--check-safe"), /a closed alarm has left 2 files/);
  assert.match(await run(0, "incidents"), /--rescue.*\n +damaged files remain/);

  await run(0, ...rescue);
  await until(async () => (await remainsOf(id)).filesDamaged === 0n && !(await remainsOf(id)).counting);
  await run(0, "status", "mended", "--check-safe");
  assert.equal((await client.snapshots.get("mended-closed")).suspect, true);
  assert.match(await run(7, "restore", "mended", "--snapshot", "mended-ruined"), new RegExp(`the alarm ${id}`));

  await until(async () => (await remainsOf(id))?.filesDamaged === 12n && !(await remainsOf(id)).counting);
  assert.match(await run(8, "status", "mended", "--check-safe"), /a closed alarm has left 12 files/);
  assert.equal((await snapshot("mended", "again", ":")).suspect, true);
});

test("commits before and after the accident are work, and git's index stays with them", async () => {
  const commit = (name: string) =>
    `export GIT_CONFIG_GLOBAL=/dev/null; echo ${name} >> b/1; git add b
     git -c user.name=test -c user.email=test@example.org commit -qm "$(text ${name})"`;
  await snapshot("git", "good", `fill a; fill b; git init -q --template=; git add .; ${commit("first")}`);
  await snapshot("git", "ruined", `${commit("second")}; ruin a/*`);
  const [{ incidentId: id, alarm } = assert.fail("no alarm")] = await alarmsOf("git");
  shell("git", commit("third"));
  await run(0, ...alarm!.command.split(" ").slice(1));
  assert.equal(`${shell("git", "git status --short; git rev-list --count @")}`, "3\n");
  await run(0, "close-incident", id);
  assert.equal((await remainsOf(id)).filesDamaged, 0n);
});

test("only as many files are accepted as the operator has seen", async () => {
  const { id } = await attacked("accepted");
  const { incident } = await client.call(RecoveryService.method.closeIncident, { incidentId: id, acceptFiles: 11n });
  assert.equal(incident?.alarm?.unsettled, true);
  // The ledger prunes old incidents, but the good state has all that the alarm needs.
  rmSync(`${volume}/.safefile/incidents/${id}`);
  assert.match(await run(0, "close-incident", id, "--accept"), /12 of them missing, damaged or in doubt, and accepted/);
  await run(0, "status", "accepted", "--check-safe");
  assert.equal((await snapshot("accepted", "later", ":")).suspect, false);
  assert.equal((await remainsOf(id)).files.length, 12);
});

test("a count that a dead replica has left is repeated", async () => {
  const { id } = await attacked("left");
  await run(0, "close-incident", id, "--dry-run");
  shell("left", "ruin b/1");
  writeFileSync(`${volume}/.safefile/captures/counts/${id}.${ulid()}.${ulid()}`, "");
  await until(async () => !(await remainsOf(id)).counting);
  assert.deepEqual([(await remainsOf(id)).filesDamaged, readdirSync(`${volume}/.safefile/captures/counts`)], [13n, []]);
});

test("an alarm of deletions fails no restore, and ends when all its files are back", async () => {
  await snapshot("app", "0", "fill src; fill modules");
  for (const round of [1, 2, 3, 4]) {
    assert.equal((await snapshot("app", `removed${round}`, "rm -r modules")).suspect, false);
    assert.equal((await alarmsOf("app")).length, 1);
    if (round === 1) {
      assert.match(await run(0, "restore", "app", "--snapshot", "app-removed1"), /were missing at that point/);
      await snapshot("app", "partly", "fill modules; rm modules/5; echo pay > modules/6");
      await snapshot("app", "replaced", "text 5 > modules/5");
      const [{ incidentId } = assert.fail("the alarm has ended")] = await alarmsOf("app");
      await until(async () => !(await remainsOf(incidentId)).counting);
      assert.deepEqual(
        (await remainsOf(incidentId)).files.map(({ path }) => path),
        ["app/modules/6"],
      );
    }
    await snapshot("app", `installed${round}`, "fill modules");
    await until(async () => (await alarmsOf("app")).length === 0);
  }
  await run(0, "status", "app", "--check-safe");
  const kept = async () =>
    (await client.snapshots.list("app")).filter(({ role }) => role === SnapshotRole.FORMER_GOOD_STATE).length;
  await until(async () => (await kept()) === 3);
});

test("a purged tree leaves no alarm", async () => {
  await attacked("purged");
  await client.remove("purged", { recursive: true });
  await client.purge("purged", { recursive: true, rewriteSnapshots: true });
  assert.deepEqual(await alarmsOf("purged"), []);
  assert(!(await client.snapshots.list("purged")).some(({ role }) => role === SnapshotRole.GOOD_STATE));
});
