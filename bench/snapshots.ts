/**
 * What a volume's other snapshots cost the work on one tree. Two volumes get generated records, ten snapshots and ten
 * captured states for each tree, and take the same calls in turns. It fails if a call costs more than twice as much in
 * the larger one, or if its replica passes the memory limit.
 */

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { appendFileSync, mkdirSync, readFileSync } from "node:fs";
import { SafefileClient } from "@safefile/client";
import { ulid } from "ulid";
import { SnapshotService } from "#gen/snapshot_service_pb.js";
import { catalogFrom } from "../services/history/catalog/edit.js";
import { Manifests } from "../services/history/manifest/manifests.js";
import { type IncarnationId, operationId } from "../services/model/operation.js";
import { PosixVolume } from "../services/volume/posix.js";
import { snapshotOf, stateAt } from "../test/history/catalog/fixture.js";
import { Cleanup } from "../test/support/cleanup.js";
import { startRedis } from "../test/support/redis.js";
import { type Replica, startReplica } from "../test/support/replica.js";
import { tempVolume } from "../test/support/volume.js";

const COUNTS = [1_000, 100_000];
const ROUNDS = Number(process.env.ROUNDS ?? 20);
const STARTS = 2;
const RATIO_MAX = 2;
const MEMORY_MIB_MAX = 512;

const upTo = (count: number): number[] => Array.from({ length: count }, (_, at) => at + 1);
/** Spread over the keys of the catalog, so that each round reads tables that no cache has. */
const treeOf = (count: number, round: number): string => `w/${(round * 7_919) % (count / 10)}`;

async function generate(root: string, count: number): Promise<void> {
  const volume = await PosixVolume.open(root, "local", assert.ifError);
  const incarnation = ulid() as IncarnationId;
  let sequence = 0;
  const manifests = new Manifests(volume, () => operationId(incarnation, ++sequence));
  // The rounds add the others, up to the limit of a volume.
  const snapshots = upTo(count - ROUNDS).map((id) =>
    snapshotOf(id, `w/${id % (count / 10)}`, { name: randomUUID(), requestId: randomUUID(), generation: 0 }),
  );
  const statesOf = (tree: number) => upTo(10).map((at) => stateAt(1_700_000_000_000 + count * at + tree));
  const trees = upTo(count / 10).map((tree) => ({ path: `w/${tree - 1}`, exclude: [], states: statesOf(tree) }));
  await manifests.update((now) => ({ ...now, catalog: catalogFrom(snapshots, trees) }));
  await volume.close();
}

/** The processor time of all threads, in ms. */
function usedMs({ pid }: Replica): number {
  const fields = readFileSync(`/proc/${pid}/stat`, "utf8").split(") ")[1]!.split(" ");
  return 10 * (Number(fields[11]) + Number(fields[12]));
}

const peakMibOf = ({ pid }: Replica): number =>
  Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]) >> 10;

async function prepare(cleanup: Cleanup, count: number) {
  const [volume, mirror] = [await tempVolume(cleanup), await tempVolume(cleanup)];
  const site = { cleanup, volume, redis: [(await startRedis({ cleanup })).url] };
  await (await startReplica(site)).stop();
  await generate(volume, count);
  const config = { mirrorUrl: `file://${mirror}`, mirrorMs: 86_400_000 };
  const costs = new Map<string, number>();
  const add = (row: string, ms: number) => costs.set(row, (costs.get(row) ?? 0) + ms);
  for (const _ of upTo(STARTS)) {
    const started = await startReplica(site);
    add("start", (usedMs(started) * ROUNDS) / STARTS);
    await started.stop();
  }
  const replica = await startReplica({ ...site, config });
  const client = cleanup.closing(new SafefileClient({ address: replica.address }));
  await client.waitForMirror({ deadlineMs: 120_000 });
  const timed = async (row: string, work: () => Promise<unknown>): Promise<void> => {
    const beforeMs = usedMs(replica);
    await work();
    add(row, usedMs(replica) - beforeMs);
  };
  const round = async (at: number): Promise<void> => {
    const tree = treeOf(count, at);
    const snapshot = randomUUID();
    mkdirSync(`${volume}/${tree}`, { recursive: true });
    for (const name of ["a", "b", "c"]) appendFileSync(`${volume}/${tree}/${name}`, `${at}\n`);
    await timed("snapshot", () => client.snapshots.create(tree, snapshot));
    await timed("20 writes", async () => {
      for (const each of upTo(20)) await client.write(`${tree}/a`, `${each}`);
    });
    await timed("restore", () => client.runRestore(tree, { tree: true, asOf: { snapshot }, deleteExtra: true }));
    await timed("prune", () => client.applyRetention({ path: tree }));
    await timed("shipment", () => client.waitForMirror({ deadlineMs: 120_000 }));
  };
  return { costs, round, replica, client };
}

const cleanup = new Cleanup();
try {
  const sites = await Array.fromAsync(COUNTS, (count) => prepare(cleanup, count));
  for (const at of upTo(ROUNDS)) for (const { round } of sites) await round(at);
  const [few, many] = sites as [(typeof sites)[number], (typeof sites)[number]];
  const lines = [
    `| processor time of the replica | ${COUNTS.join(" snapshots | ")} snapshots | ratio |`,
    "|---|---|---|---|",
  ];
  for (const [row, ms] of few.costs) {
    const ratio = many.costs.get(row)! / ms;
    lines.push(
      `| ${row} | ${(ms / ROUNDS).toFixed(0)} ms | ${((ratio * ms) / ROUNDS).toFixed(0)} ms | ${ratio.toFixed(2)} |`,
    );
    if (ratio > RATIO_MAX) process.exitCode = 1;
  }
  // The calls about the whole volume read all records, so only their memory is judged.
  await assert.rejects(many.client.call(SnapshotService.method.listSnapshots, {}), { reason: "LIMIT_EXCEEDED" });
  const beganMs = performance.now();
  assert.equal((await many.client.snapshots.list()).length, COUNTS[1]);
  lines.push(`| list of all, by the clock | | ${(performance.now() - beganMs).toFixed(0)} ms | |`);
  await Array.fromAsync(many.client.captures.status(""));
  const peaks = sites.map(({ replica }) => peakMibOf(replica));
  if (Math.max(...peaks) > MEMORY_MIB_MAX) process.exitCode = 1;
  process.stdout.write(`${lines.join("\n")}\n| peak of memory | ${peaks.join(" MiB | ")} MiB | |\n`);
} finally {
  await cleanup.end();
}
