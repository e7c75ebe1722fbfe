import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import { mkdir, mkdtemp, readdir, readFile, rm, writeFile } from "node:fs/promises";
import { createServer, type Server } from "node:net";
import { tmpdir } from "node:os";
import path from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { REPLICA_MAIN } from "../../../services/node-arguments.js";
import { Cluster } from "../../crash/cluster.js";
import { contentOf } from "../../crash/content.js";
import { Cleanup, endWithParent } from "../../support/cleanup.js";
import { startRedis } from "../../support/redis.js";
import { startReplica } from "../../support/replica.js";
import { ForgetfulDisk } from "./copy.js";

const FILES = 40;
const KILLS = 6;
const KILL_STEP_MS = 30;
const WAIT_MS_MAX = 30_000;

/** A server in the place of Redis that counts connections and never answers. */
async function silentServer(cleanup: Cleanup): Promise<{ server: Server; url: string; callers(): number }> {
  let callers = 0;
  const server = createServer((socket) => {
    callers += 1;
    socket.on("error", () => undefined);
    cleanup.defer(() => socket.destroy());
  });
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  cleanup.defer(() => server.close());
  const address = server.address();
  assert(address && typeof address === "object");
  return { server, url: `redis://127.0.0.1:${address.port}`, callers: () => callers };
}

interface Run {
  readonly env?: Readonly<Record<string, string>>;
  readonly args?: readonly string[];
  /** Kills the command when it is aborted. */
  readonly kill?: AbortSignal;
}

/** Runs `main.js recover`. Returns its exit code (null when it was killed) and its output. */
async function recover(volume: string, { env = {}, args = ["recover"], kill }: Run = {}) {
  const inherited = Object.entries(process.env).filter(([name]) => !/^(SAFEFILE_|OTEL_|NODE_TEST_CONTEXT$)/.test(name));
  const child = spawn(process.execPath, [REPLICA_MAIN, ...args], {
    cwd: tmpdir(),
    env: { ...Object.fromEntries(inherited), SAFEFILE_VOLUME_ROOT: volume, ...env },
    stdio: ["ignore", "pipe", "pipe"],
  });
  endWithParent(child);
  kill?.addEventListener("abort", () => child.kill("SIGKILL"), { once: true });
  let output = "";
  for (const stream of [child.stdout, child.stderr])
    stream.on("data", (chunk: Buffer) => {
      output += chunk;
    });
  const code = await new Promise<number | null>((resolve) => child.once("close", resolve));
  return { code, output };
}

/** A volume after a power cut: the names are from before the last changes, and the journals are complete. */
async function volumeAfterCut(cleanup: Cleanup): Promise<{ root: string; assertRight(): Promise<void> }> {
  const cluster = await Cluster.start(cleanup, 1, { checkpointMs: 3_600_000 });
  const [running] = cluster.running;
  assert(running);
  const names = Array.from({ length: FILES }, (_, at) => `tree/${at % 4}/${at}`);
  const write = (state: string, some: readonly string[]) =>
    Promise.all(some.map((name) => running.client.write(name, contentOf(`${state}-${name}`, 3_000))));
  await write("old", names.slice(1));
  const disk = new ForgetfulDisk(cluster.volume);
  cleanup.defer(() => disk.remove());
  disk.sync();
  await write("new", names.slice(0, -1));
  await running.client.remove(names.at(-1) as string);
  await running.replica.kill();
  const root = await disk.cut();
  assert.deepEqual(await readFile(path.join(root, names[1] as string)), contentOf(`old-${names[1]}`, 3_000));
  const assertRight = async (): Promise<void> => {
    for (const name of names.slice(0, -1))
      assert.deepEqual(await readFile(path.join(root, name)), contentOf(`new-${name}`, 3_000), name);
    assert(!existsSync(path.join(root, names.at(-1) as string)), "what was removed is back");
  };
  return { root, assertRight };
}

