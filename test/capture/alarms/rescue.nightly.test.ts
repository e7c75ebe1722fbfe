/** What a rescue does with each kind of change since the good state. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { alarmFixture } from "./fixture.js";

const TOOLS = `text() { yes "the report $1" | head -100; }; ruin() { { printf '\\234\\1'; head -c 2000 /dev/urandom; } > $1; }
  is() { text $2 | cmp - $1; }`;
const FILL = "mkdir hit calm; for n in {1..10}; do text $n > hit/$n; done; text plan > calm/plan";
const ACCIDENT = "for n in {1..10}; do ruin hit/$n; done";

/** The scripts after the alarm, with a capture between them. Then what must hold after the rescue, and what it names. */
const ROWS: Record<string, [scripts: string[], check: string, ...named: string[]]> = {
  "a later wave elsewhere": [["ruin calm/plan"], "is calm/plan plan"],
  "work, and then its damage": [["text new >> calm/plan", "ruin calm/plan"], "grep -q new calm/plan"],
  "a newer file that is ruined twice": [["text a > a", "ruin a", "ruin a"], "is a a"],
  "a newer file that is deleted": [["text a > a", "rm a"], "is a a"],
  "a ruined copy of a newer file": [["text a > a", "ruin a.locked; rm a"], "is a a; test ! -e a.locked"],
  "a newer file that no capture saw sound": [["ruin a"], "test -e a", "a"],
  "new files and edits": [["text a > hit/a; sed -i 1d calm/plan"], "is hit/a a; test $(wc -l < calm/plan) = 99"],
  "a ruined file that somebody has written anew": [["text again > hit/1"], "is hit/1 again"],
  "a move": [["mv calm/plan hit"], "is hit/plan plan; test ! -e calm/plan"],
  "a move, and then damage": [["mv calm/plan hit", "ruin hit/plan"], "is hit/plan plan; test ! -e calm/plan"],
  "a text that is replaced by another": [["echo pay > calm/plan"], "grep -q pay calm/plan", "calm/plan"],
};

test("I4: a rescue", async (t) => {
  const { shell, capture, alarmsOf, rescue } = await alarmFixture(t, 10);
  let count = 0;
  for (const [name, [scripts, check, ...named]] of Object.entries(ROWS))
    for (const act of [shell, capture])
      await t.test(`after ${name}${act === capture ? ", captured" : ""}`, async () => {
        const tree = `tree${count++}`;
        for (const script of [FILL, ACCIDENT, ...scripts.slice(0, -1)]) await capture(tree, `${TOOLS}; ${script}`);
        await act(tree, `${TOOLS}; ${scripts.at(-1)}`);
        const [{ snapshot } = assert.fail("no alarm")] = await alarmsOf(tree);
        const { progress, items } = await rescue(snapshot);
        assert.equal(progress.state, "SUCCEEDED");
        assert.deepEqual(
          items.flatMap(({ action, path }) => (action === "LEFT" ? path : [])),
          named.map((path) => `${tree}/${path}`),
        );
        shell(tree, `${TOOLS}; for n in {2..10}; do is hit/$n $n; done; ${check}`);
      });
});

test("a rescue that takes back what may be work is incomplete, and names the file", async (t) => {
  const { shell, capture, alarmsOf, rescue } = await alarmFixture(t, 10);
  const rows: Record<string, [act: (tree: string) => unknown, during: string, ...named: string[]]> = {
    clear: [(tree) => shell(tree, `${TOOLS}; ruin hit/1`), "true"],
    blob: [() => {}, "ruin hit/blob", "hit/blob"],
    log: [(tree) => shell(tree, "echo a new line >> hit/1"), "true", "hit/1"],
    between: [
      async (tree) => {
        await capture(tree, "echo pay > calm/plan");
        shell(tree, `${TOOLS}; ruin calm/plan`);
      },
      "true",
      "calm/plan",
    ],
  };
  for (const [tree, [act, during, ...named]] of Object.entries(rows)) {
    await capture(tree, `${TOOLS}; ${FILL}; ruin hit/blob`);
    await capture(tree, `${TOOLS}; ${ACCIDENT}; ${during}`);
    await act(tree);
    const [{ snapshot } = assert.fail("no alarm")] = await alarmsOf(tree);
    const { progress, items } = await rescue(snapshot);
    const noted = items.flatMap(({ action, path, note }) => (action === "RESTORED" && note ? path : []));
    assert.deepEqual([noted, progress.filesInDoubt ?? 0], [named.map((name) => `${tree}/${name}`), named.length], tree);
    shell(tree, `${TOOLS}; is hit/1 1; is calm/plan plan`);
  }
});

test("a rescue names a later rewrite of the kind that the alarm counts", async (t) => {
  const { shell, capture, alarmsOf, rescue } = await alarmFixture(t, 10);
  await capture("tree", `${TOOLS}; ${FILL}`);
  await capture("tree", "for n in {1..10}; do echo locked > hit/$n; done");
  shell("tree", "sleep 0.02; echo another idea > calm/plan");
  const [{ snapshot } = assert.fail("no alarm")] = await alarmsOf("tree");
  const { items } = await rescue(snapshot);
  assert.deepEqual(
    items.flatMap(({ mayLoseWork, path }) => (mayLoseWork ? path : [])),
    ["tree/calm/plan"],
  );
});

test("a rescue names each file that differs and stays, and doubts a text with random bytes in its middle", async (t) => {
  const { shell, capture, alarmsOf, rescue } = await alarmFixture(t, 10);
  await capture("tree", `${TOOLS}; ${FILL}; seq 400000 > table.csv; text old > old; text same > same`);
  await capture("tree", `${TOOLS}; ${ACCIDENT}`);
  const overwrite = "dd if=/dev/urandom of=table.csv bs=1000 seek=1300 count=50 conv=notrunc";
  shell("tree", `${TOOLS}; ${overwrite}; sed -i 1d calm/plan; mv old moved; text same > same`);
  const [{ snapshot } = assert.fail("no alarm")] = await alarmsOf("tree");
  const { items } = await rescue(snapshot);
  assert.deepEqual(items.flatMap(({ action, path, note }) => (note ? `${action} ${path}` : [])).sort(), [
    "KEPT tree/calm/plan",
    "KEPT tree/moved",
    "KEPT tree/old",
    "LEFT tree/table.csv",
  ]);
});

test("a small tree opens an alarm if it is wholly ruined, and none for edits or a part", async (t) => {
  const { capture, alarmsOf } = await alarmFixture(t, 100);
  const rows = [
    ["for n in {1..12}; do ruin $n.locked; rm $n; done", 1],
    ["for n in {1..12}; do ruin $n; done", 1],
    ["for n in {1..10}; do ruin $n; done", 0],
    ["sed -i 1d *", 0],
  ] as const;
  for (const [at, [script, alarms]] of rows.entries()) {
    await capture(`small${at}`, `${TOOLS}; for n in {1..12}; do text $n > $n; done`);
    await capture(`small${at}`, `${TOOLS}; ${script}`);
    assert.equal((await alarmsOf(`small${at}`)).length, alarms, script);
  }
});
