/** One client as a busy web service uses it: hundreds of tasks, watches and streams, while its replica restarts. */
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { readFile } from "node:fs/promises";
import path from "node:path";
import { until } from "../../services/model/async/waiting.js";
import type { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { type Answer, Driver } from "./driver.js";
import { bytesOf } from "./match.js";
import { Relay } from "./relay.js";

const TASKS = 500;
const LOCK_WAIT_MS = 240_000;
/** Longer than any wait of a task, so that a task that is stuck fails with its own error. */
export const CROWD_MS_MAX = 2 * LOCK_WAIT_MS;
/** About the time that a task holds the lock. It spreads the cancellations over the run. */
const TASK_MS = 20;
/** Half of a lock's default time to live, so that a lock that was left behind is seen. */
const LEFT_MS_MAX = 15_000;
/** Pools that gRPC libraries and runtimes share among all clients may grow by this much. */
const SHARED_THREADS_MAX = 20;
const STREAMED = { fill: { size: 3_000_000, seed: 3 } };

/** A proxy between the client and the replicas. */
export interface Front {
  readonly replicaSettings: object;
  /** The arguments with which the client is opened, besides its address. */
  readonly credentials: object;
  /** Returns the address of the proxy. */
  start(replicas: readonly string[]): Promise<string>;
}

const portOf = (address: string): number => Number(address.split(":").at(-1));

export async function runCrowd(
  cleanup: Cleanup,
  command: readonly string[],
  cwd: string,
  tasks = TASKS,
  front?: Front,
): Promise<void> {
  const [volume, redis] = await Promise.all([tempVolume(cleanup), startRedis({ cleanup })]);
  const start = () => startReplica({ cleanup, volume, redis: [redis.url], config: { ...front?.replicaSettings } });
  const replicas = [await start(), await start()];
  // Relays of bytes, so that the client meets the replicas' own limits of HTTP/2.
  const relays = replicas.map((_, at) => new Relay(() => portOf(replicas[at]!.address)));
  const listen = (relay: Relay) => {
    cleanup.defer(() => relay.stop());
    return relay.start().then((port) => `127.0.0.1:${port}`);
  };
  const direct = await Promise.all(relays.map(listen));
  const proxy = await front?.start(direct);
  // A proxy keeps its own connections to the replicas, so a further relay shows those of the client.
  const nearest = proxy ? [new Relay(() => portOf(proxy))] : relays;
  const opening = { addresses: proxy ? await Promise.all(nearest.map(listen)) : direct, ...front?.credentials };
  const driver = new Driver(command, cwd, cleanup);
  const tell = (verb: string, args = {}) => driver.tell({ verb, client: "crowd", args });
  const must = async (verb: string, args = {}) => valueIn(await tell(verb, args), verb);
  const threads = async () => Number((await must("threads")).count);

  // A first client starts the threads that the process keeps for good.
  await must("open", opening);
  await must("upload", { path: "film", content: STREAMED, source: "stream" });
  await must("close");
  const threadsBefore = await threads();

  // The second replica is unreachable at first, so that the client certainly uses the one that restarts.
  await relays[1]!.stop();
  await must("open", opening);
  const places = Array.from({ length: tasks }, (_, at) => at);
  await Promise.all(places.map((at) => must("watch", { path: "news", handle: `w${at}` })));
  await relays[1]!.start();
  let answered = 0;
  const answers = places.map((at) => tell(...taskOf(at, tasks)).finally(() => answered++));
  await until({ pauseMs: 20, msMax: LOCK_WAIT_MS }, () => answered >= tasks / 4);
  const slowly = { content: STREAMED, source: "stream", declare: false, pieceBytes: 50_000, pauseMs: 50 };
  const uploads = [0, 1, 2].map((at) => tell("upload", { path: `upload-${at}`, ...slowly }));
  const downloads = [0, 1, 2].map(() => tell("download", { path: "film", pauseMs: 30 }));
  await must("download", { path: "film", stopAfterBytes: 1 });
  await Promise.all(places.filter(isCancelled).map((at) => must("watchStop", { handle: `w${at}` })));
  replicas[0]!.signal("SIGTERM");
  await replicas[0]!.exited;
  replicas[0] = await start();

  checkCounter(await Promise.all(answers), await readFile(path.join(volume, "counter"), "utf8"));
  const bytes = bytesOf(STREAMED);
  for (const [at, upload] of uploads.entries()) {
    valueIn(await upload, "upload");
    assert.ok(bytes.equals(await readFile(path.join(volume, `upload-${at}`))));
  }
  for (const download of downloads) {
    const { sha256 } = valueIn(await download, "download").content as { sha256: string };
    assert.equal(sha256, createHash("sha256").update(bytes).digest("hex"));
  }
  await must("write", { path: "news", content: { text: "x" } });
  const watching = places.filter((at) => !isCancelled(at));
  await Promise.all(watching.map((at) => must("watchNext", { handle: `w${at}`, changes: 1 })));

  const soon = (is: () => boolean | Promise<boolean>) => until({ pauseMs: 100, msMax: LEFT_MS_MAX }, is);
  const locks = async () => ((await must("listLocks", { path: "", clientLocksOnly: true })).locks ?? []) as unknown[];
  assert.ok(await soon(async () => (await locks()).length === 0), "a lock remains");
  await must("close");
  assert.ok(await soon(() => nearest.every((relay) => !relay.hasConnections)), "a call keeps its connection open");
  if (!(await soon(async () => (await threads()) <= threadsBefore + SHARED_THREADS_MAX)))
    assert.fail(`${await threads()} threads remain, of ${threadsBefore} before`);
  assert.equal(await driver.end(), 0, driver.said);
}

const isCancelled = (at: number): boolean => at % 10 === 0;

/** Each task adds its number to the counter. One in seven does so without the lock, and competes with the holder. */
function taskOf(at: number, tasks: number): [verb: string, args: object] {
  const cancel = isCancelled(at) ? { cancelAfterMs: 1 + Math.floor(Math.random() * tasks * TASK_MS) } : {};
  const args = { path: "counter", suffix: `${at}\n` };
  if (at % 7 === 0) return ["update", { ...args, ...cancel }];
  const steps = [{ verb: "update", args }];
  return ["within", { targets: [{ path: "lock" }], lockWaitMs: LOCK_WAIT_MS, steps, ...cancel }];
}

function checkCounter(answers: readonly Answer[], counter: string): void {
  const lines = counter.trim().split("\n");
  assert.equal(new Set(lines).size, lines.length, "a task has counted twice");
  for (const [at, answer] of answers.entries()) {
    if (isCancelled(at) && answer.error?.code === "CANCELLED") {
      if (answer.error.outcome === "NOT_COMMITTED") assert.ok(!lines.includes(`${at}`), `task ${at} has counted`);
      continue;
    }
    valueIn(answer, `task ${at}`);
    assert.ok(lines.includes(`${at}`), `task ${at} has not counted`);
  }
}

function valueIn({ value, error }: Answer, what: string): Readonly<Record<string, unknown>> {
  return value ?? assert.fail(`${what}: ${JSON.stringify(error)}`);
}
