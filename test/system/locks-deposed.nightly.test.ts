/** What is under way when a lock passes on, with replicas in processes of their own. */
import assert from "node:assert/strict";
import { readdir, readFile, stat } from "node:fs/promises";
import { after, test } from "node:test";
import { SafefileClient, type SafefileError } from "@safefile/client";
import { until } from "../support/eventually.js";
import { acquire, Cluster, exclusive, reasonOf, release } from "./locking.js";

const cluster = new Cluster();
after(() => cluster.cleanup.end());
await cluster.start(2, 1, { SAFEFILE_LOCK_WAIT_MS: "60000" });
const [one, two] = cluster.clients as [SafefileClient, SafefileClient];
const namesIn = (directory: string) => readdir(`${cluster.volume}/${directory}`);

/** A client of the first replica, all of whose changes name the lock. */
function fencedBy(lockId: string): SafefileClient {
  const { address } = cluster.replicas[0]!;
  const client = new SafefileClient({ address, retry: { attemptsMax: 1 }, fencingLockIds: [lockId] });
  cluster.cleanup.defer(() => client.close());
  return client;
}

test("I3: the patch of a frozen replica does not land after the leader's lock has expired and passed on", async () => {
  const [replica] = cluster.replicas;
  await one.upload("table", Buffer.alloc(32 * 1024 * 1024, "table "));
  const isCopying = async () => {
    const staging = `.safefile/staging/${replica!.incarnation}`;
    const sizes = (await namesIn(staging)).map((name) => stat(`${cluster.volume}/${staging}/${name}`));
    return (await Promise.allSettled(sizes)).some((each) => each.status === "fulfilled" && each.value.size > 0);
  };
  // The freeze may come too late, after the commit.
  for (let round = 0; round < 20; round++) {
    const { lockId } = await acquire(one, [exclusive("leader")], { waitMs: 20_000 });
    let isOver = false;
    const edit = { offset: 0, length: 3, data: Buffer.from(`${round}`.padEnd(3)) };
    const patching = reasonOf(one.patch("table", [edit], { fencingLockIds: [lockId] })).finally(() => (isOver = true));
    while (!isOver && !(await isCopying()));
    replica!.signal("SIGSTOP");
    await two.locks.renew(lockId, { ttlMs: 50 });
    const next = await acquire(two, [exclusive("leader")], { waitMs: 20_000 });
    const found = await readFile(`${cluster.volume}/table`);
    replica!.signal("SIGCONT");
    const outcome = await patching;
    assert.ok(found.equals(await readFile(`${cluster.volume}/table`)), `it has landed in the next term: ${outcome}`);
    await release(two, next);
    if (outcome !== "OK") return assert.equal(outcome, "LOCK_LOST");
  }
  assert.fail("no change was met under way");
});

test("I3: a job under a lock changes nothing once a further lock that it names has passed on", async () => {
  const { operationId } = await one.write("tree/file", "good");
  await one.write("tree/file", "bad");
  const outer = await acquire(one, [exclusive("outer")]);
  const { lockId } = await acquire(one, [exclusive("inner")]);
  const obstacle = await acquire(two, [exclusive("tree/file")]);
  const leader = fencedBy(outer.lockId);
  const restoring = leader.runRestore("tree", { tree: true, asOf: { operation: operationId }, lockId });
  const removing = leader.treeJobs.run({ action: "remove", path: "tree" }, { lockId });
  const ended = Promise.all([restoring.catch((error: SafefileError) => error.metadata.failure_reason), removing]);
  await until("both jobs wait", async () => (await two.locks.waitGraph()).edges.length >= 2);
  await release(two, outer);
  await acquire(two, [exclusive("outer")]);
  await release(two, obstacle);
  const [restoreFailure, { error }] = await ended;
  assert.equal(restoreFailure, "LOCK_LOST");
  assert.match(error?.message ?? "", new RegExp(`The lock ${outer.lockId} (has )?ended`));
  assert.equal(await readFile(`${cluster.volume}/tree/file`, "utf8"), "bad");
});
