import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import path from "node:path";
import { test } from "node:test";
import { CaptureState } from "@safefile/client";
import { served } from "../clients/served.js";
import { run as job } from "../restore/jobs.js";
import { until } from "../support/eventually.js";
import { collect, diffOf, moment } from "./fixture.js";
import { treeAt } from "./outside-model.js";

test("a capture is a whole state", async (t) => {
  const { client, volume, run, text } = await served(t);
  const outside = (script: string) => execFileSync("sh", ["-ec", script], { cwd: volume });
  const lastOperation = async (tree: string) => (await collect(client.history.operations(tree)))[0]?.operationId ?? "";
  const undo = async (operationId: string) =>
    (await job(client, { tree: true, point: { case: "undo", value: { operationId } } })).lines;

  await t.test(
    "an undo takes back one capture with all its operations, and deletes nothing at a first one",
    async () => {
      // The large file goes through the journal, as an operation of its own.
      outside("mkdir -p u/d; echo 1 >u/a; echo 1 >u/d/b; truncate -s 17M u/large; chmod 750 u/d");
      await client.captures.run("u");
      assert.deepEqual(await undo(await lastOperation("u")), [
        "LEFT u",
        "LEFT u/a",
        "LEFT u/d",
        "LEFT u/d/b",
        "LEFT u/large",
      ]);
      outside("echo earlier >u/earlier");
      await client.captures.run("u");
      const before = await treeAt(path.join(volume, "u"));
      outside("echo 2 >>u/a; rm u/d/b; echo 2 >>u/large; chmod 700 u/d; mkdir u/new; echo 2 >u/new/c");
      await client.captures.run("u");
      const [found] = await collect(client.history.operations("u"));
      assert.ok(found?.capture && found.revisions.every(({ outside }) => outside));
      await client.applyRetention();
      await undo(found.operationId);
      const after = await treeAt(path.join(volume, "u"));
      assert.deepEqual(after, before);
      assert.equal(String(outside("stat -c %a u/d")), "750\n");
    },
  );

  await t.test("every reader says what a capture has left out, also when it is gone", async () => {
    outside("mkdir l; echo 1 >l/a");
    await client.captures.run("l");
    outside("echo 2 >>l/a; echo 3 >l/closed; chmod 0 l/closed");
    await client.captures.run("l");
    const operation = await lastOperation("l");
    outside("rm -f l/closed");
    await client.captures.run("l");
    const asOf = { operation };
    await assert.rejects(collect(client.history.list("l", asOf)), /l\/closed: The capture has left it out/);
    await assert.rejects(client.history.stat("l/closed", asOf), /could not be captured/);
    await assert.rejects(client.exportTree("l", { asOf }), /l\/closed could not be captured/);
    const { entries } = await diffOf(client, "l", { base: asOf });
    assert.match(entries.map((each) => `${each.path}: ${each.problem}`).join(), /^l\/closed: It could not be captured/);
    const restored = await job(client, { path: "l", tree: true, point: { case: "asOfOperation", value: operation } });
    assert.ok(restored.lines.includes("LEFT l/closed"));
    assert.equal((await collect(client.history.list("l", await moment()))).length, 1);
  });

  await t.test("a capture that has broken off adds nothing to the state", async () => {
    outside("mkdir b; echo 1 >b/a");
    await client.captures.run("b");
    outside("echo 2 >>b/a; head -c 200M /dev/urandom >b/large");
    // The large file holds it up, after the small one.
    const { captureId } = await client.captures.start("b");
    await until(async () => (await client.getRevision("b/a", 0)).revision === 2n);
    await client.captures.cancel(captureId);
    const isCancelled =
      (await collect(client.captures.watch(captureId))).at(-1)?.progress?.state === CaptureState.CANCELLED;
    t.diagnostic(`the capture was ${isCancelled ? "cancelled" : "complete before the cancellation"}`);
    assert.equal((await client.history.stat("b/a", await moment())).revision, isCancelled ? 1n : 2n);
  });

  await t.test("a restore names newer files and times, and leaves work from before its point in one line", async () => {
    outside("mkdir r; for i in 1 2 3 4 5 6; do echo old >r/$i; done");
    await client.captures.run("r");
    await moment();
    outside("for i in 1 2 3 4 5; do echo work >r/$i; done");
    const point = (await moment()).toISOString();
    outside("echo damage >r/6; touch r/a r/b r/c r/d");
    const { code, stderr } = await run("restore", "r", "--tree", "--as-of", point);
    assert.deepEqual([code, await text("r/1"), await text("r/6")], [7, "work\n", "old\n"]);
    assert.equal(stderr.match(/no capture has seen that/g)?.length, 1);
    assert.match(stderr, /^safefile: 5 paths \(r\/\d, r\/\d, r\/\d, …/m);
    assert.match(stderr, /No capture is recorded at .* the capture of /);
    assert.match(stderr, /4 newer files stay, which did not exist then \(r\/a, /);
    assert.match(stderr, /1 file got the present as modification time/);
  });

  await t.test("a purge drops live files from the history, and no restore deletes them afterwards", async () => {
    outside("mkdir -p p/cache; echo kept >p/a; echo cached >p/cache/x");
    await client.captures.run("p");
    const operation = await lastOperation("p");
    await client.write("p/cache/x", Buffer.from("hot"));
    await client.snapshots.create("p", "mistake");
    await client.snapshots.create("p", "without", { exclude: ["cache"] });
    const purge = () => client.purge("p/cache", { recursive: true, keepLive: true });
    assert.deepEqual((await purge()).remaining.find(({ path }) => path === "p/cache/x")?.snapshots[0], "mistake");
    await client.snapshots.delete("mistake");
    const { complete, pathsForgotten } = await purge();
    assert.deepEqual([complete, pathsForgotten, await collect(client.revisions("p/cache/x"))], [true, 2n, []]);
    const point = { case: "asOfOperation" as const, value: operation };
    const { lines } = await job(client, { path: "p", tree: true, deleteExtra: true, point });
    assert.deepEqual([lines.includes("LEFT p/cache/x"), await text("p/cache/x")], [true, "hot"]);
    await client.write("p/cache/x", Buffer.from("again"));
    assert.equal(Buffer.from((await client.readRevision("p/cache/x", 1)).bytes).toString(), "hot");
  });

  await t.test("a purge leaves a file to the snapshot that excludes only directories of its name", async () => {
    outside("mkdir -p g/d/cache; echo file >g/cache; echo below >g/d/cache/x");
    await client.captures.run("g");
    await client.snapshots.create("g", "lines", { exclude: ["gitignore://cache/"] });
    const file = await client.purge("g/cache", { keepLive: true });
    assert.deepEqual([file.complete, file.pathsForgotten, file.remaining[0]?.snapshots], [false, 0n, ["lines"]]);
    const directory = await client.purge("g/d/cache", { recursive: true, keepLive: true });
    assert.deepEqual([directory.complete, await collect(client.revisions("g/d/cache/x"))], [true, []]);
  });
});
