import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { chmodSync, existsSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { runHere } from "../clients/in-process.js";
import { Relay } from "./relay.js";
import { changesIn, plant, startSite, stateOf } from "./site.js";

const { dir, volume, client, replica, cleanup, run, json, fails } = await startSite();
const MiB = 1024 * 1024;

test("sync sends only what differs, notices changes from outside, and leaves the rest without a revision", async () => {
  const local = plant(`${dir}/a`, { same: "1", mode: "2", text: "3", outside: "4", old: "5", "e/": "", l: "-> same" });
  utimesSync(`${local}/outside`, 9, 9);
  await json("sync", local, "a");
  chmodSync(`${local}/mode`, 0o600);
  writeFileSync(`${local}/text`, "new");
  rmSync(`${local}/old`);
  // Inode, size and time stay the same.
  writeFileSync(`${volume}/a/outside`, "x");
  utimesSync(`${volume}/a/outside`, 9, 9);
  const planned = await run("sync", local, "a", "--delete", "--dry-run");
  assert.match(
    planned.stdout,
    /^would update a\/mode\nwould replace a\/outside\nwould replace a\/text\nwould delete a\/old\n/,
  );
  const { sentBytes, unchanged } = (await json("sync", local, "a", "--delete")).at(-1)!;
  assert.deepEqual([sentBytes, unchanged], [4, 3]);
  assert.deepEqual(await stateOf(`${volume}/a`), await stateOf(local));
  assert.equal((await client.stat("a/same")).revision, 1n);
  assert.deepEqual((await json("sync", local, "a", "--delete")).at(-1)?.operationIds, []);
  utimesSync(`${local}/same`, 5, 5);
  assert.deepEqual(changesIn(await json("sync", local, "a", "--no-times")), []);
});

test("the same changes are made again after they were taken back, also in batches", async (t) => {
  const local = plant(`${dir}/b`, { "x/1": "1", "x/2": "2", y: "3" });
  for (let round = 0; round < 3; round++) {
    await json("sync", local, "b");
    assert.deepEqual(await stateOf(`${volume}/b`), await stateOf(local));
    await client.remove("b", { recursive: true });
  }
  plant(`${volume}/b`, { x: "a file", "y/1": "1", "y/2/3": "3", z: "" });
  process.env.SAFEFILE_TEST_BATCH_STEPS = "2";
  t.after(() => delete process.env.SAFEFILE_TEST_BATCH_STEPS);
  assert.match(await fails(2, "sync", local, "b", "--delete"), /--in-batches/);
  await json("sync", local, "b", "--delete", "--in-batches");
  assert.deepEqual(await stateOf(`${volume}/b`), await stateOf(local));
  assert.match(await fails(2, "put", "-r", local, "b2"), /--in-batches/);
  for (let round = 0; round < 2; round++)
    await json("put", "-r", "-t", "--in-batches", local, "b2", "--request-id", "twice");
  assert.deepEqual(await stateOf(`${volume}/b2`), await stateOf(local));
  assert.equal((await client.stat("b2/y")).revision, 1n);
});

test("sync changes nothing when the source is empty or incomplete, or a directory is in the way", async () => {
  const before = await stateOf(plant(`${volume}/c`, { "d/kept": "1" }));
  assert.match(await fails(2, "sync", plant(`${dir}/empty`, { "d/": "" }), "c", "--delete"), /--allow-empty/);
  await fails(3, "sync", `${dir}/absent`, "c", "--delete");
  const local = plant(`${dir}/c`, { d: "a file" });
  assert.match(await fails(4, "sync", local, "c"), /not empty.*--delete/);
  assert.match(await fails(4, "sync", local, "c", "--delete", "--exclude", "kept"), /entries that stay/);
  writeFileSync(`${local}/.safefile`, "");
  assert.match(await fails(1, "sync", local, "c", "--delete"), /reserved/);
  assert.deepEqual(await stateOf(`${volume}/c`), before);
  await json("sync", `${dir}/empty`, "c", "--delete", "--allow-empty");
  assert.deepEqual(readdirSync(`${volume}/c/d`), []);
});

test("excludes have the syntax of .gitignore in sync, put -r and get -r, and protect from --delete", async () => {
  const names = ["a.log", "A.LOG", "keep.log", "build/x", "src/build", "src/top", "top", "..."];
  const local = plant(`${dir}/d`, Object.fromEntries(names.map((name) => [name, name])));
  writeFileSync(`${dir}/rules`, "\ufeff# logs\r\n*.log\r\nbuild/\r\n/top\r\n");
  const excludes = ["--exclude-from", `${dir}/rules`, "--exclude", "!keep.log"];
  const wanted = ["...", "A.LOG", "keep.log", "src", "src/build", "src/top"];
  const namesIn = async (root: string) => [...(await stateOf(root)).keys()];
  plant(`${volume}/d`, { "old/theirs.log": "", "old/other": "" });
  await json("sync", local, "d", "--delete", ...excludes);
  assert.deepEqual(await namesIn(`${volume}/d`), [...wanted, "old", "old/theirs.log"].sort());
  assert.match((await run("put", "-r", local, "d2", "--dry-run", ...excludes)).stdout, /5 files would be written/);
  assert(!existsSync(`${volume}/d2`));
  await json("put", "-r", local, "d2", ...excludes);
  assert.deepEqual(await namesIn(`${volume}/d2`), wanted);
  await json("put", "-r", local, "d3");
  await json("get", "-r", "d3", `${dir}/d3`, ...excludes);
  assert.deepEqual(await namesIn(`${dir}/d3`), wanted);
  assert.match(await fails(2, "sync", local, "d", "--delete", "--exclude", "./old"), /can match nothing/);
});

test("sync overwrites nothing that has changed since its comparison", async () => {
  const local = plant(`${dir}/e`, { a: "ours", b: "ours" });
  plant(`${volume}/e`, { a: "old", gone: "old" });
  for (const name of ["a", "b", "gone"]) {
    const relay = await Relay.start(cleanup, replica.address);
    relay.before("ChangeTree", () => writeFileSync(`${volume}/e/${name}`, "theirs, and newer"));
    const { code, stderr } = await runHere(["sync", local, "e", "--delete"], { SAFEFILE_ADDRESS: relay.address });
    assert.deepEqual([code, /changed since the comparison/.test(stderr)], [4, true], stderr);
    assert.equal(readFileSync(`${volume}/e/${name}`, "utf8"), "theirs, and newer");
  }
});

test("an interrupted sync changes nothing, and the same command sends only the rest", async () => {
  const local = plant(`${dir}/f`, {});
  for (const name of "abcd") writeFileSync(`${local}/${name}`, randomBytes(6 * MiB));
  const first = await Relay.start(cleanup, replica.address);
  const second = await Relay.start(cleanup, replica.address);
  const stop = new AbortController();
  first.afterBytes(20 * MiB, () => stop.abort());
  const { code, stderr } = await runHere(["sync", local, "f"], { SAFEFILE_ADDRESS: first.address }, stop.signal);
  assert.notEqual(code, 0);
  assert.match(stderr, /Run the same command again/);
  assert(!existsSync(`${volume}/f`));
  assert.equal((await runHere(["sync", local, "f"], { SAFEFILE_ADDRESS: second.address })).code, 0);
  assert(second.sentBytes < 20 * MiB, `${second.sentBytes} bytes were sent`);
  assert.deepEqual(await stateOf(`${volume}/f`), await stateOf(local));
});

test("put -r is one operation, and goes file by file after a refusal only with --in-batches", async () => {
  const local = plant(`${dir}/g`, { a: "1", b: "2", l: "-> a" });
  const lines = await json("put", "-r", "--links", local, "g");
  assert.deepEqual(
    lines.map(({ revision }) => revision),
    [1, 1, 1, undefined],
  );
  assert.equal((await client.stat("g/a")).operationId, (await client.stat("g/l")).operationId);
  plant(`${volume}/g2`, { "b/": "" });
  for (const more of [[], ["--dry-run"]]) assert.notEqual((await run("put", "-r", local, "g2", ...more)).code, 0);
  assert.deepEqual(readdirSync(`${volume}/g2`), ["b"]);
  const [, id] = /--request-id (\S+):/.exec((await run("put", "-r", local, "g2", "--in-batches")).stderr) ?? [];
  rmSync(`${volume}/g2/b`, { recursive: true });
  await json("put", "-r", local, "g2", "--request-id", id!);
  for (const name of ["a", "b"]) assert.equal((await client.stat(`g2/${name}`)).revision, 1n);
});

test("a name that the volume has in NFD gets no twin in NFC", async () => {
  const local = plant(`${dir}/h`, { "caf\u00e9": "new" });
  plant(`${volume}/h`, { "cafe\u0301": "old" });
  assert.match(await fails(4, "sync", local, "h"), /is in the way.*safefile adopt/);
  assert.deepEqual(readdirSync(`${volume}/h`), ["cafe\u0301"]);
});

test("sync advises adopt only when it has left out a name that is not valid", async () => {
  const local = plant(`${dir}/advice`, { a: "1" });
  plant(`${volume}/advice`, { "closed/b": "2" });
  chmodSync(`${volume}/advice/closed`, 0);
  const unreadable = await fails(7, "sync", "--delete", local, "advice");
  assert.match(unreadable, /closed: left out/);
  assert.doesNotMatch(unreadable, /adopt/);
  plant(`${volume}/advice`, { ".nfs0001": "3" });
  assert.match(await fails(7, "sync", "--delete", local, "advice"), /2 entries were left out.*safefile adopt/);
});
