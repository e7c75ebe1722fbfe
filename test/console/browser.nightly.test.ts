/** Uses the console in headless Chromium as a person would, and checks the volume afterwards. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readdir, readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { AdminService } from "#gen/admin_service_pb.js";
import { LockScope, LockService } from "#gen/lock_service_pb.js";
import { collect } from "../clients/fake-server.js";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { HOURS_AHEAD, PICTURES, Tab, whyNoBrowser } from "./browser.js";
import { Site, tokenOf } from "./site.js";
import { DAY_MS, GATEWAY, GOOD, keepBusy, writePast } from "./story.js";

const BUSY_MINUTES = Number(process.env.SAFEFILE_TEST_BUSY_MINUTES ?? (PICTURES ? 16 : 0));
const timeout = (10 + BUSY_MINUTES) * 60_000;
const MARKUP = '<img src=x onerror="document.title=1"><u>&amp;';

test("in the console, a person", { skip: whyNoBrowser, timeout }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [site, redis] = await Promise.all([Site.make(cleanup), startRedis({ cleanup })]);
  await writePast(cleanup, site);
  const served = await site.start(redis, { lockWaitMs: 60_000 });
  // All changes past the console go through another replica.
  const other = await site.start(redis);
  const { ops, ci, deploy } = other;
  const tab = await Tab.open(cleanup, served.url);
  const { page } = tab;
  const step = tab.stepsOf(t);
  const onVolume = (file: string) => readFile(path.join(site.volume, file), "utf8");
  const write = (file: string, content: string | Buffer) => ci.write(file, Buffer.from(content));
  const open = (file: string, rest = "") => tab.visit(`files?path=${encodeURIComponent(file)}${rest}`);
  const dialog = page.getByRole("dialog");

  await step("signs in, and stays signed in", async () => {
    await tab.visit("");
    await tab.signIn("“quoted”");
    await tab.sees("This is no token");
    await tab.signIn("wrong");
    await tab.sees("does not know the token");
    await tab.inspect("sign-in");
    await tab.signIn(` ${tokenOf("ops")} `);
    await tab.sees("token:ops");
    await page.reload();
    await tab.follow("Files");
    await tab.row("config").waitFor();
    assert.deepEqual(await page.context().cookies(), []);
  });

  await step("finds a file that was overwritten yesterday, compares, restores it, and sees it live", async () => {
    await tab.follow("Operations");
    await tab.sees("runbook.md");
    await page.getByLabel("Caller, label or path").fill("Release: 2.4");
    await page.getByText("runbook.md").waitFor({ state: "detached" });
    await page.getByRole("button", { name: /gateway.yaml.*Written.*Yesterday.*token:deploy/ }).click();
    await tab.follow(`History of ${GATEWAY}`);
    await tab.row(/payments.prod.*payments.staging/).waitFor();
    assert.deepEqual(await page.locator("mark").allTextContents(), ["prod", "staging", "info", "debug"]);
    assert.equal(await tab.row("bodies: true").locator("[data-line]").getAttribute("data-line"), "14");
    await tab.inspect("compare", "light");
    await page.getByLabel("Compare from").selectOption("Revision 1");
    await tab.sees("perSecond: 1000", page.getByRole("deletion"));

    await tab.press("Restore revision 2");
    await tab.sees("perSecond: 2000", dialog.getByRole("insertion"));
    await tab.inspect("rollback", "phone");
    assert.match(await onVolume(GATEWAY), /staging/);
    await tab.press("Restore");
    await tab.sees("Revision 2 is back, as revision 4");
    assert.equal(await onVolume(GATEWAY), GOOD);
    const [, , second] = await collect(ops.revisions(GATEWAY));
    assert.deepEqual((await ops.stat(GATEWAY)).updateTime, second?.updateTime);
    await tab.sees("by token:ops, from revision 2");
    await write(GATEWAY, `${GOOD}cache: on\n`);
    await tab.sees("cache: on", page.getByRole("insertion"));
  });

  await step(
    "does not replace a change that came after the preview, nor restore twice after a lost answer",
    async () => {
      await tab.press("Restore revision 2");
      await tab.sees("cache: on", dialog);
      await write(GATEWAY, "later\n");
      await tab.press("Restore");
      await tab.sees("has changed since the preview");
      await tab.sees("later", dialog.getByRole("deletion"));
      assert.equal(await onVolume(GATEWAY), "later\n");
      await page.evaluate(`{
      const send = fetch;
      window.fetch = async (url, options) => {
        const answer = await send(url, options);
        if (!url.endsWith("RollbackFile")) return answer;
        window.fetch = send;
        throw new TypeError("lost");
      };
      undefined;
    }`);
      await tab.press("Restore");
      await tab.sees("It may have done what you asked");
      await tab.press("Restore");
      await tab.sees("Revision 2 is back, as revision 7");
      assert.equal((await ops.stat(GATEWAY)).revision, 7n);
    },
  );

  await step("needs no click to load again what the network has lost", async () => {
    await page.route("**/DiffRevisions", (route) => route.abort("connectionreset"));
    await open(GATEWAY, "&from=1&to=2");
    await tab.sees("The replica did not answer");
    await page.unroute("**/DiffRevisions");
    await tab.sees("perSecond: 1000", page.getByRole("deletion"));
  });

  await step("brings a deleted file back with the keyboard alone", async () => {
    const enter = async (role: "link" | "button", name: string) => {
      const control = page.getByRole(role, { name, exact: true, disabled: false });
      await control.waitFor();
      for (let presses = 0; (await control.and(page.locator(":focus")).count()) === 0; presses += 1) {
        assert.ok(presses < 30, `Tab does not reach ${name}`);
        await page.keyboard.press("Tab");
      }
      await page.keyboard.press("Enter");
    };
    await open("config");
    await enter("link", "Operations");
    await enter("link", "Deleted files");
    await enter("link", "config/features.json");
    await enter("button", "Restore revision 1");
    await dialog.waitFor();
    await page.keyboard.press("Escape");
    await page.locator("dialog").waitFor({ state: "detached" });
    // The focus is back on the button.
    await page.keyboard.press("Enter");
    await enter("button", "Restore");
    await tab.sees("Revision 1 is back");
    assert.equal(await onVolume("config/features.json"), "good config/features.json\n");
  });

  await step("previews the restore of a tree, applies it beside a leader, and undoes it", async () => {
    const tree = async () => [
      ...(await readdir(path.join(site.volume, "web"))).sort(),
      await onVolume("web/index.html"),
    ];
    const damaged = await tree();
    await open("web");
    await tab.follow("Restore this tree…");
    // An hour before the damage, in the browser's time zone.
    const local = new Date(Date.now() - DAY_MS + (HOURS_AHEAD - 1) * 3_600_000).toISOString().slice(0, 16);
    await page.getByLabel("As it was at").fill(local);
    await page.getByLabel("Make the tree as it was").check();
    await tab.inspect("restore-form");
    await tab.press("Preview");
    await tab.sees("Delete", tab.row("debug.log"));
    await tab.sees("Previewed");
    await tab.inspect("preview", "light");
    assert.deepEqual(await tree(), damaged);
    const leader = await ci.locks.acquire("web/leader", { ttlMs: 300_000 });
    await tab.press("Apply 3 changes");
    await tab.sees("Succeeded");
    assert.deepEqual(await tree(), ["index.html", "prices.csv", "style.css", "good web/index.html\n"]);
    await tab.press("Undo…");
    await tab.press("Apply 3 changes");
    await tab.sees("Succeeded");
    assert.deepEqual(await tree(), damaged);
    assert.ok(await ci.locks.release(leader.lockId));
    await tab.follow("Restores");
    for (const job of [/^Undo in web.*Succeeded/, /^Restore of web.*Succeeded.*Yesterday/])
      await tab.row(job).waitFor();
    await tab.inspect("restores");
  });

  await step("undoes what one caller did in one folder", async () => {
    for (const name of ["co/photos/a", "co/photos/b", "co/reports/a"]) await write(name, "good");
    await deploy.transaction((tx) => tx.remove("co/photos/a").write("co/reports/a", "work"));
    await deploy.write("co/photos/b", "ruined");
    await write("co/photos/b", "newer");
    await open("co/photos", "&view=operations");
    await page.getByRole("listitem").filter({ hasText: "token:deploy" }).getByLabel("Undo: co/photos/a").click();
    await tab.sees("Changes outside co/photos stay");
    await tab.sees("Apply 1 change");
    await open("co/photos", "&view=operations");
    await page.getByRole("button", { name: /^co.photos.a.*token:deploy/, expanded: false }).click();
    await tab.follow("Undo all that token:deploy did from here on…");
    await tab.inspect("undo-form");
    await page.getByLabel("Keep its newest changes").check();
    await page.getByLabel("Directory").fill("co");
    await tab.press("Preview");
    await tab.sees("Apply 2 changes");
    await page.goBack();
    assert.equal(await page.getByLabel("Directory").inputValue(), "co");
    await page.getByLabel("Keep its newest changes").uncheck();
    await page.getByLabel("Directory").fill("co/photos");
    await tab.press("Preview");
    await tab.row(/photos.b.*token:ci changed it afterwards.*Leave alone/).waitFor();
    await tab.press("Apply 1 change");
    await tab.sees("Incomplete");
    const texts = await Promise.all(["co/photos/a", "co/photos/b", "co/reports/a"].map(onVolume));
    assert.deepEqual(texts, ["good", "newer", "work"]);
  });

  await step("follows a restore that waits for a lock, and cancels it", async () => {
    const { acquireLock, releaseLock } = LockService.method;
    await open("web", "&view=operations");
    await tab.follow("Deleted files");
    await tab.row("prices.csv").getByRole("link", { name: "all files deleted since…" }).click();
    await tab.press("Preview");
    await tab.sees("Restore", tab.row("prices.csv"));
    const { lock } = await ci.call(acquireLock, { targets: [{ path: "web/prices.csv" }], ttl: { seconds: 300n } });
    await tab.press("Apply 1 change");
    await page.getByRole("heading", { name: "Restore of web", exact: true }).waitFor();
    await page.getByRole("progressbar").waitFor();
    await tab.press("Cancel");
    await tab.sees("Cancelled");
    await ci.call(releaseLock, { lockId: lock?.lockId });
    await assert.rejects(onVolume("web/prices.csv"), { code: "ENOENT" });
  });

  await step("sees who waits for whom, breaks the lock, and reads the incidents", async () => {
    const { acquireLock, releaseLock } = LockService.method;
    const targets = [{ path: "config", scope: LockScope.SUBTREE }];
    await deploy.call(acquireLock, { targets, ownerName: "release 2.4.1", ttl: { seconds: 300n } });
    await tab.follow("Locks");
    const waiting = eventually(() => ci.call(acquireLock, { targets: [{ path: GATEWAY }], ownerName: "nightly sync" }));
    await tab.row(/nightly sync.*release 2.4.1.*gateway.yaml.*Stands by/).waitFor();
    await tab.inspect("locks", "dark");
    await tab
      .row(/release 2.4.1.*token:deploy/)
      .getByRole("button")
      .click();
    await page.getByLabel("Reason").fill("The release job hangs");
    await tab.press("Break the lock");
    await ci.call(releaseLock, { lockId: (await waiting).lock?.lockId });
    await writeFile(path.join(site.volume, "docs/runbook.md"), "by hand\n");
    await write("docs/runbook.md", "by the service\n");
    await tab.follow("Incidents");
    await tab.sees("The release job hangs");
    await tab.sees("let it use Safefile", page.getByRole("article").filter({ hasText: "runbook.md" }));
    await tab.inspect("incidents", "light");
    await tab.follow("Audit");
    await page.getByLabel("Path", { exact: true }).fill("/config/features.json");
    await tab.press("Search");
    await tab.row("BreakLock").first().waitFor({ state: "detached" });
    await tab.row(/RollbackFile.*features.json.*token:ops/).waitFor();
    await tab.inspect("audit");
  });

  // Outside of the step, which may take only two minutes.
  await keepBusy([served, other], BUSY_MINUTES);
  await step("is refused a target of a restore that may mean something else", async () => {
    await tab.visit("restores?view=new&path=config");
    await page.getByLabel("Restore to another directory").check();
    for (const [target, refusal] of [
      ["/mnt/x", /looks like a path of a host.*Write "mnt\/x"/],
      ["  ", /begins or ends with white space/],
    ] as const) {
      await page.getByLabel("Target").fill(target);
      await tab.press("Preview");
      await tab.sees(refusal);
    }
  });

  await step("sees the replicas, Redis, and the report's figures in charts", async () => {
    await tab.follow("Cluster");
    await tab.follow("15 min");
    for (const { replica } of [served, other]) await tab.sees("Serving", tab.row(replica.address));
    await tab.sees("Answers", tab.row(new URL(redis.url).host));
    await eventually(async () => {
      const { activity } = await served.ops.call(AdminService.method.getReport, { window: { seconds: 900n } });
      const { succeeded, rejected, failed } = activity!.operations!;
      assert.equal(
        await page
          .locator(".figure", { hasText: /^Operations/ })
          .getByRole("definition")
          .first()
          .textContent(),
        (succeeded + rejected + failed).toLocaleString("en"),
      );
    });
    await tab.sees("keeps no second copy");
    assert.equal(await page.locator("canvas").count(), 6);
    await tab.inspect("cluster", "dark", "phone");
    await tab.press("Table of Memory");
    await tab.sees(/^[1-9][\d.,]+ MiB$/, page.getByRole("region", { name: "Memory" }).getByRole("cell"));
    await tab.press("Use the dark theme");
    await page.reload();
    assert.equal(await page.evaluate("getComputedStyle(document.body).backgroundColor"), "rgb(13, 17, 23)");
    await tab.press("Use the light theme");
  });

  await step("sees names, labels and contents with markup as text", async () => {
    const name = `${MARKUP} #?+%20 Größe ${"w".repeat(120)}.html`;
    await write(`odd/${name}`, "<script>document.title=1</script>\n-- old\n");
    await ci.write(`odd/${name}`, Buffer.from(`${MARKUP}\n++ a\u202eb`), { labels: { note: MARKUP } });
    const staysText = async (text: string) => {
      await tab.sees(text);
      assert.equal(await page.locator("main :is(img, u, script)").count(), 0);
    };
    await open("odd");
    await staysText(name);
    await tab.inspect("directory");
    await tab.follow(name);
    for (const text of ["<script>document.title=1</script>", `note: ${MARKUP}`, "No line break"]) await staysText(text);
    assert.deepEqual(await page.getByRole("insertion").allTextContents(), [MARKUP, "++ a‹U+202E›b"]);
    await tab.follow("Content");
    await tab.sees(MARKUP, page.getByRole("region", { name: "Viewer" }).getByRole("listitem"));
    await staysText(MARKUP);
    await tab.inspect("content");
    assert.equal(await page.title(), `${name} · Safefile`);
  });

  await step("reads text as Windows saves it, is told what is not shown, and downloads any file", async () => {
    const binary = randomBytes(3_000_000).fill(0, 0, 8);
    const cases = [
      ["marked", "\ufeffGrüße\r\n", /^Grüße$/],
      ["utf-16", Buffer.from("\ufeffGrüße\r\n", "utf16le"), /no text in UTF-8/],
      ["latin-1", Buffer.from("Grüße\n", "latin1"), /no text in UTF-8/],
      ["empty", "", /file is empty/],
      ["long", `${"ü".repeat(99)}.\n`.repeat(1_400), /only the beginning/],
      ["binary", binary, /no text in UTF-8/],
    ] as const;
    for (const [name, content, shown] of cases) {
      await writeFile(path.join(site.volume, "odd", name), content);
      await open(`odd/${name}`);
      await tab.sees(shown);
    }
    const [download] = await Promise.all([page.waitForEvent("download"), tab.press("Download: The file now")]);
    assert.ok(binary.equals(await readFile(await download.path())));
    for (let at = 100; at < 320; at += 1) await writeFile(path.join(site.volume, `odd/z${at}`), "");
    await open("odd");
    await tab.sees("These are the first 200");
    await tab.press("Show more");
    await tab.sees("z319");
  });

  await step("with few rights sees and does only what the policies allow", async () => {
    await tab.press("Sign out");
    await open(GATEWAY);
    await tab.signIn(tokenOf("reader"));
    await tab.sees("You do not have this right");
    await tab.sees("You may read: docs");
    assert.doesNotMatch(await page.content(), /payments/);
    await page.getByLabel("Go to a path").fill("/docs/runbook.md");
    await page.keyboard.press("Enter");
    await tab.press("Restore revision 1");
    await tab.press("Restore");
    await tab.sees("You do not have this right", dialog);
    assert.equal(await onVolume("docs/runbook.md"), "by the service\n");
    await tab.press("Close");
  });

  await step("is told when the replica is away, and sees what changed meanwhile", async () => {
    await served.replica.stop();
    await tab.sees("Reconnecting");
    await write("docs/runbook.md", "meanwhile\n");
    await site.start(redis, { consoleListen: new URL(served.url).host });
    await tab.sees("meanwhile");
    await tab.sees(/^Live$/);
  });
});
