/** A replica ends only when it is told to, or cannot go on. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { openSync, readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { fileURLToPath } from "node:url";
import { SafefileClient } from "@safefile/client";
import { NamedFileError } from "../../services/config/named-files.js";
import { exitCodeOf } from "../../services/config/refused-start.js";
import { NODE_ARGUMENTS, REPLICA_MAIN } from "../../services/node-arguments.js";
import { endsSoon, type Program, startProgram } from "../demo/program.js";
import { Cleanup, endWithParent } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { eventually } from "../support/eventually.js";
import { freePort, startRedis } from "../support/redis.js";
import { startReplica } from "../support/replica.js";
import { tempVolume } from "../support/volume.js";
import { connect, startWorld } from "../support/world.js";

const SERVER = "services/server/main.js";

async function setUp(t: TestContext) {
  const cleanup = Cleanup.of(t);
  const [volume, cwd] = [await tempVolume(cleanup), await tempDir(cleanup)];
  const serve = (listen = "127.0.0.1:0", env = {}): Program =>
    startProgram({ cleanup, main: SERVER, args: [volume, "--listen", listen], cwd, env });
  const clientOf = async (server: Program) =>
    cleanup.closing(new SafefileClient({ address: (await server.waitFor(/ready at (\S+)\. /))[1]! }));
  /** The supervisor, Redis and the replica. */
  const pids = (): number[] => {
    const { pid, children } = JSON.parse(readFileSync(`${volume}/.safefile/server/run.json`, "utf8"));
    return [pid, ...children.map((each: { pid: number }) => each.pid)];
  };
  return { cleanup, volume, cwd, serve, clientOf, pids };
}

test("SIGHUP to all processes ends none, and SIGTERM to all is a clean stop under load", async (t) => {
  const { cleanup, serve, clientOf, pids } = await setUp(t);
  const env = { SAFEFILE_MIRROR_URL: `file://${await tempDir(cleanup)}` };
  const server = serve(undefined, env);
  const client = await clientOf(server);
  const all = pids();
  for (const pid of all) process.kill(pid, "SIGHUP");
  await client.write("a", "one");
  assert.doesNotMatch(server.output(), /Stopping|ended/);

  const writes = Array.from({ length: 20 }, (_, at) => client.write(`many/${at}`, "x", { deadlineMs: 5_000 }));
  const settled = Promise.allSettled(writes);
  await Promise.race(writes);
  for (const pid of all) process.kill(pid, "SIGTERM");
  assert.equal(await server.exited, 0, server.output());
  await settled;
  const next = await clientOf(serve(undefined, env));
  assert.deepEqual(await Array.fromAsync(next.incidents()), [], server.output());
});

test("closing its terminal ends a server in order", async (t) => {
  const { cleanup, volume, cwd, pids } = await setUp(t);
  const main = fileURLToPath(new URL(`../../${SERVER}`, import.meta.url));
  const command = `exec '${process.execPath}' '${main}' '${volume}' --listen 127.0.0.1:0`;
  const terminal = spawn("script", ["-qc", command, "/dev/null"], { cwd, env: { ...process.env, SHELL: "/bin/sh" } });
  endWithParent(terminal);
  cleanup.defer(() => terminal.kill("SIGKILL"));
  let shown = "";
  terminal.stdout.on("data", (text) => (shown += text));
  await eventually(() => assert.match(shown, /ready at/), 60_000);
  const all = pids();
  terminal.kill("SIGKILL");
  for (const pid of all) assert(await endsSoon(pid));
  assert.equal(readFileSync(`${volume}/.safefile/server/run.json`, "utf8"), "");
});

test("only a refusal that cannot pass by itself ends with 78", async (t) => {
  const { cleanup, serve } = await setUp(t);
  const { replica, volume, redis } = await startWorld(cleanup);
  const server = serve(replica.address);
  assert.equal(await server.exited, 69, server.output());
  const start = (env: Record<string, string>) => startReplica({ cleanup, volume, redis: [redis.url], env });
  await assert.rejects(start({ SAFEFILE_LISTEN: replica.address }), /code 69 .*another program.*closed this run/s);
  await assert.rejects(start({ SAFEFILE_POLICY_FILE: "missing" }), /code 78 /);
  const unread = (code: string) => new NamedFileError("policyFile", "", Object.assign(new Error(), { code }));
  assert.deepEqual(["EIO", "Unknown system error -122", "EACCES"].map(unread).map(exitCodeOf), [69, 69, 78]);
});

test("a replica whose log is on a full disk serves, counts the lines, and stops", async (t) => {
  const { cleanup, volume, cwd } = await setUp(t);
  const [address, metrics] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const env = {
    ...{ SAFEFILE_LISTEN: address, SAFEFILE_METRICS_LISTEN: metrics, SAFEFILE_VOLUME_ROOT: volume },
    SAFEFILE_REDIS_URLS: (await startRedis({ cleanup })).url,
  };
  const full = openSync("/dev/full", "w");
  const child = spawn(process.execPath, [...NODE_ARGUMENTS, REPLICA_MAIN], { cwd, env, stdio: ["ignore", full, full] });
  endWithParent(child);
  cleanup.defer(() => child.kill("SIGKILL"));
  const client = cleanup.closing(new SafefileClient({ address }));
  await eventually(() => client.write("a", "one"), 60_000);
  await eventually(async () =>
    assert.match(await (await fetch(`http://${metrics}/metrics`)).text(), /^safefile_log_dropped\S* [1-9]/m),
  );
  child.kill("SIGTERM");
  assert.deepEqual(await once(child, "exit"), [0, null]);
});

test("without sock_diag, a replica starts only if it could admit a caller", async (t) => {
  const { cleanup, volume, cwd } = await setUp(t);
  const redis = [(await startRedis({ cleanup })).url];
  const under = [process.execPath, fileURLToPath(import.meta.resolve("./without-sock-diag.js")), "/usr/bin/env"];
  const start = (env = {}) => startReplica({ cleanup, volume, redis, env, under });
  await assert.rejects(start(), /code 78 .*sock_diag.*Unix socket.*identityFile.*front: trusted/s);
  for (const env of [{ SAFEFILE_LISTEN: `unix:${cwd}/api.sock` }, { SAFEFILE_FRONT: "trusted" }]) {
    const replica = await start(env);
    await connect(cleanup, replica).client.write("a", "one");
    await replica.stop();
  }
});
