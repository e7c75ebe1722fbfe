/** The past of a tree that only other programs write, by captures and snapshots. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { DiffKind, RevisionKind } from "@safefile/client";
import { packsIn, plant, settle } from "../capture/engine/fixture.js";
import { CONTENTS } from "../formats/contents.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile, tempDir } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect, startWorld } from "../support/world.js";
import { asGitSees, collect, diffOf, gitApply, moment } from "./fixture.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const local = await tempDir(cleanup);
const run = (...args: string[]) => safefile(args, { address: replica.address });
const shell = (script: string) => execFileSync("sh", ["-ec", script], { cwd: volume });

test("a snapshot lists, reads and compares files, links and directories, whatever has become of them", async () => {
  plant(`${volume}/app`, {
    same: "same\n",
    edited: "one\n",
    "d/gone": "gone\n",
    "to-link": "file\n",
    "tmp/cache": "x",
  });
  shell("cd app; mkdir empty private; ln -s same link; ln -s same to-file; ln -s d to-directory; ln -s same lost");
  await settle(volume);
  await client.snapshots.create("app", "before", { exclude: ["tmp"] });
  shell(`cp -a app ${local}/patched; rm -r ${local}/patched/tmp; cd app; cp -p edited ${local}/times; echo two > edited; touch -r ${local}/times edited
    rm -r d empty to-link to-file to-directory lost; ln -sf edited link; ln -s same to-link; printf same > to-file
    mkdir to-directory; echo new > to-directory/new; ln -s 'no such' new-link; chmod 700 private; echo y > tmp/cache; mkfifo pipe`);

  const listed = await run("ls", "-r", "app", "--snapshot", "before");
  const names = "d/ d/gone edited empty/ link@ lost@ private/ same to-directory@ to-file@ to-link";
  assert.deepEqual(listed, { code: 0, stdout: `${names.replaceAll(" ", "\n")}\n`, stderr: "" });
  assert.equal(String(Buffer.from((await client.history.stat("app/link", { snapshot: "before" })).linkTarget)), "same");
  await assert.rejects(client.history.download("app/link", { snapshot: "before" }), { reason: "PATH_INVALID" });
  assert.equal((await run("cat", "app/edited", "--snapshot", "before")).stdout, "one\n");
  const deleted = await collect(client.history.deleted("app", { recursive: true }));
  assert.deepEqual(
    deleted.map(({ path, deletion }) => deletion ?? path),
    ["app/d", "app/d/gone", "app/empty", "app/lost"],
  );

  const changes =
    "D d/|D d/gone|M edited|D empty/|M link@|D lost@|A new-link@|P private/  (mode 0755 to 0700)|T to-directory/|A to-directory/new|T to-file|T to-link@|";
  assert.equal((await run("diff", "app", "--from", "before")).stdout.replaceAll("\n", "|"), changes);
  const { patch } = await diffOf(client, "app", { base: { snapshot: "before" }, patch: true });
  await client.snapshots.create("app", "after");
  assert.equal((await run("diff", "app", "--from", "before", "--to", "after")).stdout.replaceAll("\n", "|"), changes);
  assert.deepEqual((await diffOf(client, "app", { base: { snapshot: "after" } })).entries, []);
  gitApply(`${local}/patched`, patch);
  shell("rm -r app/tmp app/pipe");
  assert.deepEqual(await asGitSees(`${local}/patched`), await asGitSees(`${volume}/app`));
  const [captured] = await collect(client.history.deleted("app/lost"));
  assert.equal(captured?.deletion?.kind, RevisionKind.EXTERNAL_DELETE);
});

test("a snapshot without a capture says that it may lack files", async () => {
  plant(`${volume}/bare`, { outside: "x" });
  await client.write("bare/own", Buffer.from("x"));
  await client.snapshots.create("bare", "bare", { skipCapture: true });
  const { code, stdout, stderr } = await run("ls", "bare", "--snapshot", "bare");
  assert.deepEqual([code, stdout], [7, "own\n"]);
  assert.match(stderr, /bare: The snapshot has not captured it.*outside: left out/s);
  assert.match((await run("--json", "ls", "bare", "--snapshot", "bare")).stderr, /^\{"doubt":\{"path":"bare",/);
});

test("what a capture has left out makes the listing of its snapshot incomplete, also once it is gone", async () => {
  plant(`${volume}/odd`, { plain: "x" });
  writeFileSync(`${volume}/odd/.safefile`, "x");
  await client.snapshots.create("odd", "odd");
  const odd = await run("get", "-r", "odd", `${local}/odd`, "--snapshot", "odd");
  assert.deepEqual([odd.code, readdirSync(`${local}/odd`)], [7, ["plain"]], odd.stderr);

  await client.write("held/d/file", Buffer.from("x"));
  writeFileSync(`${volume}/held/d/file`, "changed");
  shell("chmod 0 held/d/file");
  await client.snapshots.create("held", "held");
  shell("rm -f held/d/file");
  const held = await run("--json", "ls", "-r", "held", "--snapshot", "held");
  assert.equal(held.code, 7, held.stdout);
  assert.equal((await run("ls", "held", "--snapshot", "held")).code, 0, "the top itself is complete");
});

test("encrypted packs answer for the past, and a lost one hides no change and no other deleted path", async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  writeFileSync(`${local}/key`, "ab".repeat(32), { mode: 0o600 });
  const start = () => startReplica({ cleanup, volume, redis: [redis.url], config: { packKeyFile: `${local}/key` } });
  const first = await start();
  const { client } = connect(cleanup, first);
  plant(`${volume}/d`, { edited: "one\n", gone: "x", late: "x" });
  await client.snapshots.create("d", "one");
  const older = packsIn(volume);
  plant(`${volume}/d`, { edited: "second\n" });
  rmSync(`${volume}/d/gone`);
  await client.snapshots.create("d", "two");
  rmSync(`${volume}/d/late`);
  const between = { base: { snapshot: "one" }, target: { snapshot: "two" } };
  assert.match(String((await diffOf(client, "d", { ...between, patch: true })).patch), /^-one\n\+second$/m);
  assert.equal((await collect(client.history.operations("d"))).length, 2);
  // The removal has changed the directory's time. That revision is not in the log, but it counts.
  assert.deepEqual(
    (await collect(client.revisions("d"))).map(({ minor }) => minor),
    [true, false],
  );
  assert.equal((await client.history.usage("d")).usages[0]?.revisions, 7n);

  await first.stop();
  for (const name of packsIn(volume).filter((each) => !older.includes(each) && !each.endsWith(".heads")))
    rmSync(`${volume}/.safefile/history/packs/${name}`);
  const after = connect(cleanup, await start()).client;
  assert.deepEqual(
    (await diffOf(after, "d", between)).entries.map(({ path, kind }) => [path, kind]),
    ["d/edited", "d/gone"].map((path) => [path, DiffKind.UNKNOWN]),
  );
  assert.deepEqual(
    (await collect(after.history.deleted("d"))).map(({ path }) => path),
    ["d/gone", "d/late"],
  );
});

test("a capture of several operations is one entry of the log, and a large directory of a later time is not listed", async () => {
  const first = await client.write("large/first", Buffer.from("x"));
  await client.snapshots.create("large", "small");
  await moment();
  mkdirSync(`${volume}/large/many`);
  for (let at = 0; at < 2_100; at++) writeFileSync(`${volume}/large/many/${at}.txt`, String(at));
  await client.snapshots.create("large", "large");
  const [capture, ...earlier] = await collect(client.history.operations("large", { pageSize: 1 }));
  assert.deepEqual([capture?.capture, capture?.paths, capture?.revisions.length], [true, 2_101n, 5]);
  assert.equal(earlier.at(-1)?.operationId, first.operationId);
  const operation = capture?.operationId ?? "";
  assert.equal((await collect(client.history.list("large/many", { operation }))).length, 2_100);
  const small = await collect(client.history.list("large", { snapshot: "small" }));
  assert.deepEqual(
    small.map(({ path }) => path),
    ["large/first"],
  );
  // The one entry that proves the directory comes last.
  shell("rm -r large/many");
  await client.snapshots.create("large", "emptied");
  const last = await client.write("large/many/z", Buffer.from("x"));
  await moment();
  await client.remove("large/many/z");
  const proven = await collect(client.history.list("large", { operation: last.operationId }));
  assert.deepEqual(
    proven.map(({ path }) => path),
    ["large/first", "large/many"],
  );
});

test("damage to the store is named and hides no other file; the log and usage need no Redis", async (t) => {
  const { client, volume, redis } = await startWorld(Cleanup.of(t));
  const base = await moment();
  await client.write("sound", Buffer.from("sound\n"));
  await client.write("damaged", Buffer.alloc(100_000, "damaged\n"));
  const [object] = readdirSync(`${volume}/.safefile/objects`, { recursive: true }).filter((name) => name.includes("/"));
  const file = `${volume}/.safefile/objects/${object}`;
  writeFileSync(file, readFileSync(file).fill(0, 10, 20));
  const { entries, patch } = await diffOf(client, "", { base, patch: true });
  assert.deepEqual(
    entries.map(({ kind, problem }) => [kind, /damaged/.test(problem)]),
    [
      [DiffKind.ADDED, true],
      [DiffKind.ADDED, false],
    ],
  );
  assert.deepEqual(String(patch).match(/^diff .*/gm), ["diff --git a/sound b/sound"]);
  await redis.stop();
  assert.equal((await collect(client.history.operations(""))).length, 2);
  assert.equal((await client.history.usage("")).usages[0]?.revisions, 2n);
  await assert.rejects(collect(client.history.list("", new Date())), { reason: "INDEX_UNAVAILABLE" });
});

