/**
 * A share of real files is protected by docs/production.md alone, and a script ruins a quarter of it. Each way back
 * from the alarm must give what restic gives. SAFEFILE_TEST_RESCUE_FILES sets the size.
 */

import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import test from "node:test";
import { CHROMIUM, Tab, whyNoBrowser } from "../console/browser.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { newHost, whyNoHost } from "./host.js";
import { codeOf, ROOT, run, SLOW } from "./machine.js";
import { productionCommands } from "./production.js";

const FILES = process.env.SAFEFILE_TEST_RESCUE_FILES ?? "600";
const SHARE = "/srv/data/share";
const CONSOLE = "127.0.0.1:7430";
const JOB_MS_MAX = 10 * 60_000;
/** It keeps its file open, as a server does. */
const LOGGER = `exec >>${SHARE}/logs/app.log; for ((n = 1; n < 100000; n++)); do echo $n; sleep 0.05; done`;

function onlyIn(lines: string[], others: string[]): string[] {
  const known = new Set(others);
  return lines.filter((line) => !known.has(line));
}

test("after a script has ruined a quarter of a share", {
  ...SLOW,
  skip: whyNoHost("restic", "perl") || whyNoBrowser,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const { root, disk, pid } = await newHost(cleanup);
  const admin = (script: string) => root(`export PATH=/opt/safefile/bin:$PATH; cd /root\n${script}`);
  const owner = (script: string) => root(`runuser -u alice -- bash -ec '${script}'`);
  const stateOf = async (tree: string) => (await root(`share.sh state ${tree}`)).split("\n");
  const timed = async (script: string): Promise<string> => {
    const startMs = performance.now();
    const printed = await admin(`{ ${script}\n} 2>&1`);
    t.diagnostic(`${script.slice(0, 60)}: ${Math.round(performance.now() - startMs)} ms\n${printed.slice(-300)}`);
    return printed;
  };
  const openIncidents = async () => jsonLines(await admin("safefile incidents --unresolved --json"));

  mkdirSync(`${disk}${SHARE}`, { recursive: true });
  await run([`${ROOT}/test/install/share.sh`, "fill", `${disk}${SHARE}`, FILES, `${ROOT}/node_modules`, "/usr/share"]);
  await root("mkdir /mnt/second /mnt/history; useradd alice; chown -Rh alice: /srv/data");
  await owner(`(${LOGGER}) </dev/null 2>/dev/null &`);
  const restic = "restic --quiet --no-cache --repo /mnt/restic";
  await timed(
    `export RESTIC_PASSWORD=test; ${restic} init; ${restic} backup ${SHARE}; ${restic} restore latest --target /mnt/by-restic`,
  );
  const original = await stateOf(SHARE);
  const byRestic = await stateOf(`/mnt/by-restic${SHARE}`);
  // Before 0.16, restic changes the target of a link that is not UTF-8. There the original decides.
  const isSpoilt = (line: string) => /\/soft\tl .*\\x(fc|e9)/.test(line);
  assert.deepEqual(
    onlyIn(original, byRestic).filter((line) => !isSpoilt(line)),
    [],
  );
  assert.equal(byRestic.length, original.length);

  const commands = productionCommands();
  const schedule = commands.pop()!;
  for (const command of commands) {
    if (!command.includes(" init ")) await root(command);
    else {
      const line = codeOf("docs/production.md", "Environment=").trim().replace("0.0.0.0:7430", CONSOLE);
      await root(`${command} --user alice; sed -i '/^\\[Service\\]/a ${line}' /etc/safefile/units/safefile-1.service`);
    }
  }
  let last = "";
  /** A schedule that is stored again captures at once, so nobody waits ten minutes. */
  const nextCapture = async (act = admin): Promise<void> => {
    await admin(schedule);
    last = await eventually(async () => {
      const id = /\b[0-9A-Z]{26}\b/.exec(await admin("safefile schedules"))?.[0];
      return id && id !== last ? id : assert.fail("no capture has begun");
    });
    await act(`safefile jobs watch ${last}`);
  };
  // The open alarm keeps what came after its good state, so these are for the prune to remove.
  await admin("for each in 1 2 3; do echo $each | safefile put - older; done");
  await nextCapture(timed);
  assert.deepEqual(await openIncidents(), []);
  const [firstPoint] = (await admin("safefile snapshot list")).split(" ");

  await owner(`share.sh damage ${SHARE}`);
  await nextCapture(async (watch) => {
    // Both replicas die once the capture has begun to store the damage. With few files it may have ended by then.
    await eventually(() => admin("safefile snapshot list | grep before-"));
    await root(
      "kill -9 $(cat /run/safefile-[12].pid); rm /run/safefile-[12].pid; systemctl restart safefile-1 safefile-2",
    );
    t.diagnostic(await admin(`safefile jobs ${last}`));
    return await timed(watch);
  });
  const alarm = await timed("safefile incidents --unresolved");
  const command = /`(safefile restore [^`]*)`/.exec(alarm)?.[1] ?? assert.fail(`no alarm: ${alarm}`);
  // A rescue keeps the script's moves and notes, since they look like work.
  const exact = command.replace("--rescue", "--delete-extra");

  for (let round = 0; round < 20; round++) {
    await owner(`for each in ${SHARE}/links/{written,kept}; do echo ${round} >$each; done`);
    await nextCapture();
  }
  // Now only the alarm keeps the good state.
  await admin(`safefile snapshot delete ${firstPoint}; safefile retention . --keep-last 1 --keep-deleted 1s`);
  assert.match(await timed("safefile prune"), /^removed [1-9]/m);
  assert.equal((await openIncidents()).filter(({ kind }) => kind === "alarm").length, 1);

  const assertRuined = async () => assert.ok(onlyIn(original, await stateOf(SHARE)).length > Number(FILES) / 4);
  const assertAsItWas = async (): Promise<void> => {
    const found = await stateOf(SHARE);
    const lost = onlyIn(original, found).slice(0, 20);
    const extra = onlyIn(found, original).slice(0, 20);
    assert.deepEqual({ lost, extra }, { lost: [], extra: [] });
    const [first, ...lines] = (await root(`cat ${SHARE}/logs/app.log`)).split("\n");
    assert.deepEqual([first, lines.length > 0, lines.every((line, at) => line === `${at + 1}`)], ["begun", true, true]);
  };
  const undoLast = async (): Promise<void> => {
    const id = /\b[0-9A-Z]{26}\b/.exec(await admin("safefile jobs | grep -v ' capture '"))![0];
    await timed(`safefile undo --restore ${id}`);
  };

  await t.test("an exact restore to the good state gives the tree as it was", SLOW, async () => {
    await assertRuined();
    await timed(`safefile diff . --from ${/--snapshot (\S+)/.exec(command)![1]} | wc -l`);
    await timed(exact);
    await assertAsItWas();
    assert.doesNotMatch(await admin("safefile incidents"), /corruption/);
  });

  await t.test("the console's rescue brings back each content of the packages", SLOW, async () => {
    await undoLast();
    await assertRuined();
    const chromium = `${disk}/chromium`;
    writeFileSync(chromium, `#!/bin/sh\nexec nsenter --net --target=${pid} ${CHROMIUM} "$@"\n`, { mode: 0o755 });
    const tab = await Tab.open(cleanup, `https://${CONSOLE}/`, chromium);
    tab.page.setDefaultTimeout(JOB_MS_MAX);
    await tab.visit("");
    await tab.signIn(await root("cat /etc/safefile/admin/safefile/admin.token"));
    await tab.follow("See what changed, and go back");
    await tab.page.getByRole("button", { name: /^Deleted: \d/ }).waitFor();
    await tab.press("Go back…");
    await tab.page.getByRole("button", { name: /^Apply [\d,]+ changes/ }).click();
    await tab.page.getByRole("link", { name: "Check the tree, and close it" }).waitFor();
    const contents = original.filter((line) => /^[\da-f]{64} +\.\/packages-/.test(line));
    assert.deepEqual(onlyIn(contents, await stateOf(SHARE)).slice(0, 20), []);
    assert.deepEqual(tab.faults, []);
    await tab.page.close();
  });

  await t.test("the exact restore also works on a volume that was rebuilt from the mirror", SLOW, async () => {
    await undoLast();
    await timed("safefile mirror wait");
    await root("systemctl stop safefile-1 safefile-2; find /srv/data /mnt/history/data -mindepth 1 -delete");
    await timed(codeOf("docs/reference/rebuilds.md", "runuser").replace(/( -[uo]) safefile /g, "$1 alice "));
    await assertRuined();
    await eventually(async () => assert.ok((await admin("safefile incidents --unresolved")).includes(command)));
    await timed(exact);
    await assertAsItWas();
    await admin(`${/`(safefile close-incident \w+)`/.exec(alarm)![1]}; safefile status --check; safefile verify`);
    assert.deepEqual(await openIncidents(), []);
  });
});
