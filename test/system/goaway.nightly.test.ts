import assert from "node:assert/strict";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { LockService, SafefileClient } from "@safefile/client";
import { until } from "../../services/model/async/waiting.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect } from "../support/world.js";

/** The replica pings every 30 seconds, which is no setting. */
const PAST_KEEPALIVE_MS = 33_000;
const PATIENT_MS = 300_000;

test("calls that outlast a GOAWAY survive the keepalive of both ends", async (t) => {
  const cleanup = Cleanup.of(t);
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const start = () => startReplica({ cleanup, volume, redis: [redis.url], config: { lockWaitMs: PATIENT_MS } });
  const { client: holder } = connect(cleanup, await start());
  const { address, incarnation } = await start();
  const channelOptions = { "grpc.keepalive_time_ms": 1_000 };
  const client = new SafefileClient({ address, channelOptions, deadlineMs: PATIENT_MS, retry: { attemptsMax: 1 } });
  cleanup.defer(() => client.close());

  const lock = await holder.locks.hold({ path: "held" });
  const writing = client.write("held", "late");
  await until({ pauseMs: 20 }, async () => (await holder.call(LockService.method.getWaitGraph, {})).edges.length > 0);
  const [drained] = await Promise.all([
    client.drain(incarnation, "maintenance", { drainWaitMs: PATIENT_MS }),
    writing,
    sleep(PAST_KEEPALIVE_MS).then(() => lock.release()),
  ]);
  assert.equal(drained.operationsFinished, 1n);
  assert.equal((await holder.readText("held")).text, "late");
});
