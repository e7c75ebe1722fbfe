/** Moves, copies and deletions in batches, by the command, on one replica whose batches have 4 entries. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { after, before, test } from "node:test";
import { isReason, type SafefileClient, TreeJobState } from "@safefile/client";
import { collect } from "../../clients/fake-server.js";
import { Cleanup } from "../../support/cleanup.js";
import { jsonLines, outputOf } from "../../support/cli.js";
import { until } from "../../support/eventually.js";
import { startRedis } from "../../support/redis.js";
import { type Replica, startReplica } from "../../support/replica.js";
import { tempVolume } from "../../support/volume.js";
import { connect } from "../../support/world.js";
import { modeAt, shown } from "../fixture.js";

const cleanup = Cleanup.of({ after });
let volume: string;
let replica: Replica;
let client: SafefileClient;
let tree: Record<string, string>;

const shell = (script: string) => execFileSync("bash", ["-ec", script], { cwd: volume });
const run = (code: number, ...args: string[]) => outputOf(code, args, { address: replica.address });
const timesIn = (top: string) => String(shell(`cd ${top}; find . -type d -printf '%p %T@\\n' | sort`));

before(async () => {
  volume = await tempVolume(cleanup);
  shell(`mkdir -p top/a/{empty,sub/deep}; cd top/a; ln -s sub/1 link; chmod 750 sub
    for name in sub/{1,2,3} sub/deep/1 sub.txt; do echo $name > $name; done`);
  tree = await shown(volume, "top/a");
  const redis = await startRedis({ cleanup });
  replica = await startReplica({ cleanup, volume, redis: [redis.url], config: { treeBatchEntriesMax: 4 } });
  ({ client } = connect(cleanup, replica));
});

test("a tree moves in batches with its history, and the printed command takes that back", async () => {
  const reported = await run(0, "mv", "top/a", "top/b", "--in-batches");
  assert.match(reported, /^top\/a is moved to top\/b: 10 entries; undo with /);
  assert.deepEqual([await shown(volume, "top/b"), await modeAt(volume, "top/b/sub")], [tree, 0o750]);
  await assert.rejects(client.stat("top/a"), { reason: "PATH_NOT_FOUND" });
  const followed = await collect(client.revisions("top/b/sub/3", { follow: true }));
  assert.equal(followed.at(-1)?.path, "top/a/sub/3");
  const [job] = jsonLines(await run(0, "jobs", "--json"));
  assert.deepEqual([job?.state, job?.entriesDone, job?.batchesDone], ["succeeded", 10, 4]);
  await run(0, ...(/undo top --label tree-job=\w+ --keep-times/.exec(reported)?.[0].split(" ") ?? []));
  assert.deepEqual(await shown(volume, "top/a"), tree);
  await assert.rejects(client.stat("top/b"), { reason: "PATH_NOT_FOUND" });
});

test("a copy refuses a target that exists, and with merge adds what is missing unless a file differs", async () => {
  shell("mkdir -p top/c/sub; echo sub/X > top/c/sub/2; ln -s sub/2 top/c/link");
  const copy = { action: "copy", path: "top/a", target: "top/c" } as const;
  await assert.rejects(client.treeJobs.start(copy), { reason: "ALREADY_EXISTS" });
  for (const name of ["link", "sub/2"]) {
    const { progress, error } = await client.treeJobs.run({ ...copy, merge: true });
    assert.deepEqual([progress?.state, progress?.batchesDone], [TreeJobState.FAILED, 0n]);
    assert.match(error?.message ?? "", new RegExp(`top/c/${name} exists and differs from top/a/${name}`));
    shell(`cp -P --remove-destination top/a/${name} top/c/${name}`);
  }
  const { progress } = await client.treeJobs.run({ ...copy, merge: true });
  assert.deepEqual([progress?.state, progress?.entriesDone], [TreeJobState.SUCCEEDED, 6n]);
  assert.deepEqual(await shown(volume, "top/c"), tree);
});

test("what would stop a job midway stops it before its first batch", async () => {
  const move = await client.treeJobs.run({ action: "move", path: "top/a", target: "top/c", merge: true });
  shell("touch top/a/sub/.safefile");
  const remove = await client.treeJobs.run({ action: "remove", path: "top/a" });
  shell("rm top/a/sub/.safefile");
  for (const { progress } of [move, remove])
    assert.deepEqual([progress?.state, progress?.batchesDone], [TreeJobState.FAILED, 0n]);
  assert.match(`${move.error?.message} ${remove.error?.message}`, /top\/c\/link.*\.safefile/);
  assert.deepEqual(await shown(volume, "top/a"), tree);
  for (const target of ["top", "top/a", "top/a/in"])
    await assert.rejects(client.treeJobs.start({ action: "move", path: "top/a", target, merge: true }), {
      reason: "ARGUMENT_INVALID",
    });
  await assert.rejects(client.treeJobs.get("none"), (error) => isReason(error, "TREE_JOB"));
});

test("a job waits for the lock of another and can be cancelled, and acts under a lock of its own", async () => {
  const { lockId } = await client.locks.acquire({ path: "top/c", subtree: true }, { ttlMs: 300_000 });
  const remove = { action: "remove", path: "top/c" } as const;
  const { jobId } = await client.treeJobs.start(remove, { requestId: "once" });
  assert.equal((await client.treeJobs.start(remove, { requestId: "once" })).jobId, jobId);
  await until(async () => (await client.locks.waitGraph()).edges.length > 0);
  assert.match(await run(0, "jobs", "cancel", jobId), /cancelled.*Nothing was changed/s);
  const { progress } = await client.treeJobs.run(remove, { lockId });
  assert.deepEqual([progress?.state, progress?.entriesDone], [TreeJobState.SUCCEEDED, 10n]);
  await assert.rejects(client.stat("top/c"), { reason: "PATH_NOT_FOUND" });
});

test("open files and pipes move with their directory, go with it, and are named when a copy skips them", async () => {
  for (const way of [[], ["--in-batches"]]) {
    shell("mkdir -p odd/a/{only,sub}; cd odd/a; mkfifo pipe only/pipe; touch sub/{1,2,3,4,5}");
    const inodes = (name: string) => `${shell(`cd odd/${name}; find . ! -type d -printf '%p %y %i %n\\n' | sort`)}`;
    const before = inodes("a");
    await run(0, "mv", "odd/a", "odd/b", ...way);
    assert.equal(inodes("b"), before);
    const said = await run(0, "cp", "-r", "odd/b", "odd/c", ...way);
    const skipped = said.match(/\S+(?= is a socket, pipe or device, and was not copied$)/gm);
    assert.deepEqual(skipped?.sort(), ["odd/b/only/pipe", "odd/b/pipe"]);
    assert.equal(`${shell("cd odd/c; echo * */*")}`, "only sub sub/1 sub/2 sub/3 sub/4 sub/5\n");
    assert.equal(`${shell("ls odd")}`, "b\nc\n");
    await run(0, "rm", "-r", "odd", ...way);
    shell("test ! -e odd");
  }
});

