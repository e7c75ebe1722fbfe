import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import test from "node:test";
import { alarmLinesOf } from "../../../services/mirror/rebuild/alarms.js";
import { all } from "../../support/all.js";
import { Cleanup } from "../../support/cleanup.js";
import { eventually } from "../../support/eventually.js";
import { mirrored, Origin } from "./origin.js";

const shell = (cwd: string, script: string) => execFileSync("bash", ["-ec", script], { cwd });

test("a rebuild names an open alarm, and its own work raises none", async (t) => {
  const origin = await Origin.make(Cleanup.of(t));
  {
    await using served = await origin.serve();
    shell(origin.root, "mkdir tree; for n in {1..100}; do echo good $n > tree/$n; done");
    await served.client.snapshots.create("tree", "monday");
    shell(origin.root, "for n in {1..200}; do echo encrypted > tree/$n; done");
    await served.client.captures.run("tree");
    await mirrored(served.client);
  }
  const rebuilt = await origin.rebuild({ snapshot: "monday" });
  assert.match(alarmLinesOf(rebuilt).join(), /"tree" has an open alarm.* before-.*from before the damage/);
  assert.match(alarmLinesOf({ ...rebuilt, snapshot: undefined }).join(), /`safefile restore tree --tree --snapshot/);

  await using served = await origin.serve(rebuilt.root);
  const { client } = served;
  await client.captures.run("tree");
  assert.equal((await client.snapshots.list("tree")).length, 2);
  shell(rebuilt.root, "rm tree/*");
  await client.captures.run("tree");
  assert.equal((await all(client.incidents())).filter(({ alarm }) => alarm).length, 2);
});

test("an alarm still names the tree of its losses after a rebuild", async (t) => {
  const origin = await Origin.make(Cleanup.of(t));
  {
    await using served = await origin.serve();
    shell(origin.root, "mkdir -p top/hit; echo work > top/kept; for n in {1..100}; do echo good $n > top/hit/$n; done");
    await served.client.captures.run("top");
    shell(origin.root, "rm top/hit/*");
    await served.client.captures.run("top");
    await mirrored(served.client);
  }
  await using served = await origin.serve((await origin.rebuild({})).root);
  const { restorePath } = await eventually(
    async () => (await all(served.client.incidents())).find(({ alarm }) => alarm)?.alarm ?? assert.fail("no alarm yet"),
  );
  assert.equal(restorePath, "top/hit");
});
