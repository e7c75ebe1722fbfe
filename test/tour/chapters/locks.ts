import assert from "node:assert/strict";
import { MAIN, NODE } from "../../support/cli.js";
import type { Chapter } from "../step-context.js";
import { file } from "../tree.js";

export const locks: Chapter = {
  "a lock holds others off at every replica, until it is released": async (context) => {
    const { run, start, shows, client, until, watching } = context;
    const { lockId } = (await run("lock reports --tree --ttl 600 --owner nightly --json")).json;
    await watching("locks reports --follow --json", {}, async (follow) => {
      await run("lock reports/today --wait 0", { code: 4, host: 1 });
      const { locks } = await client();
      await locks.renew(lockId);
      await run(`put - reports/today --lock-id ${lockId}`, { stdin: "by the holder\n" });
      const waiter = start("lock reports/today --wait 600 --ttl 600 --json");
      await until("the second lock waits", async () => (await locks.waitGraph()).edges.length > 0);
      assert.match((await run("wait-graph")).stdout, /nightly/);
      await run(`unlock ${lockId}`);
      assert.equal(await locks.release((await waiter.exits(0)).json.lockId), true);
      await follow.prints(/"event":"released"/);
    });
    await run(["lock", "reports", "--tree", "--run", `echo by a script | '${NODE}' '${MAIN}' append reports/today`]);
    await shows("reports/today", file("by the holder\nby a script\n"));
  },

  "an administrator breaks a lock, and hears of it as an event": async ({ run, admin, shows, watching }) => {
    await run("lock ledger --ttl 600 --owner forgotten");
    const { lockId, owner } = (await admin("locks ledger --clients-only --json")).last;
    assert.equal(owner, "forgotten");
    await watching("events --follow --json", { as: "admin" }, async (events) => {
      await admin(`break-lock ${lockId} --reason holiday`);
      await events.prints(/holiday/);
    });
    await run(`put - ledger --lock-id ${lockId}`, { stdin: "by the old holder\n", code: 4 });
    await run("put - ledger", { stdin: "free\n" });
    await shows("ledger", file("free\n"));
  },
};
