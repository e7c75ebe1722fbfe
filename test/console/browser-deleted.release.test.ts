/** The ways back in headless Chromium: to a deleted directory, and through the form of a restore. */

import assert from "node:assert/strict";
import { mkdir, readdir, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { Tab, whyNoBrowser } from "./browser.js";
import { Site, tokenOf } from "./site.js";

test("on the way back, a person", { skip: whyNoBrowser, timeout: 300_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [site, redis] = await Promise.all([Site.make(cleanup), startRedis({ cleanup })]);
  const { url, ops } = await site.start(redis);
  const tab = await Tab.open(cleanup, url);
  const { page } = tab;
  const step = tab.stepsOf(t);
  const at = (file: string) => path.join(site.volume, file);
  const NAMES = ["a", "b", "c", "d"];
  for (const directory of ["co/seen", "co/unseen", "co/split", "co/stays"]) {
    await mkdir(at(directory), { recursive: true });
    for (const name of NAMES) await writeFile(at(`${directory}/${name}`), `${directory} ${name}\n`);
  }
  const capture = () => ops.captures.run("co");
  const apply = async (state = "Succeeded") => {
    await page.getByRole("button", { name: /^Apply/ }).click();
    await tab.sees(state);
  };
  await capture();
  await tab.visit("files");
  await tab.signIn(tokenOf("ops"));

  await step("opens the past of a deleted directory, and sees it as it last was", async () => {
    await rm(at("co/seen"), { recursive: true });
    await capture();
    await tab.visit("files?path=co/seen&view=past");
    await tab.row(/^d/).waitFor();
    await tab.inspect("gone");
    await tab.follow("Restore this tree…");
    await tab.sees("This directory is gone");
    await tab.press("Preview");
    await apply();
    assert.deepEqual(await readdir(at("co/seen")), NAMES);
  });

  await step("brings back a directory whose deletion no capture has seen", async () => {
    await rm(at("co/unseen"), { recursive: true });
    await tab.visit("files?path=co&view=operations&tab=deleted");
    await tab
      .row(/unseen.a.*Not captured yet/)
      .getByRole("link", { name: "unseen as it last was…" })
      .click();
    await tab.press("Bring it back…");
    await apply();
    assert.deepEqual(await readdir(at("co/unseen")), NAMES);
  });

  await step("is led to both halves of a deletion that two captures saw", async () => {
    for (const name of ["a", "b"]) await rm(at(`co/split/${name}`));
    await capture();
    await rm(at("co/split"), { recursive: true });
    await capture();
    await tab.visit("files?path=co/split");
    await tab.sees("2 files deleted earlier");
    await tab.press("Bring it back…");
    await apply("Incomplete");
    assert.deepEqual(await readdir(at("co/split")), ["c", "d"]);
    await tab.press("Finish…");
    await apply();
    assert.deepEqual(await readdir(at("co/split")), NAMES);
    assert.equal(await page.getByText("still missing").count(), 0);
  });

  await step("restores to the snapshot that is chosen, and finds the form as it was after Back", async () => {
    await ops.snapshots.create("co", "monday");
    await writeFile(at("co/stays/a"), "later\n");
    await capture();
    await ops.write("copy/a", "in the way");
    await ops.write("copy/b/inner", "in the way");
    await tab.visit("files?path=co/stays&view=past");
    await page.getByRole("option", { name: "monday" }).waitFor({ state: "attached" });
    await page.getByLabel("Capture, snapshot or time").selectOption("monday");
    await tab.follow("Restore this tree…");
    await page.getByLabel("Restore to another directory").check();
    await page.getByLabel("Target").fill("co/stays/inside");
    await tab.press("Preview");
    await tab.sees("“Target” must not lie below");
    await page.getByLabel("Target").fill("copy");
    await tab.press("Preview");
    await tab.sees("Back to: snapshot monday");
    await tab.sees("Previewed, with conflicts");
    await tab.sees(/^Replace$/, tab.row("copy/a"));
    await tab.sees(/^Restore$/, tab.row("copy/c"));
    await tab.sees("with “Make the tree as it was”", tab.row("copy/b"));
    await tab.inspect("conflicts");
    await page.goBack();
    assert.equal(await page.getByLabel("Target").inputValue(), "copy");
    assert.equal(await page.getByLabel("Directory", { exact: true }).inputValue(), "co/stays");
    assert.equal(await page.getByLabel("Capture, snapshot or time").inputValue(), "monday");
    await tab.follow("Restores");
    await tab.row(/Restore of co.stays into copy.*3 planned/).waitFor();
  });

  await step("is proposed the last capture of the directory that it types", async () => {
    await tab.follow("Restore a tree…");
    await page.getByLabel("Directory", { exact: true }).fill("co/stays");
    await page.getByLabel("only deleted files").check();
    await page.locator("option:checked", { hasText: /co · 1 changed/ }).waitFor({ state: "attached" });
    await tab.visit(`files?path=co/stays&view=past&at=${Date.now()}`);
    await tab.sees(/capture.*Today, \d\d:/, page.getByRole("status"));
  });

  await step("finds a snapshot by its label", async () => {
    await ops.snapshots.create("co", "step-7", { labels: { run: "42" } });
    await tab.visit("files?path=co&view=past");
    await page.getByRole("option", { name: "monday" }).waitFor({ state: "attached" });
    await page.getByLabel("Only snapshots with the label").fill("run=42");
    await page.getByLabel("Only snapshots with the label").press("Enter");
    await page.getByRole("option", { name: "monday" }).waitFor({ state: "detached" });
    await page.getByRole("option", { name: "step-7 · run=42" }).waitFor({ state: "attached" });
  });

  await step("sees no change of mode in a deletion", async () => {
    await ops.remove("co/stays/d");
    await tab.visit("files?path=co/stays&view=operations");
    await page.getByRole("button", { name: /stays.d.*Deleted/, expanded: false }).click();
    await tab.sees("co/stays d", page.getByRole("deletion"));
    assert.equal(await page.getByText("The mode changes").count(), 0);
  });
});
