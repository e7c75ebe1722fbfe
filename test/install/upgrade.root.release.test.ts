/** Follows the upgrade of docs/backup-and-upgrade.md on a host that was set up with the archive of 0.7.0. */
import assert from "node:assert/strict";
import test from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { VERSION } from "../../services/model/version.js";
import { WAITING } from "../migration/previous.js";
import { COMMITS } from "../redis/first-version.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { tempVolume } from "../support/volume.js";
import { newHost, whyNoHost } from "./host.js";
import { codeOf, outside, SLOW, shell } from "./machine.js";
import { productionCommands } from "./production.js";

const PAGE = "docs/backup-and-upgrade.md";
const MIGRATION_PAGE = "docs/reference/upgrades.md";
/** After this time a replica's idle threads have ended, so that it loads their code again. */
const THREADS_END_MS = 35_000;

async function buildPrevious(cleanup: Cleanup): Promise<string> {
  const clone = await tempVolume(cleanup);
  const script = 'git archive "$1" | tar -xC "$2"; make -C "$2" packages ONLY=archive';
  await shell(script, { env: outside() }, COMMITS["0.7.0"], clone);
  return `${clone}/dist/packages`;
}

test("the manual's upgrade touches no running replica", { ...SLOW, skip: whyNoHost() }, async (t) => {
  const cleanup = Cleanup.of(t);
  const previous = process.env.SAFEFILE_TEST_PREVIOUS_PACKAGES ?? (await buildPrevious(cleanup));
  const { root, disk } = await newHost(cleanup);
  // The new command refuses old replicas.
  let installed = "/opt/safefile-0.7.0";
  const admin = (script: string) => root(`export PATH=${installed}/bin:$PATH; cd /root\n${script}`);
  await shell('cp "$1"/safefile-0.7.0-linux-*.tar.gz "$2/mnt"', {}, previous, disk);
  await root("mkdir /mnt/second /mnt/history");
  for (const command of productionCommands()) await root(`PACKAGES=/mnt; ${command.replace(VERSION, "0.7.0")}`);

  let rounds = 0;
  const snapshot = (flags = "") =>
    admin(`seq ${++rounds} 30000 >/srv/data/file; safefile snapshot create / round-${rounds} ${flags}`);
  const atEachReplica = async () => {
    for (const port of [7420, 7421])
      await snapshot(
        `--address 127.0.0.1:${port} --ca /etc/safefile/ca.pem --token-file /etc/safefile/admin/safefile/admin.token`,
      );
  };
  const directories = () =>
    root("for at in 1 2; do readlink /proc/$(</run/safefile-$at.pid)/exe | cut -d/ -f3; done | uniq");
  const underLoad = async (script: string, hasPause = false) => {
    let isOver = false;
    const load = async () => {
      while (!isOver)
        await snapshot().catch((error: Error) => {
          // As the manual says, the command does not wait for the end of the pause.
          if (!hasPause || !/^exit [56]$/m.test(error.message)) throw error;
        });
    };
    await Promise.all([root(script).finally(() => (isOver = true)), load()]);
  };

  await atEachReplica();
  await Promise.all([root(codeOf(PAGE, "tar -C /opt")), sleep(THREADS_END_MS)]);
  await atEachReplica();
  assert.equal(await directories(), "safefile-0.7.0");
  await root(codeOf(MIGRATION_PAGE, "restart --no-block"));
  await until(async () => (await root("cat /var/log/journal.txt")).includes(WAITING));
  await snapshot();
  await underLoad(codeOf(MIGRATION_PAGE, "systemctl restart safefile-2"), true);
  installed = "/opt/safefile";
  await root("rm -r /opt/safefile-0.7.0");
  assert.equal(await directories(), `safefile-${VERSION}`);
  await atEachReplica();

  // The next upgrade, within the format: the same archive unpacks under another name, and only the link changes.
  await root(`export TAR_OPTIONS=--transform=s/^safefile-${VERSION}/safefile-next/\n${codeOf(PAGE, "tar -C /opt")}`);
  assert.equal(await directories(), `safefile-${VERSION}`);
  await underLoad(codeOf(PAGE, "systemctl restart $unit"));
  await root(`rm -r /opt/safefile-${VERSION}`);
  assert.equal(await directories(), "safefile-next");
  await atEachReplica();

  await admin("safefile mirror wait; safefile mirror verify; safefile verify");
  for (const round of [1, 3, 5, rounds])
    await admin(`safefile cat file --snapshot round-${round} | cmp - <(seq ${round} 30000)`);
  assert.doesNotMatch(await admin("safefile incidents"), /\bopen\b/);
  // New units follow the link, too.
  await admin(
    "safefile-server init /etc/safefile-new --data /srv/new --listen 127.0.0.1:7520 --metrics 127.0.0.1:9564",
  );
  assert.doesNotMatch(await root("cat /etc/safefile-new/units/*"), /safefile-next/);
});
