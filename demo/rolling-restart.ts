import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { SafefileClient } from "@safefile/client";
import type { Cluster } from "./cluster.js";
import { duration, many, type Story } from "./story.js";

const WRITERS = 4;
/** Leaves the starting replica some processor time, and keeps the history small for the later chapters. */
const PAUSE_MS = 40;

/** Writers append numbered lines while each replica is drained and started again, as in an upgrade. */
export async function rollingRestart(story: Story, cluster: Cluster): Promise<void> {
  using client = new SafefileClient({ addresses: [cluster.a.address, cluster.b.address] });
  story.say(`${WRITERS} writers append numbered lines. Their client has both addresses, and its default settings.`);
  const logs = Array.from({ length: WRITERS }, (_, at) => ({ path: `restart/${at + 1}.log`, text: "" }));
  for (const { path } of logs) await client.write(path, Buffer.alloc(0));

  let acknowledged = 0;
  let failed = 0;
  let slowestMs = 0;
  let isOver = false;
  const writers = logs.map(async (log) => {
    for (let line = 1; !isOver; line++) {
      const startMs = performance.now();
      try {
        await client.append(log.path, Buffer.from(`${line}\n`));
      } catch (error) {
        failed += 1;
        return story.say(`An append to ${log.path} failed: ${String(error)}`);
      }
      log.text += `${line}\n`;
      acknowledged += 1;
      slowestMs = Math.max(slowestMs, performance.now() - startMs);
      await sleep(PAUSE_MS);
    }
  });
  try {
    for (const name of ["a", "b"] as const) {
      const startMs = performance.now();
      const before = acknowledged;
      const { code } = await cluster[name].stop();
      await cluster.startAgain(name);
      const took = duration(performance.now() - startMs);
      story.check(
        code === 0 && acknowledged > before,
        `replica ${name.toUpperCase()} drained on SIGTERM and was back after ${took}, ` +
          `with ${many(acknowledged - before, "append")} meanwhile`,
      );
    }
  } finally {
    isOver = true;
    await Promise.all(writers);
  }

  const result = `${many(acknowledged, "append")} acknowledged, ${failed} failed, slowest ${duration(slowestMs)}`;
  story.check(failed === 0, result);
  const texts = await Promise.all(logs.map(({ path }) => readFile(cluster.local(path), "utf8")));
  story.check(
    logs.every(({ text }, at) => text === texts[at]),
    "the files have each acknowledged line once, in order",
  );
  story.figure(`a rolling restart under load: ${result}`);
}
