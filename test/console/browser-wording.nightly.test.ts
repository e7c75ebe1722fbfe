/** In Chromium, the audit trail and the ways back say what is so, and lead where they say. */

import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { AdminService, LockService, SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { Tab, whyNoBrowser } from "./browser.js";
import { Site, tokenOf } from "./site.js";

test("beside the jobs, a person", { skip: whyNoBrowser, timeout: 300_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [site, redis] = await Promise.all([Site.make(cleanup), startRedis({ cleanup })]);
  const { url, replica, ops, ci } = await site.start(redis, { auditReads: true });
  const tab = await Tab.open(cleanup, url);
  const { page } = tab;
  const step = tab.stepsOf(t);
  const main = page.getByRole("main");
  const onVolume = (file: string) => readFile(path.join(site.volume, file), "utf8");
  await tab.visit("restores");
  await tab.signIn(tokenOf("ops"));

  await step("brings back one deleted file, and no other changes", async () => {
    for (const name of ["one/gone", "one/kept"]) await ops.write(name, "old");
    await ops.remove("one/gone");
    await ops.write("one/kept", "work");
    await tab.visit("files?path=one&view=operations&tab=deleted");
    await tab.row("one/gone").waitFor();
    await tab.portray("deleted", main);
    await tab.press("Bring back one/gone");
    await tab.press("Restore");
    await tab.sees("No file is gone");
    assert.deepEqual([await onVolume("one/gone"), await onVolume("one/kept")], ["old", "work"]);
  });

  await step("is told where a directory went, and goes up from a snapshot of one directory", async () => {
    await ops.write("before/in/a", "a");
    await ops.move("before", "after");
    for (const rest of ["", "/in"]) {
      await tab.visit(`files?path=before${rest}`);
      await tab.sees(`This directory was moved to after${rest}.`);
    }
    await ops.snapshots.create("one", "only-one");
    await tab.visit("files?path=one&view=past&snapshot=only-one");
    await tab.follow("Volume");
    await tab.sees("The snapshot has only one");
    await tab.row("after").waitFor();
  });

  await step("searches the audit trail by path, caller, call and time", async () => {
    await ci.transaction((tx) => {
      for (let number = 10; number < 48; number += 1) tx.write(`many/${number}`, "text");
    });
    await ci.read("many/30");
    await ops.runRestore("one", { tree: true, asOf: { snapshot: "only-one" }, dryRun: true });
    const stranger = cleanup.closing(new SafefileClient({ address: replica.address, ca: site.authority.ca }));
    await assert.rejects(stranger.call(AdminService.method.getReport, {}));
    await tab.visit("audit");
    await tab.sees(/^Dry run$/, tab.row("StartRestore"));
    assert.equal(await tab.row(/StatFile|ListAuditEvents/).count(), 0);
    await tab.inspect("audit-filters", "light", "phone");
    await tab.visit("audit?id=anonymous");
    await tab.row(/GetReport.*anonymous/).waitFor();
    await tab.visit("audit?path=many/30");
    await tab.sees("many/30", tab.row("ExecuteTransaction"));
    await tab.press("and 37 more");
    await tab.sees("many/47");
    await page.getByLabel("Show").selectOption("Reads of contents");
    await page.getByLabel("Path", { exact: true }).fill("");
    await tab.press("Search");
    await tab.row("RollbackFile").waitFor({ state: "detached" });
    await tab.row(/ReadFile.*many.30.*token:ci/).waitFor();
    await page.getByLabel("Until").fill("2001-01-01T00:00");
    await tab.press("Search");
    await tab.sees("No event matches");
  });

  await step("sees which lock it breaks, and must give a reason", async () => {
    await ci.call(LockService.method.acquireLock, { targets: [{ path: "one/kept" }], ttl: { seconds: 300n } });
    await tab.follow("Locks");
    await tab.press("Break…");
    await tab.sees("one/kept", page.getByRole("dialog"));
    await page.getByLabel("Reason").fill("  ");
    assert.ok(await page.getByRole("button", { name: "Break the lock" }).isDisabled());
    await tab.press("Cancel");
  });

  await step("leaves no path to the next person, and finds its own again", async () => {
    const showsNoPath = async () => {
      await page.waitForURL(/#\/overview$/);
      assert.doesNotMatch(`${await page.title()} ${await page.locator("body").ariaSnapshot()}`, /kept/);
    };
    await tab.visit("files?path=one/kept");
    await tab.sees("Revision 2");
    // The replica refuses this token as it does an expired one.
    await page.evaluate('sessionStorage.setItem("safefile.token", "expired")');
    await page.reload();
    await showsNoPath();
    await tab.signIn(tokenOf("ops"));
    await tab.sees("Revision 2");
    await tab.follow("Restores");
    await tab.press("Sign out");
    await tab.signIn(tokenOf("reader"));
    await tab.sees("token:reader");
    await page.goBack();
    await showsNoPath();
  });
});
