/** What a job has left belongs to the service: in Chromium, its page says the same however a person comes to it. */

import assert from "node:assert/strict";
import { mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { LockService } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { Tab, whyNoBrowser } from "./browser.js";
import { Site, tokenOf } from "./site.js";

test("on the page of a job, a person", { skip: whyNoBrowser, timeout: 300_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [site, redis] = await Promise.all([Site.make(cleanup), startRedis({ cleanup })]);
  const { url, ops, ci, deploy } = await site.start(redis, { lockWaitMs: 120_000 });
  const tab = await Tab.open(cleanup, url);
  const { page } = tab;
  const step = tab.stepsOf(t);
  const main = page.getByRole("main");
  const at = (file: string) => path.join(site.volume, file);
  const apply = () => page.getByRole("button", { name: /^Apply/ }).click();

  /** Compares the page of an ended job, with its buttons, after a reload and from the list. Returns its route. */
  async function staysTheSame(state: string, ...texts: (string | RegExp)[]): Promise<string> {
    await tab.sees(state, page.locator(".page-head"));
    for (const text of texts) await tab.sees(text);
    await page.getByText("Nothing so far.").or(page.locator("button:disabled")).first().waitFor({ state: "detached" });
    const first = await main.ariaSnapshot();
    const isSame = () => eventually(async () => assert.equal(await main.ariaSnapshot(), first));
    const { hash } = new URL(page.url());
    await page.reload();
    await isSame();
    await tab.follow("Restores");
    const row = page.getByRole("row").filter({ has: page.locator(`a[href="${hash}"]`) });
    await tab.sees(state, row);
    await row.getByRole("link").click();
    await isSame();
    return hash.slice("#/".length);
  }

  await tab.visit("restores");
  await tab.signIn(tokenOf("ops"));

  await step("is told that half of a deleted directory is still missing, and adds it later", async () => {
    await mkdir(at("co/split"), { recursive: true });
    for (const name of "abcdef") await writeFile(at(`co/split/${name}`), name);
    await ops.captures.run("co");
    for (const name of "abc") await rm(at(`co/split/${name}`));
    await ops.captures.run("co");
    await rm(at("co/split"), { recursive: true });
    await ops.captures.run("co");
    await tab.visit("files?path=co/split");
    await tab.follow("Since then");
    await tab.follow("Restore this tree…");
    await tab.press("Preview");
    await staysTheSame("Previewed", "3 files of the directory would still be missing", "co/split/f");
    await apply();
    const half = await staysTheSame(
      "Incomplete",
      "3 files of the directory are still missing",
      "Finish…",
      "co/split/f",
    );
    await tab.portray("job-incomplete", main);
    await tab.press("Finish…");
    await apply();
    await staysTheSame("Succeeded", "co/split/c");
    assert.deepEqual(await readdir(at("co/split")), [..."abcdef"]);
    await tab.visit(half);
    await staysTheSame("Continued by a later job", "has taken up the rest", "co/split/f");
  });

  await step("is told of a file that came after the preview, even if the answer to Apply is lost", async () => {
    await ops.write("exact/a", "good");
    await ops.snapshots.create("exact", "exact");
    await ops.write("exact/a", "bad");
    await tab.visit("restores?view=new&path=exact&snapshot=exact&way=exact");
    await tab.press("Preview");
    await tab.sees("Apply 1 change");
    await writeFile(at("exact/new"), "new");
    await page.evaluate(`{
      const send = fetch;
      window.fetch = async (url, options) => {
        const answer = await send(url, options);
        if (!url.endsWith("StartRestore")) return answer;
        window.fetch = send;
        throw new TypeError("lost");
      };
      undefined;
    }`);
    await apply();
    await staysTheSame("Applied", "This preview was applied");
    await tab.follow("See what that job did");
    await staysTheSame("Incomplete", "It was created after the plan was made", "Finish…", "Replaced: 1");
  });

  await step("finishes a cancelled job, and is not offered that again", async () => {
    const { acquireLock, releaseLock } = LockService.method;
    await ops.write("exact/a", "bad");
    const { lock } = await ci.call(acquireLock, { targets: [{ path: "exact/a" }], ttl: { seconds: 300n } });
    const { restoreId } = await ops.startRestore("exact", { tree: true, asOf: { snapshot: "exact" } });
    await tab.visit(`restores?id=${restoreId}`);
    await tab.press("Cancel");
    const cancelled = await staysTheSame("Cancelled", "Finish…");
    await ci.call(releaseLock, { lockId: lock?.lockId });
    await tab.press("Finish…");
    await apply();
    await tab.sees("Succeeded");
    await tab.visit(cancelled);
    await tab.sees("has taken up the rest");
    assert.equal(await page.getByRole("button", { name: "Finish…" }).count(), 0);
  });

  await step("is told of a typo in an undo, and sees one row for a file that goes back in part", async () => {
    await deploy.write("turns/a", "first");
    await ci.write("turns/a", "person");
    await deploy.write("turns/a", "second");
    await tab.visit("restores?view=undo&path=trns&identity=token:deplyo");
    await tab.press("Preview");
    await tab.sees('There is no directory "trns"');
    await page.getByLabel("Directory").fill("turns");
    await tab.press("Preview");
    await tab.sees(/"token:deplyo" has changed nothing in turns .* have: token:deploy, token:ci/);
    await tab.press("token:deploy");
    await tab.portray("undo-form", main);
    await tab.press("Preview");
    await apply();
    await staysTheSame("Incomplete", "Undone in part: 1", "token:ci changed it afterwards");
    assert.equal(await tab.row("turns/a").count(), 1);
    assert.equal(await readFile(at("turns/a"), "utf8"), "person");
  });

  await step("finds the result of a capture after a reload", async () => {
    await tab.visit("files?path=exact&view=protection");
    await tab.sees("safefile capture exact --every");
    await tab.press("Capture…");
    await tab.press("Capture");
    const result = await page.getByText(/^Captured: /).textContent();
    await page.reload();
    await tab.sees(result!);
  });
});
