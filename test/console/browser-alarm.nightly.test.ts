/** From damage to recovery: the console's first page and `safefile status`, an alarm, and its restore. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdir, writeFile } from "node:fs/promises";
import path from "node:path";
import test from "node:test";
import { CaptureState } from "@safefile/client";
import { collect } from "../clients/fake-server.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, safefile } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { tempVolume } from "../support/volume.js";
import { Tab, whyNoBrowser } from "./browser.js";
import { type Name, Site, tokenOf } from "./site.js";

const FILL = String.raw`mkdir -p docs share/{reports,photos,$'Fe\xcc\x81vrier'}; echo runbook > docs/runbook.md; cd share
  for n in {10..69}; do echo report $n > reports/week-$n.csv; echo photo $n > photos/$n.jpg; done
  echo mac > $'Fe\xcc\x81vrier/plan.txt'; echo latin > $'caf\xe9.txt'; echo markup > '<u>draft<img src=x>.txt'
  ln reports/week-10.csv latest.csv; ln -s reports all; chmod 600 reports/week-11.csv; find . -exec touch -h -d '3 days ago' {} +`;
const DAMAGE = String.raw`cd share; for f in reports/week-{10..39}.csv; do echo secret > $f.locked; rm $f; done
  for f in photos/{10..19}.jpg; do echo secret > $f; done; rm -r $'Fe\xcc\x81vrier' caf* '<u>'*`;
const STATE = String.raw`cd share; find . -printf '%p %y %m %n %T@ %l\n' | sort; find . -type f -exec sha256sum {} + | sort`;

test("after damage by another program, a person", { skip: whyNoBrowser, timeout: 600_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const [site, redis] = await Promise.all([Site.make(cleanup), startRedis({ cleanup })]);
  const shell = (script: string) =>
    execFileSync("bash", ["-ec", script], { cwd: site.volume, env: { ...process.env, LC_ALL: "C" } }).toString(
      "latin1",
    );
  shell(FILL);
  const mirror = path.join(await tempVolume(cleanup), "mirror");
  await mkdir(mirror);
  // A restore then makes one operation for each file, more than a page of the log has.
  const settings = {
    mirrorUrl: `file://${mirror}`,
    alarmFilesMin: 20,
    heartbeatMs: 200,
    restoreGroupMin: 1_001,
  };
  const { url, replica, ops } = await site.start(redis, settings);
  const status = async (name: Name, ...args: string[]) => {
    const tokenFile = `${mirror}-token`;
    await writeFile(tokenFile, tokenOf(name), { mode: 0o600 });
    return safefile(["status", ...args, "--ca", site.authority.ca, "--token-file", tokenFile], {
      address: replica.address,
    });
  };
  const capture = async (tree: string) =>
    assert.equal((await ops.captures.run(tree)).progress?.state, CaptureState.SUCCEEDED);
  const good = shell(STATE);
  const tab = await Tab.open(cleanup, url);
  const { page } = tab;
  const step = tab.stepsOf(t);
  const finding = (title: string) =>
    page.locator(".findings > div").filter({ has: page.locator("dt", { hasText: title }) });
  const answer = (name: string) => page.getByRole("heading", { name }).waitFor();
  /** What the page says once it has loaded. Only the time of a comparison is that of each visit. */
  const said = async (ready: string | RegExp) => {
    await tab.sees(ready);
    await page.locator(".loading").first().waitFor({ state: "detached" });
    return String(await page.locator("main").textContent()).replace(/Compared at .*?Compare again/, "");
  };
  /** The page says the same after a reload, and when it is reached by `link` from each of `lists`. */
  const staysTheSame = async (ready: string | RegExp, ...lists: [route: string, link: string][]) => {
    const first = await said(ready);
    await page.reload();
    assert.equal(await said(ready), first);
    for (const [route, link] of lists) {
      await tab.visit(route);
      await tab.follow(link);
      assert.equal(await said(ready), first);
    }
  };
  await tab.visit("");
  await tab.signIn(tokenOf("ops"));

  await step("is told first that nothing is protected, and then that all is", async () => {
    await tab.sees(/\d+ without history/, finding("Unprotected"));
    await tab.sees("None is recorded", finding("Last capture"));
    await answer("Not everything is safe");
    await tab.sees(/held, 0 waiting/, finding("Locks"));

    await capture("docs");
    await ops.captures.schedule("share", 600_000, { keep: { daily: 7 } });
    await until(
      async () => (await ops.captures.schedules())[0]?.lastCapture?.progress?.state === CaptureState.SUCCEEDED,
    );
    await ops.waitForMirror();
    await page.reload();
    await answer("Your files are safe");
    assert.equal(await finding("Locks").count(), 0);
    await tab.sees(/share: .*, every 10min/, finding("Last capture"));
    await tab.sees(/share: 1, made/, finding("Restore points"));
    await tab.sees("Last complete", finding("Mirror"));
    const { stdout } = await status("ops", "share");
    assert.match(
      stdout,
      /\nlast capture +.*, every 10min\nrestore points +1, made .*\nmirror +last complete .*\nalarms +none is open\n$/,
    );
  });

  await step("sees the damage before a capture, and the alarm after it", async () => {
    shell(DAMAGE);
    await tab.press("Compare again");
    await tab.sees(/34 deleted outside/, finding("Unprotected"));
    await answer("Not everything is safe");
    await capture("share");
    await page.reload();
    await answer("An alarm is open");
    // One deleted file has a hard link that keeps its bytes.
    await tab.sees("Other programs have deleted 32 and rewritten 10 of the 125 files in share.");
    await tab.sees(/^None of \d+ paths/, finding("Unprotected"));
    await tab.inspect("overview", "light", "phone");

    const reported = await status("ops", "--check");
    assert.equal(reported.code, 0, "released scripts take only the comparison from the exit code");
    assert.match(
      reported.stdout,
      /^ALARM +Other programs have deleted 32 .*\n.*`safefile restore share --tree --snapshot/m,
    );
    assert.match(reported.stdout, /^the volume: .*, none differs from its history\nverdict +An alarm is open, as of /m);
    const end = jsonLines((await status("ops", "--json")).stdout).at(-1)!;
    const paths = (list: unknown) => (list as { path: string }[]).map((each) => each.path);
    assert.deepEqual(
      [end.event, paths(end.alarms), paths(end.trees), end.notKnown],
      ["end", ["share"], ["share", "docs"], {}],
    );
  });

  await step("finds the capture among the operations and in the past", async () => {
    await tab.visit("files?path=share&view=operations");
    await page.getByRole("button", { name: /Deleted outside: 33.*other programs · captured by token:ops/ }).click();
    await tab.press("Modified: 10");
    await tab.row("photos/19.jpg").waitFor();
    await tab.follow("The tree before");
    await tab.row("<u>draft<img src=x>.txt").waitFor();
    await page.getByRole("option", { name: /share · 30 new, \d+ changed, 34 deleted/ }).waitFor({ state: "attached" });
    await page.goBack();
    await page.locator(".feed > li").first().getByRole("button", { name: "Undo" }).click();
    await page.getByRole("button", { name: "Delete: 30" }).waitFor();
  });

  await step("goes from the alarm to what has changed, with counts and a filter", async () => {
    await tab.follow("Overview");
    await tab.follow("See what changed, and go back");
    for (const name of ["Deleted: 34", "Modified: 10", "Added: 30"]) await page.getByRole("button", { name }).waitFor();
    await tab.row("<u>draft<img src=x>.txt").waitFor();
    assert.equal(await page.locator("main :is(img, u)").count(), 0);
    await tab.sees(/29 files in share\/reports got another content under the new suffix \.locked/);
    await tab.inspect("alarm-with-odd-names");
    await staysTheSame("Compared at", ["incidents", "See what changed, and go back"]);
    await page.getByLabel("Filter by name").fill("reports");
    await page.getByRole("button", { name: "Deleted: 30 of 34" }).waitFor();
    await tab.inspect("alarm", "light", "phone");
    const listed = () => page.locator("tbody a").allTextContents();
    await page.getByLabel("Filter by name").fill("FÉVRIER/");
    await page.getByRole("button", { name: "Deleted: 1 of 34" }).waitFor();
    assert.deepEqual(await listed(), ["share/Fe\ufffdCC81\ufffdvrier/plan.txt"]);
    await page.getByLabel("Filter by name").fill("week-39");
    await tab.press("Added: 1 of 30");
    await tab.row("Deleted").waitFor({ state: "detached" });
    assert.deepEqual(await listed(), ["share/reports/week-39.csv.locked"]);
  });

  await step(
    "previews the way back, takes it after more damage, and has every byte, name, mode, link and time again",
    async () => {
      const damaged = shell(STATE);
      await tab.press("Go back…");
      await tab.sees("Previewed");
      await tab.press("Delete: 30");
      await tab.row("week-10.csv.locked").waitFor();
      assert.equal(shell(STATE), damaged);
      shell("head -c 999 /dev/zero > share/photos/60.jpg");
      await page.getByRole("button", { name: /^Apply \d+ changes/ }).click();
      await tab.sees("Succeeded");
      assert.equal(shell(STATE), good);

      await tab.follow("Check the tree, and close it");
      await tab.sees("the tree was in its good state");
      await tab.sees("Compared at");
    },
  );

  await step("with the right to one tree is led there, and learns nothing of the others", async () => {
    const alarm = page.url();
    await tab.press("Sign out");
    await page.goto(alarm);
    await tab.signIn(tokenOf("reader"));
    await tab.sees("you may not see it");
    await tab.follow("Overview");
    await answer("No problem that you may see");
    assert.doesNotMatch(String(await page.locator("main").textContent()), /share|Mirror/);
    await tab.follow("Files");
    await tab.row("runbook.md").waitFor();
    assert.match((await status("reader")).stderr, /You may read docs\. Try `safefile status docs/);
    const { stdout } = await status("reader", "docs");
    assert.match(stdout, /\nlast capture +.*\nrestore points +none\nalarms +none that you may see\n$/);
    await tab.press("Sign out");
    await page.goto(alarm);
    await tab.signIn(tokenOf("ops"));
  });

  await step("sees the count before closing the alarm, and keeps the files and the way back after it", async () => {
    shell("cd share/photos; for n in {40..44}; do head -c 999 /dev/urandom > $n.jpg; done; echo rewritten > 45.jpg");
    await tab.press("Close the alarm…");
    await tab.sees("Missing, damaged or in doubt: 6.", page.getByRole("dialog"));
    await tab.inspect("alarm-closing");
    await tab.press("Close the alarm");
    await answer("The alarm is closed");
    await tab.row("photos/44.jpg").waitFor();
    await tab.inspect("alarm-closed");
    await capture("share");
    await staysTheSame(
      "Missing, damaged or in doubt: 6.",
      ["incidents", "See what remains of it"],
      ["", "See the files, and go back or accept them"],
    );
    await tab.follow("Overview");
    await answer("Some files are still damaged");
  });

  await step("is proposed the good state for a restore of the tree", async () => {
    const { alarm } = (await collect(ops.incidents())).find((each) => each.alarm)!;
    await tab.visit("files?path=share/photos");
    await tab.follow("Restore this tree…");
    assert.equal(await page.getByLabel("Capture, snapshot or time").inputValue(), alarm!.snapshot);
  });

  await step("goes back from the closed alarm, and can list the files that may be work", async () => {
    await tab.visit("incidents");
    await tab.follow("See what remains of it");
    await tab.press("Go back…");
    await tab.press("Take back, may be work: 1");
    await tab.row("photos/45.jpg").waitFor();
    await page.getByRole("button", { name: /^Apply \d+ changes/ }).click();
    await page.getByRole("button", { name: "Taken back, may be work: 1" }).waitFor();
    await tab.visit("incidents");
    await tab.follow("See what remains of it");
    await staysTheSame("No file differs from the good state.", ["incidents", "See what remains of it"]);
  });

  await step("finds no alarm any more, and each restore as one entry with one undo", async () => {
    await tab.follow("Overview");
    await tab.sees("None is open", finding("Alarms"));
    assert.deepEqual(await collect(ops.incidents({ unresolvedOnly: true })), []);

    const parts = (await collect(ops.history.operations("share"))).filter(({ restoreId }) => restoreId !== "");
    assert.ok(parts.length > 50);
    await tab.visit("files?path=share&view=operations");
    const restore = page.locator(".feed > li").filter({ hasText: /Restore.*token:ops/ });
    await restore.nth(1).waitFor();
    assert.equal(await restore.count(), 2);
    await restore.last().getByRole("button", { name: "Undo" }).click();
    await tab.sees("Preview: Undo in share");
    await tab.sees("Previewed");
    await page.getByRole("button", { name: /^Replace: \d+$/ }).waitFor();
  });
});