test("every kind of move keeps the times of directories, and so does its undo", async () => {
  const ways: Record<string, (path: string, target: string) => Promise<() => Promise<unknown>>> = {
    ordinary: async (path, target) => {
      const { operationId } = (await client.move(path, target)).result;
      return () => run(0, "undo", "--operation", operationId, "--keep-times");
    },
    large: async (path, target) => {
      const { operationId } = (await client.changeTree([{ action: "move", path, target }])).result;
      return () => run(0, "undo", "--operation", operationId, "--keep-times");
    },
    job: async (path, target) => {
      const reported = await run(0, "mv", path, target, "--in-batches");
      return () => run(0, ...(/undo dated .*--keep-times/.exec(reported)?.[0].split(" ") ?? []));
    },
  };
  for (const [way, move] of Object.entries(ways)) {
    const [path, target] = [`dated/${way}`, `dated/${way}-moved`];
    shell(`mkdir -p ${path}/{empty,shut,sub/deep}; cd ${path}; touch shut/1 sub/{1,2,3,4,5} sub/deep/1 z
      ${way === "ordinary" ? "" : "mkfifo sub/pipe"}
      chmod 555 shut; for each in . empty shut sub sub/deep; do touch -d @$((++n))000000.5 $each; done`);
    const before = timesIn(path);
    const undo = await move(path, target);
    assert.equal(timesIn(target), before, way);
    shell(`if [ -p ${target}/sub/pipe ]; then rm ${target}/sub/pipe; fi`);
    await undo();
    assert.equal(timesIn(path), before, `the undo of ${way}`);
  }
});

for (const [name, words] of [
  ["merge", ["mv", "merge/from", "merge/into", "--merge"]],
  ["deletion", ["rm", "-r", "deletion/from"]],
] as const)
  test(`the undo of a ${name} in batches gives directories their own times`, async () => {
    shell(`mkdir -p ${name}/{from,into}/{empty,sub/deep} ${name}/from/new; cd ${name}
      touch from/{a,z} from/{new,sub}/{1,2,3,4,5} from/sub/deep/1
      for each in $(find from into -type d); do touch -d @$((++n))000000.5 $each; done`);
    const before = timesIn(`${name}/from`);
    const reported = await run(0, ...words, "--in-batches");
    await run(0, ...(/undo \S+ --label .*--keep-times/.exec(reported)?.[0].split(" ") ?? []));
    assert.equal(timesIn(`${name}/from`), before);
  });

test("a merge gives a directory that gets new entries the present time, unless it goes on with its move", async () => {
  const fill = () => shell("mkdir -p time/from/sub; mktemp -p time/from; mktemp -p time/from/sub");
  const isOld = () => timesIn("time/into").match(/ 1000\./g)?.length ?? 0;
  const merge = async () => {
    fill();
    shell("mkdir -p time/into/sub; touch -d @1000 time/into time/into/sub");
    await run(0, "mv", "time/from", "time/into", "--in-batches", "--merge");
    assert.equal(isOld(), 0);
  };
  await merge();
  await run(0, "rm", "-r", "time/into");
  fill();
  await run(0, "mv", "time/from", "time/into", "--in-batches");
  // That move has ended, so its target counts as any other.
  await merge();
});
