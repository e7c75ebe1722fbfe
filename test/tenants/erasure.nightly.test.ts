/** A purge that takes its path out of snapshots, as an operator uses it. */
import assert from "node:assert/strict";
import { execFileSync, spawnSync } from "node:child_process";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { RemainingReason, SafefileClient, SnapshotRole } from "@safefile/client";
import { findingsOf, mirrored, Origin } from "../mirror/rebuild/origin.js";
import { diffOf } from "../past/fixture.js";
import { run as job, planOf, start, undoOf } from "../restore/jobs.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { Guarded } from "../system/guarded.js";

const ERASE = { recursive: true, rewriteSnapshots: true };
const inSnapshot = (value: string) => ({ tree: true, point: { case: "asOfSnapshot" as const, value } });
const changesOf = ({ lines }: { lines: string[] }) => lines.filter((line) => !line.startsWith("UNCHANGED"));
const shell = (cwd: string, script: string) => String(execFileSync("bash", ["-ec", script], { cwd }));

async function served(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const origin = await Origin.make(cleanup);
  const replica = await origin.serve();
  cleanup.defer(() => replica[Symbol.asyncDispose]());
  const { client, address } = replica;
  const { root } = origin;
  return {
    origin,
    client,
    root,
    run: (...words: string[]) => safefile(words, { address }),
    outside: (script: string) => shell(root, script),
    write: (path: string, text: string) => client.write(path, Buffer.from(text)),
    jobsWith: (text: string) =>
      String(
        spawnSync("grep", ["-rlF", text, "restores", "captures", "tree-jobs"], { cwd: `${root}/.safefile` }).stdout,
      ),
  };
}

/** Breaks off an upload after the volume has some of its bytes, and waits until its stream has ended there. */
async function abandonUpload(client: SafefileClient, root: string, path: string, text: string): Promise<void> {
  const uploads = `${root}/.safefile/uploads`;
  const idle = () => readdirSync(uploads).filter((name) => name.endsWith(".idle")).length;
  const before = idle();
  async function* pieces() {
    yield Buffer.alloc(8 * 1024 * 1024, text);
    await until(async () => spawnSync("grep", ["-rqF", text, uploads]).status === 0, 30_000);
    throw new Error("the source broke");
  }
  await assert.rejects(client.upload(path, pieces()), /the source broke/);
  await until(async () => idle() > before, 30_000);
}

