/** Jobs of every kind outlast their replicas. */

import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { collect } from "../clients/fake-server.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { Guarded } from "../system/guarded.js";
import { KINDS, type Kind } from "./kinds.js";

const RULES = 'permit (principal in Safefile::Group::"team", action, resource in Safefile::Path::"top");';
const CONFIG = { heartbeatMs: 200, leaseMs: 4_000, volumeLeaseMs: 0, lockTtlMsMax: 3_600_000, drainMs: 500 };

async function stuckJob(t: TestContext, kind: Kind) {
  const cleanup = Cleanup.of(t);
  const site = await Guarded.prepare(cleanup, RULES, { amy: ["team"], bob: ["team"] });
  const start = async (more = {}) => {
    const replica = await site.start({ ...CONFIG, treeBatchEntriesMax: 3, ...more });
    const as = (token: string) =>
      cleanup.closing(new SafefileClient({ address: replica.address, token, deadlineMs: 120_000 }));
    return { replica, amy: as("amy"), bob: as("bob") };
  };
  const first = await start();
  const job = await kind.stuck(first.amy, site.volume);
  /** Starts a replica, and waits until it has the job. */
  const successor = async () => {
    const next = await start();
    await until(async () => (await kind.get(next.amy, job.id)).incarnation === next.replica.incarnation);
    return next;
  };
  const ended = async (client: SafefileClient) => {
    await until(async () => (await kind.get(client, job.id)).state !== "RUNNING");
    return await kind.get(client, job.id);
  };
  return { first, job, start, successor, ended };
}

for (const kind of KINDS) {
  test(`a ${kind.noun} goes on after a drain and a kill, and does everything once`, async (t) => {
    const { first, job, start, successor, ended } = await stuckJob(t, kind);
    assert.equal((await first.replica.stop()).code, 0);
    const second = await successor();
    assert.equal(await job.repeat(second.amy), job.id);
    await second.replica.kill();
    const { amy, replica } = await start();
    await job.free(amy);
    const { state, takeovers, incarnation } = await ended(amy);
    assert.deepEqual([state, takeovers, incarnation], ["SUCCEEDED", 2, replica.incarnation]);
    await job.check(amy, true);
  });

  test(`only its caller cancels a ${kind.noun}, through any replica, and a frozen runner that wakes changes nothing`, async (t) => {
    const { first, job, start, ended } = await stuckJob(t, kind);
    const { amy, bob } = await start({ incarnationDeadMs: 2_000 });
    for (const call of [kind.get, kind.cancel])
      await assert.rejects(call(bob, job.id), { reason: kind.reason, status: "NOT_FOUND" });
    assert.deepEqual([(await collect(kind.list(bob))).length, (await collect(kind.list(amy))).length], [0, 1]);
    assert.equal((await kind.get(amy, job.id)).incarnation, first.replica.incarnation);
    first.replica.signal("SIGSTOP");
    await kind.cancel(amy, job.id);
    const end = await ended(amy);
    assert.deepEqual([end.state, end.takeovers], ["CANCELLED", 1]);
    await job.free(amy);
    first.replica.signal("SIGCONT");
    await first.replica.exited;
    assert.deepEqual(await kind.get(amy, job.id), end);
    await job.check(amy, false);
  });

  test(`a ${kind.noun} fails when its second runner in a row dies, and a drain does not count`, async (t) => {
    const { first, job, successor, ended } = await stuckJob(t, kind);
    let runner = first;
    for (const end of ["stop", "kill", "kill"] as const) {
      assert.equal((await kind.get(runner.amy, job.id)).state, "RUNNING");
      await runner.replica[end]();
      runner = await successor();
    }
    const { state, error } = await ended(runner.amy);
    assert.equal(state, "FAILED");
    assert.match(error?.message ?? "", /Two replicas in a row died/);
    await job.free(runner.amy);
    await job.check(runner.amy, false);
  });
}
