/** A job that is only started goes on after its caller has released a lock, and stops if the caller has lost one. */
import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { buffer } from "node:stream/consumers";
import { after, test } from "node:test";
import { RecoveryService } from "#gen/recovery_service_pb.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { eventually } from "../support/eventually.js";
import { connect, startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const { client, replica, volume } = await startWorld(cleanup);
const { client: other } = connect(cleanup, replica);

interface Ended {
  readonly error?: { readonly message: string } | undefined;
}

/** Gives `top/a` the content "new". Returns a function that starts a job, which replaces or removes that file. */
type Prepare = (top: string) => Promise<() => Promise<() => Promise<Ended>>>;

const ofRestore = ({ restoreId }: { restoreId: string }) => {
  return async () => {
    await all(other.watchRestore(restoreId));
    return await other.getRestore(restoreId);
  };
};

const JOBS: Record<string, Prepare> = {
  restore: async (top) => {
    const { operationId: operation } = await other.write(`${top}/a`, "old");
    await other.write(`${top}/a`, "new");
    return async () => ofRestore(await client.startRestore(top, { tree: true, asOf: { operation } }));
  },
  undo: async (top) => {
    await other.write(`${top}/a`, "old");
    await other.write(`${top}/a`, "new", { labels: { run: top } });
    return async () => ofRestore(await client.undo(top, { labels: { run: top } }));
  },
  import: async (top) => {
    await other.write(`${top}/a`, "old");
    const archive = await buffer(await other.exportTree(top));
    await other.write(`${top}/a`, "new");
    return async () => ofRestore(await client.importTree(top, archive, { stripComponents: 1 }));
  },
  deletion: async (top) => {
    await other.write(`${top}/a`, "new");
    return async () => {
      const { jobId } = await client.treeJobs.start({ action: "remove", path: top });
      return async () => (await all(other.treeJobs.watch(jobId))).at(-1) as Ended;
    };
  },
};

const endOf = ({ error }: Ended): string =>
  error?.message.replace(/^The lock \S+ (has )?ended.*/, "lock lost") ?? "succeeded";

const isUnchanged = (top: string): boolean =>
  existsSync(`${volume}/${top}/a`) && readFileSync(`${volume}/${top}/a`, "utf8") === "new";

const untilAwaited = (path: string) =>
  eventually(async () => assert((await all(other.locks.list({ path }))).some(({ waiters }) => waiters.length > 0)));

for (const [kind, prepare] of Object.entries(JOBS)) {
  for (const isLost of [true, false])
    test(`I3: ${kind}: the job ${isLost ? "stops when its lock is lost" : "goes on after a release"}`, async () => {
      const top = `${kind}-${isLost}`;
      const start = await prepare(top);
      const rival = await other.locks.acquire(`${top}/a`);
      const end = await client.locks.withLock("leader", async ({ lockId }) => {
        const started = await start();
        await untilAwaited(`${top}/a`);
        if (isLost) await other.locks.break(lockId, "a test");
        return started;
      });
      const next = await other.locks.acquire("leader");
      await other.locks.release(rival.lockId);
      const ended = await end();
      await other.locks.release(next.lockId);
      assert.deepEqual([endOf(ended), isUnchanged(top)], isLost ? ["lock lost", true] : ["succeeded", false]);
    });

  test(`${kind}: the job waits for its caller's own lock, and runs while another one is held`, async () => {
    const top = `${kind}-own`;
    const start = await prepare(top);
    await client.locks.withLock("leader", async () => {
      const end = await client.locks.withLock(`${top}/a`, async () => {
        const started = await start();
        await untilAwaited(`${top}/a`);
        return started;
      });
      assert.deepEqual([endOf(await end()), isUnchanged(top)], ["succeeded", false]);
    });
  });
}

test("I3: the release of a lock that has expired does not let its job go on", async () => {
  const { operationId } = await other.write("expired/a", "old");
  await other.write("expired/a", "new");
  const rival = await other.locks.acquire("expired/a");
  const { lockId } = await client.locks.acquire("short", { ttlMs: 2_000 });
  const { restoreId } = await client.call(RecoveryService.method.startRestore, {
    path: "expired/a",
    point: { case: "asOfOperation", value: operationId },
    fencingLockIds: [lockId],
  });
  await eventually(async () => assert.deepEqual(await all(other.locks.list({ path: "short" })), []));
  await client.locks.release(lockId).catch(() => undefined);
  await other.locks.release(rival.lockId);
  assert.deepEqual([endOf(await ofRestore({ restoreId })()), isUnchanged("expired")], ["lock lost", true]);
});
