/** Each loss counts once, towards one alarm, whose good state is from before the accident. */

import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { Fingerprints, fingerprintOf } from "../../../services/model/fingerprints.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { allSnapshots } from "../../history/catalog/fixture.js";
import { historyOf, SCANNERS } from "../engine/fixture.js";
import { alarmFixture, DAY_MS } from "./fixture.js";

const write = (range: string, text: string): string => `for n in {${range}}; do echo ${text} $n > $n; done`;
const FILL = write("1..100", "good work");
const stop = { onEstimate: () => Promise.reject(new Error("stopped")) };

test("alarms", async (t) => {
  const { root, core, alarms, captureGuard, clock, shell, capture, alarmsOf, contentIn } = await alarmFixture(t, 20);
  const countsOf = async (tree: string) => (await alarmsOf(tree)).map((each) => [each.deleted, each.rewritten]);
  const goodText = async (tree: string, file: string) =>
    `${await contentIn((await alarmsOf(tree)).at(-1)!.snapshot, `${tree}/${file}`)}`.trim();
  const snapshotsOf = async (tree: string) => (await allSnapshots(core.history)).filter(({ path }) => path === tree);

  await t.test("open before anything is stored, and once for damage that is not stored", async () => {
    await capture("first", FILL);
    await assert.rejects(capture("first", `rm {1..30}; ${write("31..60", "oops")}`, stop), /stopped/);
    assert.deepEqual([await countsOf("first"), (await historyOf(core, "first/31")).length], [[[30, 30]], 1]);
    const before = await alarmsOf("first");
    await assert.rejects(capture("first", "touch other", stop), /stopped/);
    await captureGuard.judge({ tree: "" });
    assert.deepEqual([await alarmsOf("first"), await alarmsOf("")], [before, []]);
    await alarms.close(before[0]!.id);
    await capture("first");
    assert.deepEqual(
      [await alarmsOf("first"), fs.readdirSync(`${root}/.safefile/captures/losses`)],
      [[], [`alarm.${before[0]!.id}`]],
    );
  });

  await t.test("cost a tree without a history no walk, unless it lies below an open alarm", async (t) => {
    const walks = t.mock.method(core.captures, "estimate").mock;
    await capture("young", FILL);
    assert.equal(walks.callCount(), 0);
    await capture("young", "rm {1..30}");
    await capture("young/below", FILL);
    assert.deepEqual([walks.callCount(), await countsOf("young")], [2, [[30, 0]]]);
  });

  await t.test("follow a capture that broke off between its count and its alarm", async (t) => {
    await capture("broken", FILL);
    t.mock.method(alarms, "open", stop.onEstimate, { times: 1 });
    await assert.rejects(capture("broken", "rm {1..30}"), /stopped/);
    await capture("broken");
    assert.deepEqual(await countsOf("broken"), [[30, 0]]);
  });

  await t.test("open once for two captures at a time", async () => {
    await capture("two", FILL);
    await Promise.all([capture("two", "rm {1..30}"), capture("two")]);
    await capture("two", "rm {31..35}");
    assert.deepEqual([await countsOf("two"), await goodText("two", "1")], [[[30, 0]], "good work 1"]);
  });

  await t.test("hide no later accident on a tree that is never calm", async () => {
    await capture("busy", FILL);
    await capture("busy", "rm {71..100}");
    for (const day of [1, 2]) await capture("busy", write("1..8", `${day} good work`));
    await capture("busy", write("1..70", "oops"));
    assert.deepEqual((await countsOf("busy")).flat(), [30, 0, 0, 70]);
    assert.equal(await goodText("busy", "1"), "2 good work 1");
  });

  await t.test("tell damage that goes on anew, with the same good state", async () => {
    await capture("on", FILL);
    await capture("on", "rm {1..3}");
    await capture("on", "rm {4..30}");
    const [first] = await alarmsOf("on");
    await capture("on", "rm {31..60}");
    await assert.rejects(alarms.close(first!.id), /whose damage went on/);
    assert.deepEqual([await countsOf("on"), await goodText("on", "1")], [[[60, 0]], "good work 1"]);
    const { laterSnapshot, message } = (await alarmsOf("on"))[0]!;
    assert.equal(/before-\S+/.exec(message)?.[0], first!.snapshot, "the message names the good state first");
    assert.deepEqual(
      (await snapshotsOf("on")).map(({ name }) => name),
      [first!.snapshot, laterSnapshot],
    );
  });

  const scramble = (glob: string) => `for f in ${glob}; do head -c 300 /dev/urandom > $f; done`;
  await t.test("have a good state from before the first hit of each file", async () => {
    for (const [tree, first, last] of [
      ["again", "{1..15}", scramble("*")],
      ["ended", "1", "rm *"],
      ["reported", "{1..30}", scramble("{1..30}")],
    ] as const) {
      for (const script of [FILL, scramble(first), "", last]) await capture(tree, script);
      assert.deepEqual([(await alarmsOf(tree)).length, await goodText(tree, "1")], [1, "good work 1"], tree);
    }
  });

  await t.test("name the smallest tree with the damage, which grows when that spreads", async () => {
    const treesOf = async () => (await alarmsOf("wide")).map(({ restorePath }) => restorePath);
    await capture("wide", `for d in x/a x/b y; do mkdir -p $d; (cd $d; ${write("1..25", "good work")}); done`);
    await capture("wide", `${scramble("x/a/*")}; echo more good work >> y/1`);
    assert.deepEqual(await treesOf(), ["wide/x/a"]);
    await capture("wide", scramble("x/b/1"));
    assert.deepEqual([await treesOf(), await goodText("wide", "x/a/1")], [["wide/x"], "good work 1"]);
  });

  await t.test("ignore git gc, but not the deletion of what it has not packed", async () => {
    const commit = "git add .; git -c user.name=test -c user.email=test@example.org commit -qm work";
    await capture("git", `${write("1..30", "one")}; git init -q; ${commit}; for n in {1..30}; do git branch b$n; done`);
    await capture("git", "git -c gc.reflogExpire=now gc -q");
    await capture("git", `${write("31..70", "two")}; ${commit}`);
    assert.deepEqual(await alarmsOf("git"), []);
    await capture("git", "rm -r .git/objects/??");
    assert.deepEqual(
      (await alarmsOf("git")).map(({ deleted }) => deleted),
      [42],
    );
  });

  await t.test("have a good state with the files that came just before the accident", async () => {
    await capture("new", FILL);
    await capture("new", `rm {1..3}; ${write("101..200", "import")}`);
    await capture("new", "rm *");
    assert.equal(await goodText("new", "150"), "import 150");
  });

  await t.test("open for an emptied tree from ten files on, and after a capture with more excludes", async () => {
    for (const count of [9, 10]) {
      await capture(`small${count}`, write(`1..${count}`, "dump"));
      await capture(`small${count}`, "", { exclude: ["?"] });
      await capture(`small${count}`, "rm *");
    }
    assert.deepEqual([await countsOf("small9"), await countsOf("small10")], [[], [[10, 0]]]);
  });

  await t.test("take files that a build has deleted and made anew for edited", async () => {
    await capture("make", `${write("1..200", "source")}; mkdir out; cd out; ${write("1..20", "object")}`);
    for (const script of ["rm {1..10}", write("1..10", "new object"), "rm {11..20}"])
      await capture("make", `cd out; ${script}`);
    assert.deepEqual(await countsOf("make"), []);
  });

  await t.test("ignore what the service changes during the walk", async (t) => {
    await capture("own", write("1..20", "good"));
    shell("own", "rm *");
    const estimate = core.captures.estimate.bind(core.captures);
    t.mock.method(core.captures, "estimate", async (...args: Parameters<typeof estimate>) => {
      const walked = await estimate(...args);
      for (let at = 1; at <= 20; at++) await core.write(`own/${at}`, "restored");
      return walked;
    });
    await capture("own");
    assert.deepEqual(await countsOf("own"), []);
  });

  await t.test("miss no damage between the two walks of a large capture", async (t) => {
    await capture("twice", FILL);
    const estimate = core.captures.estimate.bind(core.captures);
    t.mock.method(core.captures, "estimate", async (...args: Parameters<typeof estimate>) => ({
      ...(await estimate(...args)),
      found: undefined,
    }));
    await capture("twice", "", { onEstimate: async () => shell("twice", "rm {1..30}") });
    await capture("twice");
    assert.deepEqual(await countsOf("twice"), [[30, 0]]);
  });

  await t.test("read no record for deletions, and outlast damage of their own files", async (t) => {
    await capture("cheap", FILL);
    await capture("cheap", "rm {1..5}");
    shell(".safefile/captures/losses", "truncate -s -3 *");
    shell("cheap", "rm *");
    const reads = t.mock.method(core.heads, "headAt");
    await captureGuard.judge({ tree: "cheap" as FilePath });
    assert.deepEqual([await countsOf("cheap"), reads.mock.callCount()], [[[95, 0]], 0]);
  });

  await t.test("forget losses without evidence after two captures, and others after a quiet week", async () => {
    await capture("slow", FILL);
    for (const script of ["rm {1..8}", "rm {9..16}", "rm {17..24}", "truncate -s 0 {25..30}", "", ""]) {
      clock.aheadMs += DAY_MS;
      await capture("slow", script);
      assert.equal((await snapshotsOf("slow")).length, 1);
    }
    clock.aheadMs += 6 * DAY_MS;
    await capture("slow");
    assert.deepEqual([await countsOf("slow"), await snapshotsOf("slow")], [[], []]);
  });
});

