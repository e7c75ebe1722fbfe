/** Jobs in headless Chromium, over TLS with a checked key, as a person who signs in with a JSON Web Token. */

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { LockService } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { CHROMIUM, Tab, whyNoBrowser } from "./browser.js";
import { Site } from "./site.js";

const SETTINGS = { lockWaitMs: 120_000, reportMs: 200, heartbeatMs: 200, incarnationDeadMs: 4_000 };

test("in the console of a cluster, a person", { skip: whyNoBrowser, timeout: 300_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [site, redis] = await Promise.all([Site.make(cleanup), startRedis({ cleanup })]);
  const { url, ops } = await site.start(redis, SETTINGS);
  const other = await site.start(redis, SETTINGS);
  const tab = await Tab.open(cleanup, url, CHROMIUM, site.certificate.cert);
  const { page } = tab;
  const step = tab.stepsOf(t);
  const onVolume = (file: string) => readFile(path.join(site.volume, file), "utf8");
  const hold = async (file: string) => {
    const { acquireLock, releaseLock } = LockService.method;
    const { lock } = await ops.call(acquireLock, { targets: [{ path: file }], ttl: { seconds: 300n } });
    return () => ops.call(releaseLock, { lockId: lock?.lockId });
  };
  const names = ["docs/a", "docs/b", "docs/c"];
  for (const name of names) await ops.write(name, "good");
  await ops.snapshots.create("docs", "good");
  const ruin = () => Promise.all(names.map((name) => ops.write(name, "bad")));
  const asOf = { snapshot: "good" };

  await step("reaches it only with the key that the browser trusts", async () => {
    const stranger = site.authority.issue({ subject: "/CN=stranger", names: ["IP:127.0.0.1"] });
    const served = await site.start(redis, { tlsCertFile: stranger.cert, tlsKeyFile: stranger.key });
    const second = await page.context().browser()!.newPage();
    await assert.rejects(second.goto(served.url), /ERR_CERT_AUTHORITY_INVALID/);
    await Promise.all([second.close(), served.replica.stop()]);
    const answer = await page.goto(`${url}#/locks`);
    assert.equal((await answer?.securityDetails())?.protocol, "TLS 1.3");
  });

  await step("signs in with a JSON Web Token, and is offered what its groups allow", async () => {
    const release = await hold("docs/a");
    await tab.signIn(await site.jwtOf({ sub: "amy", groups: ["staff"], exp: 1 }));
    await tab.sees(/expired/, page.getByRole("alert"));
    await tab.signIn(await site.jwtOf({ sub: "bob", groups: [] }));
    await tab.sees("jwt:corp/bob");
    await tab.row("docs/a").waitFor();
    assert.equal(await page.getByRole("button", { name: "Break…" }).count(), 0);
    await tab.press("Sign out");
    await tab.signIn(await site.jwtOf({ sub: "amy", groups: ["staff"] }));
    await tab.follow("Locks");
    await tab.press("Break…");
    await page.getByLabel("Reason").fill("It hangs");
    await tab.press("Break the lock");
    await tab.sees("No path that you may see is locked");
    await release();
    await tab.follow("Incidents");
    await tab.sees("was broken by jwt:corp/amy: It hangs");
  });

  await step("cancels a restore near its end, is told what is left, and finishes it", async () => {
    await ruin();
    const release = await hold("docs/c");
    const { restoreId } = await ops.startRestore("docs", { tree: true, asOf, allowWriters: true });
    await tab.visit(`restores?id=${restoreId}`);
    await page.getByRole("button", { name: "Replaced: 2" }).waitFor();
    await tab.press("Cancel");
    await tab.sees(/1 of \d paths was not restored/);
    await tab.sees("1", page.locator(".figure", { hasText: "Not reached" }));
    await release();
    await tab.press("Finish…");
    await tab.sees("Replace", tab.row("docs/c"));
    await tab.press("Apply 1 change");
    await tab.sees("Succeeded");
    assert.equal(await onVolume("docs/c"), "good");
    await page.goBack();
    await tab.sees("This preview was applied");
    assert.equal(await page.getByRole("button", { name: "Apply" }).count(), 0);
  });

  await step("follows a job that waits for a lock, while its replica dies and another takes it over", async () => {
    await ruin();
    const release = await hold("docs/b");
    const { restoreId } = await other.ops.startRestore("docs", { tree: true, asOf });
    await tab.visit(`restores?id=${restoreId}`);
    await tab.sees("Waits for a lock");
    await tab.sees("docs/b");
    await other.replica.kill();
    await page.route("**/CancelRestore", (route) => route.abort("connectionreset"));
    await tab.press("Cancel");
    await tab.sees("Press the button again");
    await release();
    await tab.sees("Succeeded");
    await tab.sees("taken over by another replica");
    await page.getByRole("button", { name: "Replaced: 3" }).waitFor();
    assert.equal(await page.getByText("Press the button again").count(), 0);
    assert.deepEqual(await Promise.all(names.map(onVolume)), ["good", "good", "good"]);
    await tab.follow("Incidents");
    await tab.sees(/^Open$/, page.getByRole("article").filter({ hasText: "Replica dead" }));
  });
});
