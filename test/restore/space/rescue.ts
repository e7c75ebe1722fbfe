/** An attack on a tight disk, and the way back by the printed commands alone. The replica is not root. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { hash, randomBytes } from "node:crypto";
import fs from "node:fs";
import { type TestContext, test } from "node:test";
import { CaptureState } from "@safefile/client";
import { until } from "../../../services/model/async/waiting.js";
import { whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { GlusterFs } from "../../network/glusterfs.js";
import { mountOnTwoHosts } from "../../network/shared-volume.js";
import { all } from "../../support/all.js";
import { Cleanup } from "../../support/cleanup.js";
import { safefile } from "../../support/cli.js";
import { giveToOrdinaryUser } from "../../support/ordinary-user.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { connect } from "../../support/world.js";
import { whyNoCell } from "../../tour/cell.js";

const FILES = 120;
const JPEG = Buffer.from("ffd8ffe0", "hex");
const PATIENCE = { msMax: 60_000, pauseMs: 100 };

const encrypt = (file: string) => fs.writeFileSync(file, randomBytes(fs.statSync(file).size), { flag: "r+" });

export const ATTACKS = {
  overwritten: encrypt,
  "encrypted and renamed": (file: string) => {
    encrypt(file);
    fs.renameSync(file, `${file}.locked`);
  },
  deleted: (file: string) => fs.rmSync(file),
};

export interface Row {
  readonly on: "ext4" | "xfs" | "glusterfs";
  readonly percent: number;
  readonly attack: keyof typeof ATTACKS;
  /** The attacker also takes the last block. */
  readonly fills?: boolean;
  readonly kills?: boolean;
}

export function testRescue(row: Row): void {
  const { on, percent, attack, fills, kills } = row;
  const more = `${fills ? ", the disk is filled" : ""}${kills ? ", the restore is killed" : ""}`;
  const skip = on === "glusterfs" ? whyNoCell(on) || whyNoDisk("ext4") : whyNoDisk(on);
  test(`${percent} % of ${on} are ${attack}${more}: every byte comes back`, { skip, timeout: 300_000 }, (t) =>
    rescue(t, row),
  );
}

async function volumeOn(cleanup: Cleanup, on: Row["on"], percent: number): Promise<string> {
  // On a smaller disk, the journal and the reserve leave no space for a capture of 43 %. XFS has a log of 64 MiB.
  const sizeMiB = (percent > 35 ? 480 : 200) + (on === "xfs" ? 100 : 0);
  const { live } = SmallDisk.make(cleanup, on === "xfs" ? on : "ext4", { sizeMiB });
  if (on !== "glusterfs") return live;
  return (await mountOnTwoHosts(cleanup, (own, hosts) => GlusterFs.start(own, hosts, live))).volume.mounts[0]!;
}

const digestsIn = (top: string) =>
  fs
    .readdirSync(top)
    .sort()
    .map((name) => `${name} ${hash("sha256", fs.readFileSync(`${top}/${name}`))}`);

async function rescue(t: TestContext, { on, percent, attack, fills, kills }: Row): Promise<void> {
  const cleanup = Cleanup.of(t);
  const volume = await volumeOn(cleanup, on, percent);
  const share = `${volume}/share`;
  const { bavail, bsize } = fs.statfsSync(volume);
  const fileBytes = Math.floor((bavail * bsize * percent) / 100 / FILES);
  const files = Array.from({ length: FILES }, (_, at) => `${share}/${at}.jpg`);
  fs.mkdirSync(share);
  for (const file of files) fs.writeFileSync(file, Buffer.concat([JPEG, randomBytes(fileBytes)]));
  giveToOrdinaryUser(volume);
  const good = digestsIn(share);
  const redis = await startRedis({ cleanup });
  const start = () =>
    startReplica({ cleanup, volume, redis: [redis.url], config: { heartbeatMs: 500, leaseMs: 3_000 } });
  let replica = await start();
  const run = (command: string) => safefile(command.split(" ").slice(1), replica);
  const succeeds = async (command: string) => {
    const { code, stdout, stderr } = await run(command);
    assert.equal(code, 0, `${command}\n${stdout.slice(-500)}${stderr}${replica.logs().slice(-3_000)}`);
  };
  const { client } = connect(cleanup, replica);
  await succeeds("safefile capture share --every 2s --keep-daily 7");
  const lastCapture = async () => (await client.captures.schedules())[0]?.lastCapture;
  const isCaptured = async () => (await lastCapture())?.progress?.state === CaptureState.SUCCEEDED;
  assert(await until(PATIENCE, isCaptured), `no capture succeeds: ${replica.logs().slice(-2_000)}`);
  assert.equal(/^WARNING .*--make-room/m.test((await run("safefile status share")).stdout), percent > 33);

  for (const file of files) ATTACKS[attack](file);
  if (fills)
    execFileSync("sh", ["-c", "for n in 1 2 3; do cat /dev/urandom >> junk; sync -f .; done"], {
      cwd: share,
      stdio: "ignore",
    });
  const alarm = await until(
    PATIENCE,
    async () => (await all(client.incidents({ unresolvedOnly: true }))).find((each) => each.alarm)?.alarm,
  );
  assert(alarm, `no alarm opens: ${replica.logs().slice(-2_000)}`);

  const damaged = digestsIn(share);
  let command = alarm.command;
  if ((await run(`${command} --dry-run`)).code !== 0) {
    const { stderr } = await run(command);
    assert.deepEqual(digestsIn(share), damaged, "a restore that does not fit changes nothing");
    assert(fills || (percent > 33 && attack !== "deleted"), stderr);
    command = `${/`(safefile restore .* --make-room)`/.exec(stderr)?.[1] ?? assert.fail(stderr)} --yes`;
  }
  if (kills) {
    const watcher = fs.watch(share, () => replica.signal("SIGKILL"));
    cleanup.defer(() => watcher.close());
    await run(`${command} --no-watch`);
    await replica.exited;
    watcher.close();
    replica = await start();
    command = `safefile jobs watch ${/^\w{26}(?!.* capture )/m.exec((await run("safefile jobs")).stdout)}`;
  }
  if (fills) {
    // A rescue does not drop the junk, which may be somebody's work.
    assert.match((await run(command)).stderr, /give --delete-extra in place of --rescue/);
    assert.deepEqual(digestsIn(share), damaged);
    command = command.replace("--rescue", "--delete-extra");
  }
  await succeeds(command);
  assert.deepEqual(digestsIn(share), good);
  await succeeds("safefile verify");
}