test("no use of an edited snapshot brings the tree back or deletes a later file, also after a rebuild", async (t) => {
  const { origin, client, root, run, outside, write } = await served(t);
  outside("mkdir -p c/two; echo old > c/two/a");
  await client.snapshots.create("", "earlier");
  outside("mkdir -p c/patient/d; echo private > c/patient/a; echo secret > c/patient/d/b; echo 1 > c/patient2");
  await client.snapshots.create("", "monday");
  await client.remove("c/patient", { recursive: true });
  await client.snapshots.create("", "later");

  const refused = await run("purge", "-r", "c/patient", "--yes");
  assert.equal(refused.code, 7);
  assert.match(refused.stdout, /in the snapshot monday\): purge again with --rewrite-snapshots/);
  const planned = await client.purge("c/patient", { ...ERASE, dryRun: true });
  assert.deepEqual([planned.complete, planned.editedSnapshots], [true, ["monday"]]);
  assert.equal((await client.snapshots.get("monday")).editTime, undefined);
  const done = await run("purge", "-r", "c/patient", "--yes", "--rewrite-snapshots");
  assert.equal(done.code, 0, done.stdout + done.stderr);
  assert.match(done.stdout, /took the path out of 1 snapshot: monday/);
  assert.deepEqual((await run("snapshot", "list")).stdout.match(/^\w+(?=.*edited by a purge)/gm), ["monday"]);
  assert.doesNotMatch(outside("cat .safefile/history/manifests/*"), /patient/);
  assert.deepEqual(await findingsOf(client), []);

  await write("c/patient/a", "of another person");
  outside("mkdir c/patient/empty; echo uncaptured > c/patient/new; echo extra > c/extra; echo new > c/two/a");
  const { entries } = await diffOf(client, "c", { base: { snapshot: "monday" } });
  assert.deepEqual(
    entries.map(({ path }) => path),
    ["c/extra", "c/two/a"],
  );
  const archive = `${origin.newName()}.tar`;
  writeFileSync(archive, (await run("export", "c", "--snapshot", "monday")).stdout, "latin1");
  assert.deepEqual(outside(`tar tf ${archive}`).match(/patient.*/g), ["patient2"]);
  assert.doesNotMatch((await run("ls", "-r", "c", "--snapshot", "monday")).stdout, /patient\b/);
  await assert.rejects(
    start(client, { ...inSnapshot("monday"), path: "c/patient/a", deleteExtra: true }),
    /a purge has taken/,
  );
  await mirrored(client);

  const check = async (client: SafefileClient, root: string, later: string) => {
    const restored = await job(client, { ...inSnapshot("monday"), deleteExtra: true });
    assert.deepEqual(
      changesOf(restored).filter((line) => line.includes("patient")),
      [],
    );
    assert.equal(
      shell(root, "cat c/two/a c/patient2; ls c; find c/patient -type f | sort | xargs cat"),
      `old\n1\npatient\npatient2\ntwo\n${later}`,
    );
    await job(client, { ...inSnapshot("monday"), path: "c", targetPath: "copy" });
    assert.equal(shell(root, "ls copy"), "patient2\ntwo\n");
    return restored;
  };
  const restored = await check(client, root, "of another personuncaptured\n");
  await job(client, undoOf(restored.id));
  assert.equal(outside("cat c/extra; ls c/patient"), "extra\na\nempty\nnew\n");

  for (const request of [{}, { snapshot: "monday" }]) {
    const rebuilt = await origin.rebuild(request);
    await using again = await origin.serve(rebuilt.root);
    assert((await again.client.snapshots.get("monday")).editTime);
    await check(again.client, rebuilt.root, "of another person");
  }
});

