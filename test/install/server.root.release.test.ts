/** The command `safefile-server`. */
import assert from "node:assert/strict";
import { cp, mkdir, readdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import test, { type TestContext } from "node:test";
import { SafefileClient } from "@safefile/client";
import { isRunning, type Program, startProgram } from "../demo/program.js";
import { Cleanup } from "../support/cleanup.js";
import { freePort, startRedis } from "../support/redis.js";
import { tempVolume } from "../support/volume.js";
import { shell } from "./machine.js";

const DIR = "my 'données' $x";

async function setUp(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const cwd = await tempVolume(cleanup);
  const volume = path.join(cwd, DIR);
  await mkdir(volume);
  const settings = { SAFEFILE_LISTEN: "127.0.0.1:0", SAFEFILE_LEASE_MS: "2000" };
  const start = (args: string[], env = {}) =>
    startProgram({ cleanup, main: "services/server/main.js", args, cwd, env: { ...settings, ...env } });
  const connect = async (server: Program) => {
    return cleanup.closing(new SafefileClient({ address: await addressOf(server), retry: { attemptsMax: 100 } }));
  };
  return { cleanup, cwd, volume, start, connect };
}

const addressOf = async (server: Program) => (await server.waitFor(/(?:ready at |"address":")([\d.]+:\d+)/))[1]!;

async function refused(server: Program, message: RegExp, code = 78): Promise<void> {
  assert.equal(await server.exited, code, server.output());
  assert.match(server.output(), message);
  assert.doesNotMatch(server.output(), /^\s+at /m);
}

/** The process ids of Redis and the replica. */
async function childrenOf(volume: string): Promise<number[]> {
  const { children } = JSON.parse(await readFile(path.join(volume, ".safefile/server/run.json"), "utf8"));
  return children.map(({ pid }: { pid: number }) => pid);
}

test("a start that cannot work names the cause, and leaves the directory as it was", async (t) => {
  const { cleanup, cwd, volume, start } = await setUp(t);
  const busy = `127.0.0.1:${(await startRedis({ cleanup })).port}`;
  await writeFile(path.join(cwd, "file"), "");
  await refused(start([]), /Name the volume's directory/);
  await refused(start([""]), /It is empty/);
  await refused(start([`${DIR} `]), /ends with a space/);
  await refused(start(["missing"]), /"missing" does not exist/);
  await refused(start(["recover", "missing"]), /"missing" does not exist/);
  await refused(start(["file"]), /file is n\w+ (a )?directory/);
  await refused(start([DIR, "--lisen"]), /Did you mean --listen/);
  await refused(start([DIR, "--listen", busy]), /taken by another program.*--listen/, 69);
  await refused(start([DIR], { REDIS_SERVER_BIN: "", PATH: cwd }), /no redis-server on the PATH.*apt-get/s);
  await refused(start([DIR], { REDIS_SERVER_BIN: "./file" }), /no Redis server that can be started/);
  assert.deepEqual(await readdir(volume), []);
  // Only the replica reads this file. Its message and exit code are passed on.
  await refused(start([DIR], { SAFEFILE_POLICY_FILE: "missing.cedar" }), /missing\.cedar/);
});

test("the history is whole whichever Redis served the volume before", async (t) => {
  const { cleanup, cwd, volume, start, connect } = await setUp(t);
  const { url } = await startRedis({ cleanup });
  const metricsListen = `127.0.0.1:${await freePort()}`;
  await writeFile(path.join(cwd, "a.yaml"), JSON.stringify({ volumeRoot: DIR, redisUrls: [url], metricsListen }));
  const expected: bigint[] = [];
  const round = async (...args: string[]) => {
    const server = start(args);
    const client = await connect(server);
    await client.write("a", Buffer.from(String(expected.unshift(BigInt(expected.length + 1)))));
    const revisions: bigint[] = [];
    for await (const { revision } of client.revisions("a")) revisions.push(revision);
    assert.deepEqual(revisions, expected);
    // Telemetry starts before the replica reads its file, so the command has to hand this setting on.
    if (args[0] === "--config")
      assert.match(await (await fetch(`http://${metricsListen}/metrics`)).text(), /safefile_replica_serving/);
    server.signal("SIGTERM");
    assert.equal(await server.exited, 0, server.output());
    return server;
  };
  await round(DIR);
  const configured = await round("--config", "a.yaml");
  for (const line of configured.output().trim().split("\n")) assert.equal(JSON.parse(line).pid, configured.pid);
  await round(DIR);
  await rm(path.join(volume, ".safefile/server"), { recursive: true });
  await round(DIR);
  const recover = start(["recover", "--config", "a.yaml"]);
  assert.equal(await recover.exited, 0);
  assert.match(recover.output(), /is up to date/);
});

test("a server with its own Redis is alone on its volume, and takes over from a killed one", async (t) => {
  const { cwd, volume, start } = await setUp(t);
  const first = start([DIR]);
  const address = await addressOf(first);
  const children = await childrenOf(volume);
  await refused(start([DIR]), new RegExp(`Another .* \\(process ${first.pid}\\) serves`), 69);

  // Redis shows its address as its name.
  const port = /:(\d+)/.exec(await readFile(`/proc/${children[0]}/cmdline`, "utf8"))![1];
  assert.match(await shell(`exec 3<>/dev/tcp/127.0.0.1/${port}; echo DBSIZE >&3; head -1 <&3`), /^-NOAUTH/);

  const filter = (file: string) => !file.endsWith(".probe");
  await cp(volume, path.join(cwd, "copy"), { recursive: true, filter });
  await addressOf(start(["copy"]));
  assert.ok(children.every(isRunning), "a server on a copy leaves those of the original alone");

  first.signal("SIGKILL");
  await first.exited;
  assert.equal(await addressOf(start([DIR, "--listen", address])), address);
  assert.deepEqual(children.filter(isRunning), []);
});

test("it starts no Redis of its own beside a replica that has another one", async (t) => {
  const { cleanup, start } = await setUp(t);
  const replica = start([DIR, "--redis", (await startRedis({ cleanup })).url]);
  await addressOf(replica);
  await refused(start([DIR]), new RegExp(`A replica \\(process ${replica.pid} .* need the same Redis`), 69);
});

test("it names a configured Redis that does not answer", async (t) => {
  const { start } = await setUp(t);
  const port = await freePort();
  const server = start([DIR, "--redis", `redis://127.0.0.1:${port}`]);
  await server.waitFor(new RegExp(`127.0.0.1:${port}`));
  assert.match(server.output(), /ECONNREFUSED/);
});
