import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import test from "node:test";
import { alarmLinesOf } from "../../../services/mirror/rebuild/alarms.js";
import { all } from "../../support/all.js";
import { Cleanup } from "../../support/cleanup.js";
import { mirrored, Origin } from "./origin.js";

test("a rebuild names an open alarm, and its own work raises none", async (t) => {
  const origin = await Origin.make(Cleanup.of(t));
  const shell = (cwd: string, script: string) => execFileSync("bash", ["-ec", script], { cwd });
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
