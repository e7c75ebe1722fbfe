/** One team makes one mistake after another. The other team notices none, and the report names the first. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { AdminService } from "@safefile/client";
import { whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { Cleanup } from "../../support/cleanup.js";
import { eventually, until } from "../../support/eventually.js";
import { CarefulTeam } from "./careful-team.js";
import { startTeamsCluster } from "./cluster.js";
import { MISTAKES, type MistakeName, makeMistake } from "./mistakes.js";

/** Twenty failed uploads are more than the volume holds. */
const ROUNDS: Partial<Record<MistakeName, number>> = {
  "uploads fail halfway": 20,
  "calls repeat with an expired token": 1_000,
};

test("one team's mistakes stay with that team", { skip: whyNoDisk("ext4") }, async (t) => {
  const cleanup = Cleanup.of(t);
  const cluster = await startTeamsCluster(cleanup, SmallDisk.make(cleanup, "ext4", { sizeMiB: 128 }).live);
  const bank = await CarefulTeam.start(cleanup, cluster);
  for (const name of Object.keys(MISTAKES) as MistakeName[])
    await t.test(name, async () => {
      await using mistake = await makeMistake(cluster, name);
      while (mistake.rounds < (ROUNDS[name] ?? 2 * MISTAKES[name].programs)) await bank.write(10);
      assert.deepEqual(bank.failures.splice(0), []);
      await until(() => bank.isCurrent);
      assert.equal(bank.terms, 1);
    });
  await eventually(async () => {
    const { busiestCallers, refusedCallers } = await cluster.admin.call(AdminService.method.getReport, {});
    assert.equal(busiestCallers[0]?.caller, "jwt:corp/lab");
    assert.doesNotMatch(refusedCallers.map(({ caller }) => caller).join(), /bank/);
  });
});
