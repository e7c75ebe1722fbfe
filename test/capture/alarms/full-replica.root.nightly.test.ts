import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { CaptureState } from "@safefile/client";
import { until } from "../../../services/model/async/waiting.js";
import { whyNoDisk } from "../../faults/disk.js";
import { SmallDisk } from "../../faults/small-disk.js";
import { Cleanup } from "../../support/cleanup.js";
import { exitsWith, safefile } from "../../support/cli.js";
import { giveToOrdinaryUser } from "../../support/ordinary-user.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { connect } from "../../support/world.js";

const WAIT = { msMax: 30_000, pauseMs: 100 };

for (const on of ["ext4", "xfs"] as const)
  test(`I20: a replica records and closes an alarm on ${on} without a free block`, {
    skip: whyNoDisk(on),
  }, async (t) => {
    const cleanup = Cleanup.of(t);
    const disk = SmallDisk.make(cleanup, on);
    const volume = `${disk.live}/volume`;
    mkdirSync(`${volume}/share`, { recursive: true });
    for (let at = 0; at < 20; at++) writeFileSync(`${volume}/share/${at}`, `good work ${at}`);
    giveToOrdinaryUser(volume);
    const { url } = await startRedis({ cleanup });
    const replica = await startReplica({ cleanup, volume, redis: [url] });
    const { client } = connect(cleanup, replica);
    assert.equal((await safefile(["capture", "share", "--every", "4s"], replica)).code, 0);
    const lastCapture = async () => (await client.captures.schedules())[0]?.lastCapture;
    assert(await until(WAIT, async () => (await lastCapture())?.progress?.state === CaptureState.SUCCEEDED));

    // The replica must not see the damage while there is still space.
    replica.signal("SIGSTOP");
    rmSync(`${volume}/share`, { recursive: true });
    disk.fill("blocks");
    replica.signal("SIGCONT");
    const openAlarm = async () =>
      (await Array.fromAsync(client.incidents({ unresolvedOnly: true }))).find(({ alarm }) => alarm);
    const incident = await until(WAIT, openAlarm);
    assert(incident, `no alarm opens: ${replica.logs().slice(-2_000)}`);

    disk.fill("blocks");
    await exitsWith(0, ["close-incident", incident.incidentId], replica);
    assert.notEqual((await openAlarm())?.incidentId, incident.incidentId);
  });
