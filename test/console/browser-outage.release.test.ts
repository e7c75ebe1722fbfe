import assert from "node:assert/strict";
import test from "node:test";
import { AdminService, LockService } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { Tab, whyNoBrowser } from "./browser.js";
import { Site, tokenOf } from "./site.js";

test("the console names lock owners and outages", { skip: whyNoBrowser }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [site, redis] = await Promise.all([Site.make(cleanup), startRedis({ cleanup })]);
  const { url, ops } = await site.start(redis);
  const { replica: victim } = await site.start(redis, { reportMs: 200 });
  await ops.write("docs/a", "text");
  const tab = await Tab.open(cleanup, url);
  const step = tab.stepsOf(t);

  await step("an operation waits for a client without a name", async () => {
    await tab.visit("locks");
    await tab.signIn(tokenOf("ops"));
    const { acquireLock, releaseLock } = LockService.method;
    const { lock } = await ops.call(acquireLock, { targets: [{ path: "held" }], ttl: { seconds: 300n } });
    const writing = ops.write("held", "text", { lockWaitMs: 60_000 });
    await tab.row(new RegExp(`Operation.*Unnamed caller.*token:ops · lock ${lock!.lockId}`)).waitFor();
    await ops.call(releaseLock, { lockId: lock!.lockId });
    await writing;
  });

  await step("an administrator sees a dead replica, a dead Redis server, and the figures of the report", async () => {
    await victim.kill();
    await tab.follow("Cluster");
    await tab.sees("Dead", tab.row(victim.address));
    await tab.sees("1 dead replica, 0 operations");
    await redis.kill();
    await assert.rejects(ops.call(LockService.method.listLocks, {}));
    const { failed } = (await ops.call(AdminService.method.getReport, {})).activity!.calls!;
    assert(failed > 0n);
    await tab.sees(`${failed} failed`, tab.page.locator(".figure", { hasText: /^Calls/ }));
    await tab.inspect("outage-cluster");
    await tab.follow("Overview");
    await tab.sees("This replica takes no changes now");
    await tab.sees(new RegExp(`Replica ${victim.address} on .* is dead`));
    await tab.sees(`Redis 127.0.0.1:${redis.port} does not answer any replica`);
    await tab.inspect("outage-overview");
  });

  await step("a reader sees no row about the cluster", async () => {
    await tab.press("Sign out");
    await tab.signIn(tokenOf("reader"));
    await tab.sees("Only what you may read.");
    assert.equal(await tab.page.getByRole("term").filter({ hasText: "Cluster" }).count(), 0);
  });
});
