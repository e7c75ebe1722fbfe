/** Damage that begins while a capture runs never gets into the good state. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { alarmFixture } from "./fixture.js";

const FILL = "for n in {1..30}; do seq $n 900 > $n; done";
const scramble = (file: string, bytes = 3_000): string => `head -c ${bytes} /dev/urandom > ${file}`;
const encrypt = (files: string): string => `for n in ${files}; do ${scramble("$n")}; mv $n $n.locked; done`;

/** What happens to the first file before the walk, and after it. A `touch` makes the capture read the file. */
const BEGINNINGS = [
  ["touch 1", encrypt("1")],
  ["touch 1", scramble("1")],
  ["touch 1", scramble("1", 17_000_000)],
  [scramble("1"), "mv 1 1.locked"],
] as const;

test("I4: damage during a capture", async (t) => {
  const { core, shell, capture, alarmsOf, contentIn } = await alarmFixture(t, 20);
  const estimate = core.captures.estimate.bind(core.captures);
  const moments = {
    "after the walk": (tree: string, before: string, script: string) => {
      const walk: typeof estimate = (...args) => estimate(...args).finally(() => shell(tree, script));
      t.mock.method(core.captures, "estimate", walk, { times: 1 });
      return capture(tree, before);
    },
    "after the assessment": (tree: string, before: string, script: string) =>
      capture(tree, before, { onEstimate: async () => shell(tree, script) }),
  };
  let count = 0;
  const check = (moment: keyof typeof moments, before: string, script: string, rest: string) =>
    t.test(`${before}; ${moment}: ${script}`, async () => {
      const tree = `tree-${count++}`;
      await capture(tree, FILL);
      await moments[moment](tree, before, script);
      if (rest) await capture(tree, rest);
      const [alarm, ...more] = await alarmsOf(tree);
      assert.deepEqual([alarm && alarm.deleted + alarm.rewritten, more], [30, []]);
      assert.match(`${await contentIn(alarm!.snapshot, `${tree}/1`)}`.slice(0, 20), /^1\n2\n3\n/);
      assert.equal(await contentIn(alarm!.snapshot, `${tree}/1.locked`), undefined);
    });

  for (const [before, script] of BEGINNINGS) await check("after the assessment", before, script, encrypt("{2..30}"));
  await check("after the walk", scramble("1"), "mv 1 1.locked", encrypt("{2..30}"));
  await check("after the walk", "rm 1", scramble("1.locked"), encrypt("{2..30}"));
  await check("after the assessment", "touch *", encrypt("{1..30}"), "");
});