test("the log does not name a purged path", async () => {
  const steps = ["kept", "secret"].map((name) => ({
    action: "write" as const,
    path: `purged/${name}`,
    data: Buffer.from(name),
  }));
  await client.transaction(steps);
  await client.remove("purged/secret");
  await client.purge("purged/secret");
  const logged = await collect(client.history.operations("purged"));
  assert.deepEqual(
    logged.map(({ revisions }) => revisions.map(({ path }) => path)),
    [["purged/kept"]],
  );
});

test("a network volume that began with format 2 tells its past, too", async (t) => {
  const own = Cleanup.of(t);
  const volume = await tempVolume(own);
  execFileSync("tar", ["-xpzf", `${import.meta.dirname}/../../../test/formats/2.tar.gz`, "-C", volume]);
  const config = { volumeKind: "network", leaseMs: 1_000 };
  const { client } = connect(
    own,
    await startReplica({ cleanup: own, volume, redis: [(await startRedis({ cleanup: own })).url], config }),
  );
  const logged = await eventually(async () => {
    const all = await collect(client.history.operations("", { pageSize: 2 }));
    // One more follows the migration, and records the rights of the directories.
    assert.equal(all.length, Object.values(CONTENTS).flat().length + 1);
    return all;
  });
  const first = logged.findLast(({ revisions }) => revisions[0]?.path === "team/notes.txt");
  const base = { operation: first?.operationId ?? "" };
  const listed = await collect(client.history.list("team", base));
  assert.equal(listed.find(({ path }) => path === "team/notes.txt")?.revision, 1n);
  assert.match(String((await diffOf(client, "team/notes.txt", { base, patch: true })).patch), /\n-first\n\+third\n$/);
  assert.deepEqual(
    (await collect(client.history.deleted(""))).map(({ path }) => path),
    ["deleted.txt"],
  );
  const revisions = logged.flatMap((each) => each.revisions);
  assert.equal((await client.history.usage("")).usages[0]?.revisions, BigInt(revisions.length));
});