test("I1: `recover` brings back every acknowledged change without Redis, and reports how many", async (t) => {
  const cleanup = Cleanup.of(t);
  const { root, assertRight } = await volumeAfterCut(cleanup);
  const { url, callers } = await silentServer(cleanup);
  const first = await recover(root, { env: { SAFEFILE_REDIS_URLS: url } });
  assert.deepEqual(first, {
    code: 0,
    output: `${root} is recovered: of ${FILES} files changed last before this host started, ${FILES} had gone back and are as acknowledged again\n`,
  });
  await assertRight();
  assert.deepEqual(await readdir(path.join(root, ".safefile/incarnations")), [], "it leaves nothing to others");
  const journals = await readdir(path.join(root, ".safefile/journal"));
  const again = await recover(root, { env: { SAFEFILE_REDIS_URLS: url } });
  assert.deepEqual(again, {
    code: 0,
    output: `${root} is up to date: it was recovered since this host started\n`,
  });
  assert.deepEqual(await readdir(path.join(root, ".safefile/journal")), journals);
  assert.equal(callers(), 0);
  // A replica continues from the recovered state.
  const cluster = await Cluster.start(cleanup, 1, {}, root);
  assert.equal(Number((await cluster.clients[0]?.write("tree/0/0", Buffer.from("next")))?.revision?.revision), 2);
  assert.match((await recover(root)).output, /is up to date/, "beside a replica");
});

test("I7: `recover` may be killed at any point, repeated, and run twice at the same time", async (t) => {
  const cleanup = Cleanup.of(t);
  const { root, assertRight } = await volumeAfterCut(cleanup);
  const incarnations = path.join(root, ".safefile/incarnations");
  const generations = path.join(root, ".safefile/generations");
  const before = (await readdir(incarnations)).length;
  let killed = 0;
  for (let kill = 0; kill < KILLS && (await readdir(generations)).length < 2; kill++) {
    const begun = new AbortController();
    const run = recover(root, { kill: begun.signal });
    const known = new Set(await readdir(incarnations));
    const untilMs = performance.now() + WAIT_MS_MAX;
    while ((await readdir(incarnations)).every((name) => known.has(name)) && performance.now() < untilMs)
      await sleep(1);
    // Each run lives a little longer, so the kills hit every step.
    await sleep(kill * KILL_STEP_MS);
    begun.abort();
    if ((await run).code === null) killed += 1;
  }
  const both = await Promise.all([recover(root), recover(root)]);
  assert.deepEqual(
    both.map(({ code }) => code),
    [0, 0],
    both.map(({ output }) => output).join(""),
  );
  t.diagnostic(`${killed} killed`);
  assert(killed > 0);
  await assertRight();
  assert((await readdir(incarnations)).length <= before + killed, "those that ended by themselves left nothing");
  const cluster = await Cluster.start(cleanup, 1, {}, root);
  const { revision } = (await cluster.clients[0]?.write("tree/1/1", Buffer.from("next"))) ?? {};
  assert.equal(Number(revision?.revision), 3);
});

test("I1: a replica recovers its files while Redis is down, and serves once Redis answers", async (t) => {
  const cleanup = Cleanup.of(t);
  const { root, assertRight } = await volumeAfterCut(cleanup);
  const { server, url } = await silentServer(cleanup);
  const port = Number(new URL(url).port);
  const replica = startReplica({ cleanup, volume: root, redis: [url] });
  replica.catch(() => undefined);
  const generations = path.join(root, ".safefile/generations");
  const untilMs = performance.now() + WAIT_MS_MAX;
  while ((await readdir(generations)).length < 2) {
    assert(performance.now() < untilMs, "it waits for Redis");
    await sleep(20);
  }
  await assertRight();
  server.close();
  await startRedis({ cleanup, port });
  assert((await replica).address);
});

test("`recover` explains what is wrong, and does not create a volume", async (t) => {
  const cleanup = Cleanup.of(t);
  const empty = await mkdtemp(path.join(tmpdir(), "safefile-empty-"));
  cleanup.defer(() => rm(empty, { recursive: true, force: true }));
  assert.deepEqual(await recover(empty), {
    code: 0,
    output: `${empty} holds no volume, so there is nothing to recover\n`,
  });
  assert.deepEqual(await readdir(empty), []);

  const missing = await recover(path.join(empty, "missing"));
  assert.equal(missing.code, 70);
  assert.match(missing.output, /missing is not recovered: ENOENT.*no such file or directory/);

  await mkdir(path.join(empty, ".safefile"));
  await writeFile(path.join(empty, ".safefile/format"), "{");
  const unreadable = await recover(empty);
  assert.equal(unreadable.code, 70);
  assert.match(
    unreadable.output,
    /is not recovered: .safefile\/format is damaged, so the volume was not opened\n.*safefile-server repair /,
  );

  assert.equal((await recover(empty, { env: { SAFEFILE_RECOVER_PARALLEL: "many" } })).code, 78);
  const unknown = await recover(empty, { args: ["recvoer"] });
  assert.equal(unknown.code, 78);
  assert.match(unknown.output, /There is no "recvoer"/);
});
