import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { readdir, readFile, stat } from "node:fs/promises";
import { until } from "../../services/model/async/waiting.js";
import { Cluster, type Placement } from "../crash/cluster.js";
import { Cleanup, endWithParent } from "../support/cleanup.js";
import { checkLines, LOG, Writers } from "./writers.js";

const SLOWNESS = Number(process.env.SLOWNESS || 1);
/** An emulated machine makes fewer rounds and reads. */
const ROUNDS = Number(process.env.SAFEFILE_TEST_ROUNDS ?? (SLOWNESS > 1 ? 3 : 6));
const READS = SLOWNESS > 1 ? 2 : 10;

export const LOG_TITLE = "I1, I5: each line of a shared log is there once and whole, after kills and freezes";

/** Appends at two replicas, which are frozen and killed in turn, beside `tail -f`. Returns a summary. */
export async function logTrial(where: string | readonly Placement[], config: Record<string, unknown> = {}) {
  const cleanup = new Cleanup();
  try {
    const cluster = await Cluster.start(cleanup, 2, { compactMs: 4_000 * SLOWNESS, ...config }, where);
    await cluster.clients[0]!.write(LOG, "");
    const file = `${cluster.volume}/${LOG}`;
    const { ino } = await stat(file, { bigint: true });
    const tail = spawn("tail", ["-f", "-c", "+1", file], { stdio: ["ignore", "pipe", "inherit"] });
    endWithParent(tail);
    cleanup.defer(() => tail.kill("SIGKILL"));
    let shown = "";
    tail.stdout.on("data", (chunk) => {
      shown += chunk;
    });
    const writers = new Writers(cluster);
    let readMsMax = 0;
    const read = async (at: number): Promise<string> => {
      const counts = [...writers.counts];
      const startMs = Date.now();
      const { bytes, file: info } = await cluster.clients[at]!.read(LOG);
      readMsMax = Math.max(readMsMax, Date.now() - startMs);
      assert.ok(!info.externallyChanged, "I2: the log passes for another program's");
      checkLines(Buffer.from(bytes).toString(), counts);
      return Buffer.from(bytes).toString();
    };
    let hits = 0;
    {
      await using _running = writers;
      for (let round = 0; round < ROUNDS; round++) {
        const at = round % 2;
        for (let reads = 0; reads < READS; reads++) await writers.advance(1).then(() => read(reads % 2));
        const { replica } = cluster.running[at]!;
        const isPublishing = async () =>
          (await readdir(`${cluster.volume}/.safefile/committed`)).some((name) => name.startsWith(replica.incarnation));
        // The fault should come between a commit point and the end of its write.
        await until({ msMax: 1_000 * SLOWNESS }, isPublishing);
        replica.signal("SIGSTOP");
        try {
          hits += Number(await isPublishing());
          if (round % 3 === 2) await replica.kill().then(() => cluster.add(at));
          await writers.advance(12);
        } finally {
          if (round % 3 !== 2) replica.signal("SIGCONT");
        }
      }
    }
    const text = await read(0);
    assert.equal(await read(1), text);
    assert.equal(await readFile(file, "utf8"), text);
    assert.equal((await stat(file, { bigint: true })).ino, ino);
    assert.equal(Number((await cluster.clients[1]!.stat(LOG)).revision), 1 + writers.total);
    await until({ msMax: 10_000, pauseMs: 50 }, () => shown.length >= text.length);
    if (typeof where === "string") assert.equal(shown, text, "tail -f does not show the file");
    const seen =
      shown === text
        ? "exactly the file"
        : `${shown.length} of ${text.length} bytes, ${shown.split("\0").length - 1} of them zeros`;
    return `${writers.total} lines; ${hits} of ${ROUNDS} faults met a publication; the slowest read took ${readMsMax} ms; tail -f showed ${seen}`;
  } finally {
    await cleanup.end();
  }
}
