import assert from "node:assert/strict";
import { test } from "node:test";
import { SafefileClient } from "@safefile/client";
import { Cleanup } from "../support/cleanup.js";
import { startReplica } from "../support/replica.js";
import { startWorld } from "../support/world.js";

const SECONDS = Number(process.env.SAFEFILE_TEST_UPDATE_SECONDS ?? 4);
const CLIENTS = 16;

test("16 clients at three replicas update one file: none fails, or waits ten times the mean", async (t) => {
  const { cleanup, volume, redis, replica, client: reader } = await startWorld(Cleanup.of(t));
  const further = () => startReplica({ cleanup, volume, redis: [redis.url] });
  const replicas = [replica, ...(await Promise.all([further(), further()]))];
  const clients = Array.from(
    { length: CLIENTS },
    (_, at) => new SafefileClient({ address: replicas[at % 3]!.address }),
  );
  for (const client of clients) cleanup.defer(() => client.close());
  // Connecting and a replica's first change are no part of the wait.
  await Promise.all(clients.map((client, at) => client.write(`first-${at}`, "x")));

  const waitsMs: number[] = [];
  const endMs = performance.now() + SECONDS * 1000;
  const count = async (client: SafefileClient): Promise<void> => {
    for (let startMs = performance.now(); startMs < endMs; startMs = performance.now()) {
      await client.updateText("visits", (text) => `${Number(text) + 1}`, { initial: "0" });
      waitsMs.push(performance.now() - startMs);
    }
  };
  await Promise.all(clients.map(count));

  const meanMs = waitsMs.reduce((sum, ms) => sum + ms) / waitsMs.length;
  const longestMs = Math.max(...waitsMs);
  const figures = `${waitsMs.length} updates, mean ${Math.round(meanMs)} ms, longest ${Math.round(longestMs)} ms`;
  t.diagnostic(figures);
  assert.equal((await reader.readText("visits")).text, `${waitsMs.length}`);
  assert.ok(longestMs <= 10 * meanMs, figures);
});
