/** A restore of an alarm's `restorePath` with `deleteExtra` undoes all that the alarm counts, and never half of a move. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { allSnapshots } from "../../history/catalog/fixture.js";
import { restorerOf } from "../../restore/space/restorer.js";
import { toRemove } from "../../support/core.js";
import { alarmFixture } from "./fixture.js";

const FILL = `mkdir -p x/hit x/inbox/old y; for n in {1..5}; do seq $n 400 > x/hit/$n; done; seq 50 > y/other
  echo a signed contract > x/inbox/old/deal; ln -s deal x/inbox/old/link; echo the plan > x/hit/plan`;
const ACCIDENT = "rm x/hit/[1-5]";
const DEAL = "x/inbox/old/deal";

/** The tree of the command, and the scripts before the accident. A capture follows each but the last. */
const BEFORE: Record<string, [tree: string, ...scripts: string[]]> = {
  "a folder moved in": ["/x", "mv x/inbox/old x/hit"],
  "a link moved in": ["/x", "mv x/inbox/old/link x/hit/renamed"],
  "a file copied in and deleted": ["/x", `cp ${DEAL} x/hit; rm ${DEAL}`],
  "a file moved out": ["/x", "mv x/hit/plan x/inbox"],
  "a move into the widened tree": ["", `mv ${DEAL} x/hit; mv y/other x`],
  "a move that is stored already": ["/x", "rm x/hit/1", `mv ${DEAL} x/hit/renamed`, ":"],
  "a moved file that the accident hits": ["/x", `shred -n 0 -zx x/hit/1; mv ${DEAL} x/hit/2b`, "rm x/hit/2b", ":"],
  "an edit elsewhere": ["", "seq 2 50 > y/other"],
};

/** What people do between the alarm and its command, and the file that must outlast the command. */
const AFTER: Record<string, [script: string, file: string]> = {
  "a folder moved in": ["mv x/inbox/old x/hit", "old/link"],
  "a file moved over another": [`mv ${DEAL} x/hit/plan`, "plan"],
  "a file moved in and saved anew": [`mv ${DEAL} x/hit; sed -i s/a/the/ x/hit/deal`, "deal"],
  "a file renamed and edited": [`mv ${DEAL} x/hit/new; echo the signed contract > x/hit/new`, "new"],
};

test("I4: an exact restore of an alarm's tree", async (t) => {
  const { root, core, shell, capture, alarmsOf } = await alarmFixture(t, 5);
  const restore = restorerOf(core);
  const stateOf = (tree: string) =>
    `${execFileSync("bash", ["-c", "find . -type f -exec cksum {} + -o -print | sort"], { cwd: `${root}/${tree}` })}`;
  let count = 0;
  const check = (name: string, body: (tree: string) => Promise<void>) =>
    t.test(name, async () => {
      const tree = `tree${count++}`;
      await capture(tree, FILL);
      await body(tree);
    });
  async function goBack(tree: string, below: string, meanwhile?: () => unknown) {
    const [{ snapshot, restorePath = tree } = assert.fail("no alarm")] = await alarmsOf(tree);
    assert.equal(restorePath, tree + below);
    await meanwhile?.();
    const good = (await allSnapshots(core.history)).find(({ name }) => name === snapshot)!;
    const done = await restore(good, { path: restorePath as FilePath, keepTimes: true, makeRoom: false });
    assert.equal(done.progress.state, "SUCCEEDED");
    return done.progress;
  }

  for (const [name, [below, ...scripts]] of Object.entries(BEFORE))
    await check(`takes back ${name}`, async (tree) => {
      const good = stateOf(tree);
      for (const script of scripts.slice(0, -1)) await capture(tree, script);
      await capture(tree, `${scripts.at(-1)}; ${ACCIDENT}`);
      await goBack(tree, below);
      assert.equal(stateOf(tree), good);
    });

  await check("takes back a move through the service", async (tree) => {
    const good = stateOf(tree);
    await capture(tree, "rm x/hit/1");
    const path = `${tree}/${DEAL}` as FilePath;
    await core.changeAll([
      { ...toRemove(path), kind: "MOVE" },
      { ...toRemove(`${tree}/x/hit/renamed`), kind: "MOVE", source: { from: "path", path } },
    ]);
    await capture(tree, ACCIDENT);
    await goBack(tree, "/x");
    assert.equal(stateOf(tree), good);
  });

  await check("does not grow for new files, copies, appends and moves elsewhere", async (tree) => {
    const good = stateOf(`${tree}/x/hit`);
    await capture(tree, `${ACCIDENT}; echo new > y/1; cp -p y/other x/hit; echo 51 >> y/other; mv x/inbox/old y`);
    await goBack(tree, "/x/hit");
    assert.equal(stateOf(`${tree}/x/hit`), good);
  });

  for (const [name, [script, file]] of Object.entries(AFTER))
    for (const act of [shell, capture])
      await check(`leaves ${name} after the alarm${act === capture ? ", and captured" : ""}`, async (tree) => {
        await capture(tree, `${ACCIDENT}; echo pay > x/hit/note`);
        assert((await goBack(tree, "/x/hit", () => act(tree, script))).filesLeft > 0, "the job says so");
        shell(`${tree}/x/hit`, `grep contract ${file}; ls {1..5}; test ! -e note`);
      });
});
