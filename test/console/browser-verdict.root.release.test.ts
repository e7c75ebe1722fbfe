/** Pages that stay open while the state changes, beside `safefile status`. Most of its time it waits for their polls. */
import assert from "node:assert/strict";
import { hash, randomBytes } from "node:crypto";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import test from "node:test";
import { CaptureState, RecoveryService, SafefileClient } from "@safefile/client";
import { collect } from "../clients/fake-server.js";
import { whyNoDisk } from "../faults/disk.js";
import { SmallDisk } from "../faults/small-disk.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, safefile } from "../support/cli.js";
import { eventually, until } from "../support/eventually.js";
import { giveToOrdinaryUser } from "../support/ordinary-user.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { Tab, whyNoBrowser } from "./browser.js";
import { consoleUrlOf } from "./site.js";

const NAMES = ["ops", "blue", "admin"] as const;
type Name = (typeof NAMES)[number];
const POLICIES = `permit (principal in Safefile::Group::"ops", action, resource);
permit (principal in Safefile::Group::"blue", action == Safefile::Action::"read", resource in Safefile::Path::"blue");
permit (principal in Safefile::Group::"admin", action == Safefile::Action::"administer", resource);`;
const NOT_KNOWN = "Not known whether all is safe";

test("a page that is left open", { skip: whyNoBrowser || whyNoDisk("ext4"), timeout: 900_000 }, async (t) => {
  const cleanup = Cleanup.of(t);
  const disk = SmallDisk.make(cleanup, "ext4", { sizeMiB: 256 });
  const volume = disk.live;
  const [directory, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const files = { identityFile: `${directory}/identities`, policyFile: `${directory}/policies` };
  const admit = (names: readonly Name[]) => {
    const tokens = names.map((name) => ({ name, groups: [name], sha256: hash("sha256", name) }));
    writeFileSync(files.identityFile, JSON.stringify({ tokens }));
  };
  admit(NAMES);
  writeFileSync(files.policyFile, POLICIES);
  for (const name of NAMES) writeFileSync(`${directory}/${name}`, name, { mode: 0o600 });
  mkdirSync(`${directory}/mirror`);
  giveToOrdinaryUser(directory);
  const start = (more: object) =>
    startReplica({ cleanup, volume, redis: [redis.url], config: { ...files, alarmFilesMin: 20, ...more } });
  const first = await start({ consoleListen: "127.0.0.1:0" });
  const url = consoleUrlOf(first)!;
  const fill = (tree: string, content: (at: number) => string | Buffer) => {
    mkdirSync(`${volume}/${tree}`, { recursive: true });
    for (let at = 0; at < 30; at += 1) writeFileSync(`${volume}/${tree}/${at}.txt`, content(at));
    giveToOrdinaryUser(`${volume}/${tree}`);
  };
  const text = (at: number) => `line ${at}\n`.repeat(200);
  for (const tree of ["blue", "green"]) fill(tree, text);

  const open = async (name: Name): Promise<Tab> => {
    const tab = await Tab.open(cleanup, url);
    await tab.visit("");
    // Without TLS, root is admitted without a name.
    await tab.press("Sign in with a token");
    await tab.signIn(name);
    return tab;
  };
  const tabs = { ops: await open("ops"), blue: await open("blue"), admin: await open("admin") };
  const answerOn = (tab: Tab, name: string) => tab.page.getByRole("heading", { name, exact: true }).waitFor();
  const step = tabs.ops.stepsOf(t);
  let replica = first;
  const status = (name: Name) =>
    safefile(["status", name === "blue" ? "blue" : "/", "--json", "--token-file", `${directory}/${name}`], replica);
  const agrees = async (answers: Record<Name, string>): Promise<void> => {
    for (const name of NAMES) await answerOn(tabs[name], answers[name]);
    for (const name of ["ops", "blue"] as const)
      await eventually(async () =>
        assert.partialDeepStrictEqual(jsonLines((await status(name)).stdout).at(-1), {
          verdict: { answer: answers[name] },
        }),
      );
    assert.match((await status("admin")).stderr, /PERMISSION_DENIED/);
  };
  const all = (answer: string) => ({ ops: answer, blue: answer, admin: answer });
  const safe = { ops: "Your files are safe", blue: "No problem that you may see", admin: NOT_KNOWN };

  await step("shows files without a history, but no verdict to a caller that may read none", async () => {
    await agrees({ ...all("Not everything is safe"), admin: NOT_KNOWN });
    await tabs.ops.sees("no second copy");
  });

  await step("shows a mirror that was set up meanwhile, and forgets the error of the restart", async () => {
    await tabs.admin.follow("Cluster");
    await tabs.admin.sees("keeps no second copy");
    await first.stop();
    await answerOn(tabs.ops, "Not known: the service gives no verdict");
    replica = await start({ consoleListen: new URL(url).host, mirrorUrl: `file://${directory}/mirror` });
    await tabs.admin.sees("In time");
    await tabs.admin.follow("Overview");
    await tabs.ops.sees("Last complete");
    await tabs.ops.page.getByRole("alert").first().waitFor({ state: "detached" });
  });

  const ops = cleanup.closing(new SafefileClient({ address: replica.address, token: "ops" }));

  await step("becomes safe with a schedule, and has its age", async () => {
    await ops.captures.schedule("", 3_600_000);
    await until(
      async () => (await ops.captures.schedules())[0]?.lastCapture?.progress?.state === CaptureState.SUCCEEDED,
    );
    await agrees(safe);
    await tabs.blue.sees(/^As of Today/);
    await tabs.ops.inspect("safe");
  });

  await step("says nothing good while its replica is frozen", async () => {
    await tabs.blue.visit("files?path=blue/1.txt");
    await tabs.blue.sees(/^Live$/);
    replica.signal("SIGSTOP");
    try {
      for (const tab of [tabs.ops, tabs.admin]) {
        await answerOn(tab, "Not known: the service gives no verdict");
        assert.doesNotMatch(String(await tab.page.locator("main").textContent()), /safe|serving/);
      }
      await tabs.blue.sees("Not live");
      await tabs.blue.sees("The replica did not answer");
    } finally {
      replica.signal("SIGCONT");
    }
    await tabs.blue.sees(/^Live$/);
  });

  await step("shows what another program does to its file", async () => {
    writeFileSync(`${volume}/blue/1.txt`, "by hand");
    await tabs.blue.sees(/^7 B · mode/);
    rmSync(`${volume}/blue/1.txt`);
    await tabs.blue.sees("Another program has deleted or moved this file");
    await tabs.blue.follow("Overview");
    await agrees({ ...all("Some changes wait for the next capture"), admin: NOT_KNOWN });
  });

  await step("shows the alarm that its own capture opens, and excludes that match nothing", async () => {
    for (const tree of ["blue", "green"]) fill(tree, () => randomBytes(4_000));
    await tabs.ops.visit("files?view=protection");
    await tabs.ops.press("Capture…");
    await tabs.ops.page.getByLabel("Leave out").fill("mistyped");
    await tabs.ops.press("Capture");
    await answerOn(tabs.ops, "An alarm is open");
    await tabs.ops.sees(/mistyped.*nothing/);
    assert.equal(await tabs.ops.page.locator(".notice.good").count(), 0);
    await tabs.ops.inspect("protection-with-alarm");
    await tabs.ops.follow("Overview");
    await agrees(all("An alarm is open"));
    await tabs.blue.inspect("hidden-alarm");
    for (const { incidentId } of await collect(ops.incidents({ unresolvedOnly: true })))
      await ops.call(RecoveryService.method.closeIncident, { incidentId, acceptFiles: 1_000n });
    await agrees(safe);
  });

  await step("shows a full volume to everybody", async () => {
    disk.fill("blocks");
    await agrees(all("The volume is full"));
    disk.empty();
  });

  await step("of the audit trail says what it does not record, and forgives a caller's short name", async () => {
    await ops.write("green/new", "new");
    const { page } = tabs.admin;
    await tabs.admin.follow("Audit");
    await page.getByLabel("Path").fill("green/new ");
    await page.getByLabel("Caller").fill("ops");
    await tabs.admin.press("Search");
    await page.waitForURL(/id=ops/);
    await tabs.admin.row(/WriteFile.*green\/new.*token:ops/).waitFor();
    await tabs.admin.sees("Reads that were allowed are not recorded");
  });

  await step("hides its file when the token is revoked, and its path after a sign-out", async () => {
    for (const tab of [tabs.ops, tabs.blue]) {
      await tab.visit("files?path=blue/2.txt");
      await tab.sees(/^Live$/);
    }
    admit(["ops"]);
    await answerOn(tabs.blue, "Sign in to Safefile");
    await tabs.ops.press("Sign out");
    await tabs.ops.sees("No rule lets you read anything here");
    assert.doesNotMatch(tabs.ops.page.url() + (await tabs.ops.page.title()), /2\.txt/);
    assert.deepEqual([...tabs.blue.faults, ...tabs.admin.faults], []);
  });
});
