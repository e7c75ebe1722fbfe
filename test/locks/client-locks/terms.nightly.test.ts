import assert from "node:assert/strict";
import { test } from "node:test";
import { durationFromMs, durationMs } from "@bufbuild/protobuf/wkt";
import { FileOpsService } from "#gen/file_ops_service_pb.js";
import { type AcquireLockResponse, LockService } from "#gen/lock_service_pb.js";
import { Cleanup } from "../../support/cleanup.js";
import { ask } from "../../support/raw.js";
import { startWorld } from "../../support/world.js";

const { acquireLock, renewLock } = LockService.method;

test("the first term of a lock, and the end of a wait", async (t) => {
  const { raw, replica } = await startWorld(Cleanup.of(t));
  const request = (path: string, firstMs: number, waitMs: number, requestId = "") =>
    ask(acquireLock, {
      targets: [{ path }],
      firstTtl: durationFromMs(firstMs),
      lockWait: durationFromMs(waitMs),
      requestId,
    });
  const acquire = async (...asked: Parameters<typeof request>) => {
    const { code, message, messages } = await raw.send(request(...asked));
    assert.equal(code, "OK", message);
    const { lock, ttl } = messages[0] as AcquireLockResponse;
    return { lockId: lock!.lockId, ttl: ttl! };
  };

  await t.test("a lock that is never renewed ends after its first term", async () => {
    const left = await acquire("left", 100, 0);
    assert.equal(durationMs(left.ttl), 30_000);
    await raw.send(ask(FileOpsService.method.writeFile, { path: "left" }));
    assert.equal((await raw.send(ask(renewLock, left))).info?.reason, "LOCK_LOST");
    assert.deepEqual((await raw.send(request("left", -1_000, 0))).fields, ["first_ttl"]);
  });

  await t.test("a repeated request may have another wait and first term, and shortens nothing", async () => {
    const kept = await acquire("kept", 1_500, 0, "one");
    assert.equal((await raw.send(ask(renewLock, kept))).code, "OK");
    assert.deepEqual(await acquire("kept", 1, 5_000, "one"), kept);
  });

  await t.test("a wait that is longer than the deadline ends with LOCK_TIMEOUT", async () => {
    const { writeFile, appendFile } = FileOpsService.method;
    const change = { path: "kept", data: Buffer.from("x") };
    const calls = [request("kept", 0, 60_000), ask(writeFile, change), ask(appendFile, change)];
    for (const { info } of await Promise.all(calls.map((call) => raw.send(call, { deadlineMs: 2_500 }))))
      assert.deepEqual([info?.reason, info?.metadata.outcome], ["LOCK_TIMEOUT", "NOT_COMMITTED"]);
  });

  await t.test("a drain does not wait for a waiter", async () => {
    const waiting = raw.send(request("kept", 0, 5_000));
    await raw.send(request("kept", 0, 100));
    process.kill(replica.pid, "SIGTERM");
    assert.equal((await waiting).info?.reason, "REPLICA_DRAINING");
  });
});