test("the first ten and the last ten open alarms of a tree stay", async (t) => {
  const { capture, alarmsOf } = await alarmFixture(t, 1);
  const ids: string[] = [];
  for (let round = 0; round < 21; round++) {
    await capture("tree", `echo work > ${round}`);
    await capture("tree", `rm ${round}`);
    ids.push((await alarmsOf("tree")).at(-1)!.id);
  }
  assert.deepEqual(
    (await alarmsOf("tree")).map(({ id }) => id),
    ids.toSpliced(10, 1),
  );
});

for (const [how, options] of SCANNERS)
  test(`large files and links that keep their bytes are no loss, ${how}`, async (t) => {
    const { capture, alarmsOf } = await alarmFixture(t, 1, options);
    await capture("tree", "seq 300000 > a; seq 2 300000 > b; ln -s a link");
    await capture("tree", "echo more >> a; mv b c; touch c; ln -sf a link");
    assert.deepEqual(await alarmsOf("tree"), []);
    await capture("tree", "head -c 4096 /dev/urandom 1<> a; echo key >> a; ln -sf c link");
    assert.match((await alarmsOf("tree"))[0]!.message, /rewritten 2 of the 3 .* tree\/a lost its file type/);
  });

test("a table of fingerprints keeps its keys while it grows", () => {
  const pairs = new Map(Array.from({ length: 20_000 }, (_, at) => [fingerprintOf(`file ${at}`), at]));
  const table = new Fingerprints();
  for (const [key, value] of [...pairs, ...pairs]) table.set(key, value);
  assert.deepEqual([table.size, [...table].length, table.has(fingerprintOf("other"))], [20_000, 20_000, false]);
  assert([...pairs].every(([key, value]) => table.get(key) === value));
});