test("pins, live files, moves and files with the same bytes", async (t) => {
  const { client, root, run, outside, write } = await served(t);

  await t.test("a pinned revision stays, but not in the snapshot", async () => {
    await write("p/one/a", "pinned");
    await write("p/two", "other");
    await client.snapshots.create("p", "pins");
    await client.pin("p/one/a", 1);
    await client.remove("p/one", { recursive: true });
    const { remaining } = await client.purge("p/one", ERASE);
    assert.deepEqual(
      remaining.map(({ reason, snapshots }) => [reason, snapshots]),
      [[RemainingReason.PINNED, []]],
    );
    assert.deepEqual(changesOf(await job(client, { ...inSnapshot("pins"), path: "p" })), []);
    await client.unpin("p/one/a", 1);
    assert((await client.purge("p/one", { recursive: true })).complete);
  });

  await t.test("the purge of one revision edits only the snapshots that have it", async () => {
    for (const name of ["leak", "fixed"]) {
      await write("r/env", name);
      await client.snapshots.create("r", name);
    }
    const { complete, editedSnapshots } = await client.purge("r/env", { revision: 1, rewriteSnapshots: true });
    assert.deepEqual([complete, editedSnapshots], [true, ["leak"]]);
    assert.deepEqual(changesOf(await job(client, { ...inSnapshot("leak"), path: "r", deleteExtra: true })), []);
    assert.equal((await run("cat", "r/env", "--snapshot", "fixed")).stdout, "fixed");
    assert.deepEqual(await findingsOf(client), []);
  });

  await t.test("live files that lose their history are not deleted", async () => {
    outside("mkdir -p l/cache; echo cached > l/cache/x");
    await client.snapshots.create("l", "live");
    assert((await client.purge("l/cache", { ...ERASE, keepLive: true })).complete);
    await job(client, { ...inSnapshot("live"), path: "l", deleteExtra: true });
    assert.equal(outside("cat l/cache/x"), "cached\n");
  });

  await t.test("the purge of a file costs no snapshot the directory that had its name", async () => {
    outside("mkdir -p f/name; echo entry > f/name/a");
    await client.snapshots.create("f", "directory");
    await client.remove("f/name", { recursive: true });
    await write("f/name", "password");
    await client.snapshots.create("f", "file");
    await client.remove("f/name");
    assert.deepEqual((await client.purge("f/name", { rewriteSnapshots: true })).editedSnapshots, ["file"]);
    assert.equal((await run("cat", "f/name/a", "--snapshot", "directory")).stdout, "entry\n");
  });

  await t.test("a restore to a time deletes no later file at an erased path", async () => {
    await write("t/one/a", "erased");
    const { operationId: operation } = await write("t/two", "other");
    await client.snapshots.create("t", "times");
    await client.remove("t/one", { recursive: true });
    await client.purge("t/one", ERASE);
    for (const path of ["t/one/a", "t/extra"]) await write(path, "later");
    const { restore } = await client.startRestore("t", { tree: true, asOf: { operation }, deleteExtra: true });
    await Array.fromAsync(client.watchRestore(restore!.restoreId));
    assert.equal(outside("find t -type f | sort"), "t/one/a\nt/two\n");
  });

  await t.test("equal files that have passed through one outbox are not proposed for a purge", async () => {
    for (const name of ["one", "two"]) {
      await write(`o/${name}/form`, "the same form");
      await client.move(`o/${name}/form`, "o/outbox");
      await client.move("o/outbox", `o/sent-${name}`);
    }
    const { remaining } = await client.purge("o/one", ERASE);
    assert.deepEqual(
      remaining.filter(({ path }) => path === "o/sent-two").map(({ movedOut }) => movedOut),
      [false],
    );
  });

  await t.test("an abandoned upload goes with its path, and that of a neighbour stays", async () => {
    await write("u/one/a", "erased");
    for (const name of ["one", "two"]) await abandonUpload(client, root, `u/${name}/video`, `${name}'s video`);
    await client.remove("u/one", { recursive: true });
    await client.purge("u/one", { ...ERASE, dryRun: true });
    const kept = () => outside(`cat .safefile/uploads/* | grep -aoE "(one|two)'s video" | sort -u`);
    assert.equal(kept(), "one's video\ntwo's video\n");
    await client.purge("u/one", ERASE);
    assert.equal(kept(), "two's video\n");
  });

  await t.test("only a file that was moved out is proposed for a purge, and no undo loses it", async () => {
    for (const path of ["m/one/terms", "m/two/terms"]) await write(path, "the same terms");
    await write("m/one/scan", "a private scan");
    await client.snapshots.create("m", "moves");
    const moves = [await client.move("m/one/scan", "m/inbox"), await client.move("m/inbox", "m/archive")];
    await client.remove("m/one", { recursive: true });
    const { stdout } = await run("purge", "-r", "m/one", "--yes", "--rewrite-snapshots");
    assert.deepEqual(stdout.match(/m\/\S+(?= remains.*purge it)/g), ["m/archive", "m/inbox"]);
    assert.match(stdout, /m\/two\/terms remains: .* this purge leaves it/);
    for (const { operationId } of moves.reverse().map(({ result }) => result))
      await job(client, { tree: true, point: { case: "undo", value: { operationId } } });
    assert.deepEqual([readFileSync(`${root}/m/inbox`, "utf8"), existsSync(`${root}/m/one`)], ["a private scan", false]);
  });
});

test("the rescue of an open alarm brings back all but the erased tree", async (t) => {
  const { client, outside } = await served(t);
  outside("for c in one two; do mkdir -p c/$c; for n in {1..60}; do echo $c $n > c/$c/$n; done; done");
  await client.captures.run("c");
  outside("rm -r c/one c/two");
  await client.captures.run("c");
  const good = (await client.snapshots.list("c")).find(({ role }) => role === SnapshotRole.GOOD_STATE)!;
  const { complete, warnings } = await client.purge("c/one", ERASE);
  assert(complete);
  assert.match(warnings.join(), /is the good state of an open alarm/);
  outside("mkdir c/one; echo later > c/one/1");
  await job(client, { ...inSnapshot(good.name), path: "c", rescue: true });
  assert.equal(outside("cat c/one/*; ls c/two | wc -l"), "later\n60\n");
});

