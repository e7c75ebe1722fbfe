import assert from "node:assert/strict";
import test, { after } from "node:test";
import { LockService } from "#gen/lock_service_pb.js";
import { all } from "../support/all.js";
import { Cleanup } from "../support/cleanup.js";
import { MAIN, NODE, safefile } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { startWorld } from "../support/world.js";

const cleanup = Cleanup.of({ after });
const { client, replica } = await startWorld(cleanup);
const { locks } = client;

test("a fencing token never falls, in whatever order holders name their paths", async () => {
  let last = 0n;
  for (const paths of [["ledger"], ["ledger"], ["ledger"], ["audit", "ledger"], ["audit"], ["new", "audit"]]) {
    const token = await locks.withLock(paths, async (held) => held.fencingToken);
    assert.ok(token > last, `${paths} got ${token} after ${last}`);
    last = token;
  }
});

test("I5: a change that committed under a lock is answered again after the lock has ended", async () => {
  const { lockId } = await locks.acquire("leader");
  const first = await client.write("report", "x", { lockId, requestId: "once" });
  await locks.release(lockId);
  assert.equal((await client.write("report", "x", { lockId, requestId: "once" })).operationId, first.operationId);
  await assert.rejects(client.write("report", "y", { lockId, requestId: "once" }), { reason: "REQUEST_ID_REUSED" });
  await assert.rejects(client.write("report", "y", { lockId }), { reason: "LOCK_LOST" });
});

test("I5: so is the move or the deletion of a directory", async () => {
  for (const path of ["from/a", "doomed/a"]) await client.write(path, "x");
  const { lockId } = await locks.acquire("leader");
  const move = (requestId: string) => client.move("from", "to", { lockId, requestId });
  const remove = (requestId: string) => client.remove("doomed", { recursive: true, lockId, requestId });
  await move("move");
  await remove("remove");
  await locks.release(lockId);
  await client.write("doomed/later", "x");
  assert.equal((await move("move")).result.replayed, true);
  assert.equal((await remove("remove")).replayed, true);
  for (const call of [move, remove]) await assert.rejects(call("new"), { reason: "LOCK_LOST" });
  assert.equal((await client.stat("doomed/later")).sizeBytes, 1n);
});

test("I3: an outer lock that ends while a change waits for its lease fences that change", async () => {
  const rival = await locks.acquire("contested");
  await locks.withLock("outer", (outer) =>
    locks.withLock("inner", async () => {
      const refused = assert.rejects(client.write("contested", "x"), { reason: "LOCK_LOST" });
      await eventually(async () => assert.equal((await all(locks.list({ path: "contested" })))[0]?.waiters.length, 1));
      await locks.break(outer.lockId, "a test");
      await locks.release(rival.lockId);
      await refused;
    }),
  );
  await assert.rejects(client.stat("contested"), { reason: "PATH_NOT_FOUND" });
});

test("a task that outlives its block is fenced if the lock was lost, and other work never is", async () => {
  for (const isLost of [true, false]) {
    const ended = Promise.withResolvers<void>();
    const { late } = await locks.withLock("leader", async ({ lockId }) => {
      if (isLost) await locks.break(lockId, "a test");
      return { late: ended.promise.then(() => client.write("late", "x")) };
    });
    await client.write("other", "x");
    ended.resolve();
    await (isLost ? assert.rejects(late, { reason: "LOCK_LOST" }) : late);
  }
});

test("a lost outer lock fences large transactions, trees, pins and streams of writes", async () => {
  await client.write("tree/a", "x");
  await locks.withLock("outer", (outer) =>
    locks.withLock("inner", async () => {
      await locks.break(outer.lockId, "a test");
      const lost = { reason: "LOCK_LOST" };
      await assert.rejects(client.changeTree([{ action: "remove", path: "tree/a" }]), lost);
      await assert.rejects(client.remove("tree", { recursive: true }), lost);
      await assert.rejects(client.treeJobs.run({ action: "remove", path: "tree" }), lost);
      await assert.rejects(client.pin("tree/a", 1), lost);
      const [answer] = await all(client.writeMany([{ path: "tree/a", data: "y" }]));
      assert.equal(answer?.error?.reason, "LOCK_LOST");
    }),
  );
});

test("a lost outer `lock --run` fences the commands of an inner one", async () => {
  const command = `${NODE} ${MAIN}`;
  const inner = `${command} break-lock $OUTER --reason test && ${command} mkdir /nested --json`;
  const outer = `OUTER=$SAFEFILE_LOCK_ID ${command} lock /inner --run '${inner}'`;
  const { stdout, stderr } = await safefile(["lock", "/outer", "--run", outer], { address: replica.address });
  assert.match(stdout + stderr, /LOCK_LOST/);
  await assert.rejects(client.stat("nested"), { reason: "PATH_NOT_FOUND" });
});

test("a program that has restarted under another pid gets its lock back by the request id", async () => {
  const acquire = (processName: string) =>
    client.call(LockService.method.acquireLock, { targets: [{ path: "mine" }], requestId: "mine", processName });
  const { lock } = await acquire("job@host:1");
  assert.equal(lock?.owner?.name, "job@host:1");
  assert.equal((await acquire("job@host:2")).lock?.lockId, lock.lockId);
});

test("two named owners do not share a lock by one request id", async () => {
  await locks.acquire("named", { requestId: "named", owner: "job@host:1" });
  await assert.rejects(locks.acquire("named", { requestId: "named", owner: "job@host:2" }), {
    reason: "REQUEST_ID_REUSED",
  });
});
