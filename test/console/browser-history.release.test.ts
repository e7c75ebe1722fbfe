/**
 * The console's views of a tree's history in headless Chromium: operations, the past, protection, sizes, the mirror.
 */

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdir, readdir, readFile, readlink, rename, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { CaptureService } from "#gen/capture_service_pb.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { tempVolume } from "../support/volume.js";
import { HOURS_AHEAD, Tab, whyNoBrowser } from "./browser.js";
import { Site, tokenOf } from "./site.js";
import { DAY_MS, GATEWAY, GOOD, writePast } from "./story.js";

const PAGES = ["about", "blog", "contact", "help", "jobs"].map((name) => `web/pages/${name}.html`);

test("in the history of a tree, a person", { skip: whyNoBrowser, timeout: 600_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [site, redis] = await Promise.all([Site.make(cleanup), startRedis({ cleanup })]);
  await writePast(cleanup, site);
  const mirror = path.join(await tempVolume(cleanup), "mirror");
  await mkdir(mirror);
  const { url, ops, ci, deploy } = await site.start(redis, { mirrorUrl: `file://${mirror}` });
  const tab = await Tab.open(cleanup, url);
  const { page } = tab;
  const step = tab.stepsOf(t);
  const dialog = page.getByRole("dialog");
  const at = (file: string) => path.join(site.volume, file);
  const onVolume = (file: string) => readFile(at(file), "utf8");
  const write = (file: string, content: string | Buffer) => ci.write(file, Buffer.from(content));
  const open = (tree: string, view: string) => tab.visit(`files?path=${tree}&view=${view}`);
  const expand = (name: RegExp) => page.getByRole("button", { name, expanded: false }).first().click();
  const names = () => page.locator(".entry a").allTextContents();
  await tab.visit("");
  await tab.signIn(tokenOf("ops"));

  await step("reads the operations with their differences, and undoes one around a later change", async () => {
    await ops.snapshots.create("", "before-2.4.1");
    await tab.follow("Files");
    await tab.follow("Operations");
    await tab.sees(/^Live$/);
    const gateway = await onVolume(GATEWAY);
    const runbook = "good docs/runbook.md\nRestart the gateway first.\n";
    await deploy.transaction(
      (tx) =>
        tx.write(GATEWAY, Buffer.from(gateway.replace("30s", "3s"))).write("docs/runbook.md", Buffer.from(runbook)),
      { labels: { release: "2.4.1" } },
    );
    await expand(/gateway.yaml and 1 other.*Written: 2.*token:deploy.*release: 2.4.1/);
    for (const added of ["timeout: 3s", "Restart the gateway"]) await tab.sees(added, page.getByRole("insertion"));
    await tab.inspect("operations", "light", "phone");

    await write("docs/runbook.md", "later\n");
    await tab.sees("Show newer ones");
    await tab.sees("release: 2.4.1", page.locator(".feed > li").first());
    await tab.press("Show newer ones");
    await tab.sees("token:ci", page.locator(".feed > li").first());
    await tab.press(`Undo: ${GATEWAY} and 1 other`);
    await tab.row(/runbook.md.*token:ci changed it afterwards.*Leave alone/).waitFor();
    assert.match(await onVolume(GATEWAY), /timeout: 3s/);
    await tab.press("Apply 1 change");
    await tab.sees("Incomplete");
    assert.deepEqual([await onVolume(GATEWAY), await onVolume("docs/runbook.md")], [gateway, "later\n"]);
  });

  await step("finds all paths of a larger operation, and does not undo over a change after the preview", async () => {
    await deploy.transaction((tx) => {
      for (const name of [...PAGES, "web/robots.txt"]) tx.write(name, Buffer.from(`new ${name}\n`));
      tx.remove("web/style.css").write("docs/pages.md", Buffer.from("Five pages\n"));
    });
    await open("web", "operations");
    await expand(/about.html and 6 others/);
    await tab.press("Find 2 more paths");
    await expand(/^web.style.css Deleted/);
    await tab.sees("good web/style.css", page.getByRole("deletion"));
    await expand(/^web.robots.txt Created/);
    assert.equal(await page.getByText("Not listed").count(), 0);

    await tab.press(`Undo: ${PAGES[0]} and 6 others`);
    await tab.sees("Apply 7 changes");
    assert.equal(await tab.row("docs/pages.md").count(), 0);
    await tab.press("Preview for the whole volume");
    await tab.sees("Delete", tab.row("docs/pages.md"));
    await writeFile(at("web/robots.txt"), "by hand\n");
    await tab.press("Apply 8 changes");
    await tab.sees("Incomplete");
    await tab.sees("Left alone", tab.row("robots.txt"));
    assert.equal(await onVolume("web/robots.txt"), "by hand\n");
    assert.equal(await onVolume("web/style.css"), "good web/style.css\n");
    assert.deepEqual(await readdir(at("docs")), ["runbook.md"]);

    await open("web", "operations");
    await expand(/about.html and 6 others.*token:deploy/);
    await tab.follow("The tree afterwards");
    await tab.sees("After operation");
    await tab.row("robots.txt").waitFor();
    assert.deepEqual(await names(), ["pages", "debug.log", "index.html", "robots.txt"]);
  });

  await step("walks through the tree as it was at a time, and is told what history does not know", async () => {
    await writeFile(at("config/local.env"), "DEBUG=1\n");
    await open("", "past");
    const local = new Date(Date.now() - 2 * DAY_MS + HOURS_AHEAD * 3_600_000).toISOString().slice(0, 16);
    await tab.sees("In snapshot before-2.4.1");
    await page.getByLabel("Capture, snapshot or time").selectOption("A time");
    await page.getByLabel("As it was at").fill(local);
    await tab.press("Show");
    await page.getByRole("heading", { name: /^\d+ \w+ \d{4}, / }).waitFor();
    await tab.follow("config");
    await tab.row(/local.env.*another program/).waitFor();
    assert.deepEqual(await names(), ["features.json", "gateway.yaml"]);
    await tab.inspect("past", "light", "phone");
    await tab.follow("gateway.yaml");
    await tab.sees("payments.prod.example");
    const [download] = await Promise.all([page.waitForEvent("download"), tab.press("Download")]);
    assert.equal(await readFile(await download.path(), "utf8"), GOOD);
  });

  await step("compares a snapshot with the live tree, and restores to it", async () => {
    await open("docs", "past");
    await page.getByRole("option", { name: "before-2.4.1" }).waitFor({ state: "attached" });
    await page.getByLabel("Capture, snapshot or time").selectOption("before-2.4.1");
    await tab.press("Show");
    await tab.sees("In snapshot before-2.4.1");
    await tab.follow("Since then");
    await tab.row(/runbook.md.*Modified.*21 B.*6 B/).waitFor();
    await tab.inspect("since");
    await tab.follow("Restore this tree…");
    await tab.press("Preview");
    await tab.press("Apply 1 change");
    await tab.sees("Succeeded");
    assert.equal(await onVolume("docs/runbook.md"), "good docs/runbook.md\n");
  });

  await step("sees what other programs have done, in each view, and captures it", async () => {
    await rm(at("web/index.html"));
    await writeFile(at("web/prices.csv"), "again\n");
    await open("web", "operations&tab=deleted");
    await tab.row(/index.html.*another program.*Not captured yet/).waitFor();
    await tab.inspect("deleted", "light");
    await tab.follow("web/index.html");
    await tab.sees("Another program has deleted");

    await mkdir(at("uploads"));
    for (const name of ["a", "b", "c"]) await writeFile(at(`uploads/${name}.jpg`), randomBytes(90_000));
    await ops.call(CaptureService.method.setCaptureSchedule, { path: "docs", interval: { seconds: 600n } });
    await open("", "protection");
    for (const row of [/index.html.*Deleted outside/, /uploads.*and 3 below.*Unprotected.*264 KiB/, /docs.*10 min/])
      await tab.row(row).waitFor();
    await tab.inspect("protection", "light", "phone");
    await tab.press("Capture…");
    await page.getByLabel("Leave out").fill("**/*.env\n");
    await tab.inspect("capture");
    await tab.press("Capture");
    await tab.sees(/Captured: \d+ new, 1 changed, 1 deleted/);
    await tab.row("uploads").waitFor({ state: "detached" });
    await tab.row("local.env").waitFor();
    assert.deepEqual(await names(), ["config/local.env"]);
    assert.equal((await ops.stat("uploads/a.jpg")).revision, 1n);
  });

  await step("sees what takes the room, the largest first", async () => {
    for (const name of ["app", "app", "worker"]) await write(`builds/${name}.tar`, randomBytes(200_000));
    await tab.follow("Sizes");
    await tab.row(/builds.*391 KiB\s*2.*KiB\s*3$/).waitFor();
    assert.deepEqual((await names()).slice(0, 2), ["builds", "uploads"]);
    await tab.inspect("sizes", "dark");
    await ci.remove("builds/app.tar");
    await tab.follow("builds", page.getByRole("region", { name: "Largest first" }));
    await tab.row(/app.tar.*–.*KiB\s*3$/).waitFor();
  });

  await step("sees that the mirror is in time, and why it fails", async () => {
    const card = page.getByRole("region", { name: "Mirror" });
    await ops.waitForMirror();
    await tab.follow("Cluster");
    await tab.sees("In time", card);
    await tab.portray("mirror-light", card);
    await tab.follow("Files");
    await rename(mirror, `${mirror}-away`);
    await assert.rejects(ops.waitForMirror({ deadlineMs: 1_000 }));
    await tab.follow("Cluster");
    await tab.sees("Failing", card);
    await tab.sees(/cannot be/, card.getByRole("alert"));
    await tab.inspect("mirror-fails");
    await rename(`${mirror}-away`, mirror);
  });

  await step("restores a link, and a revision from before a move", async () => {
    for (const target of ["<u>one", "two"]) await ci.link("current", target);
    for (const text of ["first draft", "second draft"]) await write("draft", text);
    await ci.move("draft", "final");
    await tab.follow("Files");
    await tab.sees("→ two", tab.row("current"));
    await tab.follow("current");
    await tab.sees("Link to two");
    await tab.follow("Content");
    await tab.sees("A symbolic link to two");
    await tab.press("Restore revision 1");
    await tab.sees('a link to "<u>one"', dialog);
    await tab.press("Restore");
    await tab.sees("Revision 1 is back");
    assert.equal(await readlink(at("current")), "<u>one");

    await tab.visit("files?path=final");
    await tab.press("Restore revision 1 of draft");
    await tab.sees("first", dialog.getByRole("insertion"));
    await tab.press("Restore");
    await tab.sees("Revision 1 of draft is back, as revision 2");
    assert.equal(await onVolume("final"), "first draft");
  });

  await step("is warned of a revision that was read while its file kept changing", async () => {
    await mkdir(at("db"));
    await writeFile(at("db/data"), randomBytes(8_000_000));
    const writer = spawn("bash", ["-c", "while ((SECONDS < 120)); do echo $((++n)) 1<> data; done"], { cwd: at("db") });
    try {
      await until(async () => (await onVolume("db/data")).slice(0, 4).match(/^\d{3}/) !== null);
      await ops.captures.run("db");
    } finally {
      writer.kill();
    }
    await open("db", "past");
    await tab.sees("Unsteady", tab.row("data"));
    await tab.visit("files?path=db/data");
    await tab.sees("may mix several states");
    await tab.inspect("unsteady");
  });

  await step("with few rights sees only its part of an operation, and cannot undo it", async () => {
    await deploy.transaction((tx) =>
      tx.write("docs/faq.md", Buffer.from("why\n")).write("web/secret", Buffer.from("!")),
    );
    await tab.press("Sign out");
    await open("docs", "operations");
    await tab.signIn(tokenOf("reader"));
    await tab.press("Undo: docs/faq.md");
    await tab.row(/faq.md.*do not let token:reader.*Would fail/).waitFor();
    await tab.sees("Previewed, with conflicts");
    assert.equal(await page.getByRole("button", { name: "Apply" }).count(), 0);
    assert.doesNotMatch(await page.content(), /secret/);
    await open("docs", "sizes");
    await tab.sees("before compression");
    await tab.follow("Protection");
    await tab.sees("Nothing differs from the history");
  });
});