test("the names leave plans and logs, and the jobs keep all else", async (t) => {
  const { client, run, outside, write, jobsWith } = await served(t);
  for (const path of ["c/one/diagnosis", "c/two/a"]) await write(path, `first ${path}`);
  outside("mkfifo c/one/diagnosis.pipe");
  await client.snapshots.create("c", "first");
  await client.captures.run("c");
  for (const path of ["c/one/diagnosis", "c/two/a"]) await write(path, `second ${path}`);
  await write("c/one/diagnosis.extra", "extra");
  const request = { ...inSnapshot("first"), path: "c" };
  const plan = await job(client, { ...request, dryRun: true });
  const unrelated = await job(client, { ...request, path: "c/two", dryRun: true });
  await job(client, { ...request, targetPath: "copy", dryRun: true });
  await job(client, { ...request, path: "c/one/diagnosis", tree: false, dryRun: true });
  const restored = await job(client, request);
  outside("rm c/one/diagnosis.pipe");
  await client.remove("c/one", { recursive: true });
  assert.match(jobsWith("diagnosis"), /captures\/jobs/);

  const { jobsEdited, keptNames } = await client.purge("c/one", ERASE);
  assert.deepEqual([jobsEdited, keptNames.map(({ place }) => place)], [5n, ["audit", "history/packs"]]);
  assert.equal(jobsWith("diagnosis") + jobsWith("c/one"), "");
  assert.equal((await run("jobs", restored.id)).code, 0);
  await assert.rejects(start(client, planOf(plan.id)), /purged since.*make a new dry run/);
  assert.equal((await job(client, planOf(unrelated.id))).state, "FAILED", "its snapshot was edited");
  assert.deepEqual(changesOf(await job(client, undoOf(restored.id))), ["RESTORED c/two/a"]);
  assert.equal(outside("cat c/two/a; ls c"), "second c/two/atwo\n");

  outside("mkdir d; mkfifo d/never-stored");
  await client.captures.run("d");
  outside("rm d/never-stored");
  assert.equal((await client.purge("d/never-stored")).jobsEdited, 1n);
  await assert.rejects(client.purge("d/never-stored"), {
    reason: "PATH_NOT_FOUND",
    message: /Check the path.*answer was lost/,
  });
});

test("the report names a snapshot and a job that have the erased name in a relative pattern", async (t) => {
  const { client, run, write } = await served(t);
  for (const path of ["g/quux/f", "g/quux/tmp", "g/other"]) await write(path, path);
  assert.equal((await run("snapshot", "create", "g", "first", "--exclude", "quux/tmp")).code, 0);
  assert.equal((await run("restore", "g", "--snapshot", "first", "--include", "quux/", "--dry-run")).code, 0);
  await client.remove("g/quux", { recursive: true });
  const places = (await client.purge("g/quux", ERASE)).keptNames.map(({ place }) => place).join();
  assert.match(places, /history\/manifests/);
  assert.match(places, /restores\/jobs/);
});

test("a caller who may purge, but not delete a snapshot, changes nothing", async (t) => {
  const cleanup = Cleanup.of(t);
  const rules = `
    permit (principal, action, resource);
    forbid (principal == Safefile::Identity::"token:clerk", action == Safefile::Action::"delete", resource in Safefile::Path::"c/two");`;
  const { address } = await (await Guarded.prepare(cleanup, rules, { owner: [], clerk: [] })).start();
  const [owner, clerk] = ["owner", "clerk"].map((token) => new SafefileClient({ address, token })) as [
    SafefileClient,
    SafefileClient,
  ];
  cleanup.defer(() => [owner, clerk].map((each) => each.close()));
  for (const path of ["c/one/a", "c/two/a"]) await owner.write(path, Buffer.from(path));
  await owner.snapshots.create("c/one", "own");
  await owner.snapshots.create("c", "shared");
  await clerk.remove("c/one", { recursive: true });
  await assert.rejects(clerk.purge("c/one", ERASE), { reason: "PERMISSION_DENIED" });
  assert.deepEqual(
    (await owner.snapshots.list()).flatMap(({ editTime }) => editTime ?? []),
    [],
  );
  const { editedSnapshots, keptNames } = await owner.purge("c/one", ERASE);
  assert.deepEqual(editedSnapshots, ["own", "shared"]);
  assert.match(keptNames.map(({ reason }) => reason).join(), /These snapshots name them.*: own\./);
});
