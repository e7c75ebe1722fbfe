import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { isReason } from "@safefile/client";
import { loadConfig } from "../../services/config/config.js";
import { MEMORY_BYTES_MIN } from "../../services/memory/budget.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { startWorld } from "../support/world.js";

const UPLOADS = 160;
const LARGE = randomBytes(1_200_000);

test("I14: a replica keeps the smallest budget while calls fill it, beside jobs and a mirror", async (t) => {
  assert.throws(() => loadConfig({ SAFEFILE_MEMORY_BYTES_MAX: `${MEMORY_BYTES_MIN - 1}` }), /memoryBytesMax/);
  const cleanup = Cleanup.of(t);
  const { client, replica, volume } = await startWorld(cleanup, {
    SAFEFILE_MEMORY_BYTES_MAX: `${MEMORY_BYTES_MIN}`,
    SAFEFILE_MIRROR_URL: `file://${await tempDir(cleanup)}`,
    // Other tests leave these out, and both take memory.
    NODE_OPTIONS: "--enable-source-maps --use-largepages=silent",
  });
  mkdirSync(`${volume}/tree`);
  const fill = (): void => {
    for (let at = 0; at < 100; at++) writeFileSync(`${volume}/tree/${at}`, randomBytes(10_000).toString("hex"));
  };
  const jobs = async (round: number): Promise<void> => {
    fill();
    await client.snapshots.create("tree", `round-${round}`);
    fill();
    await client.runRestore("tree", { tree: true, asOf: { snapshot: "round-0" } });
    await client.write(`gone-${round}`, "x");
    await client.remove(`gone-${round}`);
    await client.purge(`gone-${round}`);
  };
  // This starts all threads.
  await jobs(0);
  const uploads = Array.from({ length: UPLOADS }, (_, at) => client.upload(`large/${at}`, LARGE));
  const beside = jobs(1).catch((error: unknown) => assert(isReason(error, "LIMIT_EXCEEDED"), String(error)));
  await Promise.all([...uploads, beside]);
  await client.waitForMirror({ deadlineMs: 120_000 });
  const peakBytes = 1024 * Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${replica.pid}/status`, "utf8"))![1]);
  t.diagnostic(`the peak is ${peakBytes >> 20} MiB`);
  assert(peakBytes <= MEMORY_BYTES_MIN, `${peakBytes >> 20} MiB`);
});
