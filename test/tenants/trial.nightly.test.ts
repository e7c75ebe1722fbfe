/**
 * Many customers on one volume, with two replicas, a mirror and the manual's schedule. Each follows it under a rule of its
 * own, and one more is erased meanwhile.
 */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { globSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { RemainingReason, type SafefileClient, SnapshotRole } from "@safefile/client";
import { processorUs } from "../../bench/processor-time.js";
import { MEMORY_BYTES_DEFAULT } from "../../services/memory/budget.js";
import { upTo } from "../history/kept.js";
import { findingsOf, mirrored, Origin } from "../mirror/rebuild/origin.js";
import { run as job } from "../restore/jobs.js";
import { Cleanup } from "../support/cleanup.js";
import { until } from "../support/eventually.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { customerOf, Tenants } from "../support/tenants.js";
import { connect } from "../support/world.js";
import { placesWith } from "./traces.js";

const CUSTOMERS = Number(process.env.SAFEFILE_TEST_CUSTOMERS ?? 12);
/** Below this size, the replicas' background work outweighs the followers. */
const TIMED_CUSTOMERS_MIN = 500;
const POINTS = 3;
const KEEP = { last: 12, hourly: 24, daily: 14, weekly: 8, monthly: 12 };
const MARKER = "confidential-finding";
const NAME = "diagnosis";
const ERASED = "customers/ada-lovelace";
const OTHERS = upTo(CUSTOMERS).map((each) => `customers/${customerOf(each - 1)}`);

/** The files of a customer at a restore point. All have the same terms. */
const filesOf = (customer: string, point: number): Record<string, string> => ({
  terms: "the same terms for all",
  [customer === ERASED ? `${NAME}.txt` : "record.txt"]: `${customer === ERASED ? MARKER : customer} ${point}`,
  [`derived/${customer === ERASED ? NAME : "page"}-${point}`]: `${customer === ERASED ? MARKER : customer} page`,
});

const restorePoints = async (client: SafefileClient) =>
  (await client.snapshots.list()).filter(({ role }) => role === SnapshotRole.RESTORE_POINT).map(({ name }) => name);

/** A new schedule begins with a capture, so this makes one more restore point without a wait of ten minutes. */
async function nextRestorePoint(client: SafefileClient): Promise<void> {
  const before = await restorePoints(client);
  await client.captures.unschedule("");
  await client.captures.schedule("", 600_000, { keep: KEEP });
  await until(async () => (await restorePoints(client)).length > before.length);
}

async function assertOthersRestore(client: SafefileClient, root: string, points: readonly string[]): Promise<void> {
  for (const [at, value] of points.entries()) {
    const request = { path: "customers", tree: true, targetPath: `restored-${at}` };
    assert.equal((await job(client, { ...request, point: { case: "asOfSnapshot", value } })).state, "SUCCEEDED");
    const restored = path.join(root, request.targetPath);
    assert.deepEqual(readdirSync(restored).sort(), [...OTHERS.map((each) => path.basename(each)), "common"].sort());
    for (const customer of OTHERS)
      for (const [name, text] of Object.entries(filesOf(customer, at + 1)))
        assert.equal(readFileSync(path.join(restored, path.basename(customer), name), "utf8"), text);
  }
}

/** Gives each customer its files, partly from outside and partly through the service, and makes the restore points. */
async function fill({ admin, guarded: { volume } }: Tenants): Promise<string[]> {
  const all = [ERASED, ...OTHERS];
  for (const point of upTo(POINTS)) {
    for (const customer of all) {
      mkdirSync(`${volume}/${customer}/derived`, { recursive: true });
      for (const [name, text] of Object.entries(filesOf(customer, point)))
        if (point === 1 || name.startsWith("derived/")) writeFileSync(`${volume}/${customer}/${name}`, text);
    }
    const records = all.map((customer) => {
      const [name, data] = Object.entries(filesOf(customer, point))[1]!;
      return { action: "write" as const, path: `${customer}/${name}`, data };
    });
    if (point > 1) await admin.changeTree(records);
    await admin.write(`${ERASED}/${NAME}.scan`, Buffer.concat([randomBytes(2_000_000), Buffer.from(MARKER)]));
    await nextRestorePoint(admin);
  }
  return await restorePoints(admin);
}

/** The processor time that the replicas need to bring a change of the common file to that many followers. */
async function costMsOf(tenants: Tenants, followers: number): Promise<number> {
  const usedUs = () => tenants.replicas.reduce((sum, { pid }) => sum + processorUs(pid), 0);
  const rounds = CUSTOMERS < TIMED_CUSTOMERS_MIN ? 1 : 20;
  await tenants.follow(followers);
  await tenants.changeCommonFile();
  const beforeUs = usedUs();
  for (let round = 0; round < rounds; round++) await tenants.changeCommonFile();
  return (usedUs() - beforeUs) / 1_000 / rounds;
}

test(`${CUSTOMERS} customers follow a common file and keep every restore point, while another is erased`, async (t) => {
  const cleanup = Cleanup.of(t);
  const origin = await Origin.make(cleanup);
  const mirror = { mirrorUrl: origin.url, mirrorMs: 86_400_000 };
  const tenants = await Tenants.start(cleanup, CUSTOMERS, { ...mirror, leaseMs: 10_000, incarnationDeadMs: 60_000 });
  const { admin, replicas } = tenants;
  const root = tenants.guarded.volume;
  const points = await fill(tenants);
  await job(admin, { tree: true, dryRun: true, point: { case: "asOfSnapshot", value: points[0]! } });
  await mirrored(admin);
  const [tenthMs, allMs] = [await costMsOf(tenants, Math.ceil(CUSTOMERS / 10)), await costMsOf(tenants, CUSTOMERS)];

  await admin.remove(ERASED, { recursive: true });
  // After a capture, each follower reads its whole state again.
  writeFileSync(`${root}/customers/common/news`, "from outside");
  await admin.captures.run("customers/common");
  const [report] = await Promise.all([
    admin.purge(ERASED, { recursive: true, rewriteSnapshots: true }),
    tenants.changeCommonFile(),
  ]);
  await tenants.changeCommonFile();
  t.diagnostic(
    `a change costs ${allMs} ms, and ${tenthMs} ms with a tenth; the peak is ${tenants.peakBytes >> 20} MiB`,
  );
  assert(tenants.peakBytes <= MEMORY_BYTES_DEFAULT);
  tenants.endFollowing();
  for (const replica of replicas) await replica.stop();

  assert.deepEqual([report.editedSnapshots.slice(0, POINTS), report.unreached], [points, []]);
  const terms = OTHERS.map((each) => `${each}/terms`).sort();
  assert.deepEqual(
    report.remaining.map(({ path, reason, movedOut }) => [path, reason, movedOut]),
    terms.map((path) => [path, RemainingReason.SAME_CONTENT, false]),
  );
  assert(report.mirrorLeaveTime && report.keptNames.every(({ leaveTime }) => leaveTime));
  assert.deepEqual(
    report.keptNames.map(({ place }) => place),
    ["audit", "history/packs"],
  );
  {
    await using served = await origin.serve(root, { ...mirror, audit: "on" });
    await served.client.pruneMirror();
    await mirrored(served.client);
    await served.client.pruneMirror();
  }

  // A rebuild unseals the one state that the mirror has left, and its files.
  const rebuilt = await origin.rebuild();
  assert.equal(readdirSync(`${origin.mirror}/manifests`).length, 1);
  const isUnread = (name: string) => globSync(`${rebuilt.root}/.safefile/**/${name}`).length === 0;
  const packs = readdirSync(`${origin.mirror}/packs`).filter((name) => !name.endsWith(".heads"));
  assert.deepEqual(packs.filter(isUnread), []);
  for (const store of [root, rebuilt.root]) {
    assert.deepEqual(await placesWith(store, MARKER), []);
    assert.deepEqual(await placesWith(store, `${OTHERS[0]} page`), ["history/packs contents"]);
    for (const name of [NAME, path.basename(ERASED)])
      assert.deepEqual(await placesWith(store, name), ["audit", "history/packs receipts"]);
    const redis = [(await startRedis({ cleanup })).url];
    const { client } = connect(cleanup, await startReplica({ cleanup, volume: store, redis }));
    await assertOthersRestore(client, store, store === root ? points : points.slice(0, 1));
    assert.deepEqual(await findingsOf(client), []);
  }
  if (CUSTOMERS >= TIMED_CUSTOMERS_MIN) assert(allMs <= 10 * tenthMs);
});
