/**
 * Snapshots beside transactions and dependent writes, through two replicas that are killed in turn (H17).
 * SAFEFILE_TEST_SNAPSHOTS sets how many each test takes.
 */
import assert from "node:assert/strict";
import { randomInt, randomUUID } from "node:crypto";
import { text } from "node:stream/consumers";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { SafefileClient, SafefileError } from "@safefile/client";
import { readTar } from "../../services/restore/tar/tar-reader.js";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { type Replica, startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";

const SNAPSHOTS = Number(process.env.SAFEFILE_TEST_SNAPSHOTS ?? 6);
const SNAPSHOTS_PER_KILL = Math.min(10, SNAPSHOTS);
const ACCOUNTS = 6;
const BALANCE = 100;
const BANKERS = 2;
const INDEXERS = 2;
/** Compaction and retention run beside the snapshots. */
const CONFIG = { heartbeatMs: 250, incarnationDeadMs: 20_000, leaseMs: 2_000, compactMs: 2_000 };
const PAUSE_MS = 10;
/** The rounds of each caller beside one snapshot. On a busy machine, more of them would only slow it down further. */
const ROUNDS_MAX = 25;

const numbers = (count: number): number[] => Array.from({ length: count }, (_, at) => at);
const bytesOf = (number: number): Buffer => Buffer.from(String(number));

/** Two replicas, the second of them with a clock that is `aheadMs` off. */
async function startPair(cleanup: Cleanup, aheadMs: number) {
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const script = encodeURIComponent(`const now = Date.now; Date.now = () => now() + ${aheadMs};`);
  const running: { replica: Replica; client: SafefileClient }[] = [];
  const start = async (at: number): Promise<void> => {
    const env: Record<string, string> = at === 1 ? { NODE_OPTIONS: `--import data:text/javascript,${script}` } : {};
    const replica = await startReplica({ cleanup, volume, redis: [redis.url], config: CONFIG, env });
    const client = cleanup.closing(new SafefileClient({ address: replica.address, retry: { attemptsMax: 1 } }));
    running[at] = { replica, client };
  };
  for (const at of [0, 1]) await start(at);
  /** Repeats a call with its request id, at the replicas in turn, until one has answered it for good. */
  const call = async <T>(
    first: number,
    work: (client: SafefileClient, requestId: string) => Promise<T>,
  ): Promise<T> => {
    const requestId = randomUUID();
    for (let at = first; ; at++, await sleep(5 * PAUSE_MS))
      try {
        return await work(running[at % 2]!.client, requestId);
      } catch (error) {
        const isLasting = !(error instanceof SafefileError) || !/^(LOCK_|OUTCOME_|REPLICA_|$)/.test(error.reason ?? "");
        if (isLasting || at > first + 2_000) throw error;
      }
  };
  const restart = async (at: number): Promise<void> => {
    await running[at]!.replica.kill();
    await start(at);
  };
  return { call, restart };
}

type Call = Awaited<ReturnType<typeof startPair>>["call"];

async function transfer(call: Call): Promise<void> {
  const from = randomInt(ACCOUNTS);
  const accounts = [from, (from + 1 + randomInt(ACCOUNTS - 1)) % ACCOUNTS].map((each) => `t/account-${each}`);
  const amount = 1 + randomInt(9);
  const found = await Promise.all(accounts.map((path) => call(randomInt(2), (client) => client.read(path))));
  const steps = found.map(({ bytes, file }, at) => ({
    action: "write" as const,
    path: accounts[at]!,
    data: bytesOf(Number(Buffer.from(bytes)) + (at === 0 ? -amount : amount)),
    etag: file.etag,
  }));
  await call(randomInt(2), (client, requestId) => client.transaction(steps, { requestId })).catch((error) => {
    if (error.reason !== "PRECONDITION_FAILED") throw error;
  });
}

async function filesIn(client: SafefileClient, snapshot: string): Promise<Map<string, number>> {
  const files = new Map<string, number>();
  const archive = (await client.exportTree("t", { asOf: { snapshot } }))[Symbol.asyncIterator]();
  for await (const { path, type, content } of readTar(archive, () => assert.fail("the archive has no end")))
    if (type === "file") files.set(path, Number(await text(content)));
  return files;
}

for (const [clocks, aheadMs] of [
  ["the same clock", 0],
  ["a clock that is an hour off", 3_600_000],
] as const)
  test(`H17: each snapshot has the right sum and no index without its data, through kills and ${clocks}`, async (t) => {
    const { call, restart } = await startPair(Cleanup.of(t), aheadMs);
    const write = (at: number, path: string, number: number) =>
      call(at, (client, requestId) => client.write(path, bytesOf(number), { requestId }));
    await call(0, (client) => client.setRetention([{ path: "", keepLast: 2 }]));
    for (const each of numbers(ACCOUNTS)) await write(each, `t/account-${each}`, BALANCE);
    /** For each indexer, the newest index that was acknowledged. */
    const indexed = numbers(INDEXERS).map(() => 0);
    const index = async (own: number): Promise<void> => {
      const next = indexed[own]! + 1;
      await write(own, `t/data-${own}`, next);
      await write(own + 1, `t/index-${own}`, next);
      indexed[own] = next;
    };
    for (const own of numbers(INDEXERS)) await index(own);

    let isOver = false;
    /** What `indexed` was when each snapshot was asked for. */
    const before: number[][] = [];
    const repeat = async (work: () => Promise<void>): Promise<void> => {
      for (let [rounds, snapshots] = [0, 0]; !isOver; await sleep(PAUSE_MS)) {
        if (snapshots < before.length) [rounds, snapshots] = [0, before.length];
        if (rounds++ < ROUNDS_MAX) await work();
      }
    };
    let kills = 0;
    const takeAll = async (): Promise<void> => {
      let restarting = Promise.resolve();
      for (const each of numbers(SNAPSHOTS)) {
        if (each % SNAPSHOTS_PER_KILL === SNAPSHOTS_PER_KILL >> 1) {
          await restarting;
          // At some step of the snapshot that follows, at its own replica or at the other one.
          restarting = sleep(randomInt(400)).then(() => restart(kills++ % 2));
        }
        before.push([...indexed]);
        await call(randomInt(2), (client, requestId) => client.snapshots.create("t", `s${each}`, { requestId }));
        // Most snapshots are to meet two replicas.
        if (each % SNAPSHOTS_PER_KILL === (SNAPSHOTS_PER_KILL >> 1) + 1) await restarting;
      }
      await restarting;
    };
    const works = [
      takeAll(),
      ...numbers(BANKERS).map(() => repeat(() => transfer(call))),
      ...numbers(INDEXERS).map((own) => repeat(() => index(own))),
    ];
    await Promise.all(works.map((work) => work.finally(() => (isOver = true))));

    await call(0, (client) => client.applyRetention());
    const states = new Set<string>();
    for (const [each, acknowledged] of before.entries()) {
      const files = await call(each, (client) => filesIn(client, `s${each}`));
      const balances = numbers(ACCOUNTS).map((account) => files.get(`t/account-${account}`) ?? Number.NaN);
      const sum = balances.reduce((total, balance) => total + balance);
      assert.equal(sum, ACCOUNTS * BALANCE, `s${each} has half of a transaction`);
      for (const own of numbers(INDEXERS)) {
        const [data = 0, index = 0] = [files.get(`t/data-${own}`), files.get(`t/index-${own}`)];
        assert.ok(data >= index, `s${each} has an index without its data: ${index} and ${data}`);
        assert.ok(index >= acknowledged[own]!, `s${each} lacks a change that was acknowledged before the call`);
      }
      states.add(balances.join());
    }
    assert.ok(states.size > SNAPSHOTS / 4, "money has moved between the snapshots");
    t.diagnostic(
      `${SNAPSHOTS} snapshots, ${states.size} states, ${kills} kills, indexes up to ${indexed.join(" and ")}`,
    );
  });
