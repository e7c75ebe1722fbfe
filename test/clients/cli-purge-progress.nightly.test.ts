import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { test } from "node:test";
import { AdminService, PurgeStage } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, MAIN, NODE } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startReplica } from "../support/replica.js";
import { connect, startWorld } from "../support/world.js";

test("the command shows what a purge does, and the service forgets that at its end", async (t) => {
  const cleanup = Cleanup.of(t);
  const env = { SAFEFILE_HEARTBEAT_MS: "200" };
  const { client, replica, volume, redis } = await startWorld(cleanup, env);
  const other = await startReplica({ cleanup, volume, redis: [redis.url], env });
  const second = connect(cleanup, other).client;
  for (const text of ["secret", "harmless"]) await second.write("env", Buffer.from(text));
  // A purge waits for a frozen replica.
  other.signal("SIGSTOP");
  const progressOf = async () =>
    (await client.call(AdminService.method.getReport, { purgeProgressId: "mine" })).purgeProgress;
  const purging = client.purge("env", { revision: 1, dryRun: true, progressId: "mine" });
  assert.equal((await until(progressOf)).stage, PurgeStage.WAITING);
  const words = ["--json", "--progress", "purge", "env", "--revision", "1", "--yes"];
  const command = spawn(NODE, [MAIN, ...words], { env: { ...process.env, SAFEFILE_ADDRESS: replica.address } });
  cleanup.defer(() => void command.kill());
  const ended = once(command, "close");
  let stdout = "";
  command.stdout.on("data", (chunk: Buffer) => {
    stdout += chunk.toString();
  });
  await until(() => stdout !== "" || command.exitCode !== null);
  other.signal("SIGCONT");
  await purging;
  assert.equal(await progressOf(), undefined);
  assert.deepEqual(await ended, [0, null]);
  const lines = jsonLines(stdout);
  assert.partialDeepStrictEqual(lines[0], { event: "progress", doing: "waiting for the latest changes to be packed" });
  assert.partialDeepStrictEqual(lines.at(-1), { event: "summary", revisionsRemoved: 1 });
});
