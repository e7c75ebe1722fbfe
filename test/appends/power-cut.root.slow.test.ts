import assert from "node:assert/strict";
import { existsSync, readFileSync, statSync } from "node:fs";
import { readdir } from "node:fs/promises";
import { test } from "node:test";
import { until } from "../../services/model/async/waiting.js";
import { Cluster } from "../crash/cluster.js";
import { Disk, whyNoDisk } from "../faults/disk.js";
import { pretendReboot } from "../storage/recovery/copy.js";
import { Cleanup } from "../support/cleanup.js";
import { checkLines, LOG, Writers } from "./writers.js";

const CUTS = Number(process.env.SAFEFILE_TEST_CUTS ?? 4);

for (const fileSystem of ["ext4", "xfs"] as const)
  test(`I1, I2: ${CUTS} power cuts on ${fileSystem} lose no line that was appended in place`, {
    skip: whyNoDisk(fileSystem) ?? false,
    timeout: 60_000 * CUTS,
  }, async (t) => {
    const cleanup = Cleanup.of(t);
    const disk = Disk.make(cleanup, fileSystem);
    const cluster = await Cluster.start(cleanup, 1, { checkpointMs: 3_600_000 }, disk.live);
    const { replica } = cluster.running[0]!;
    const cuts = [];
    {
      await using writers = new Writers(cluster);
      for (let at = 0; at < CUTS; at++) {
        await writers.advance(30);
        // Most cuts should come between a commit point and the end of its write.
        if (at % 4 > 0)
          await until({ msMax: 1_000 }, async () => (await readdir(`${disk.live}/.safefile/committed`))[0]);
        replica.signal("SIGSTOP");
        try {
          cuts.push({ counts: [...writers.counts], cut: disk.cut() });
        } finally {
          replica.signal("SIGCONT");
        }
      }
    }
    let [completed, copied] = [0, 0];
    for (const { counts, cut } of cuts) {
      const own = new Cleanup();
      cleanup.defer(() => own.end());
      const root = cut.mount(own);
      const file = `${root}/${LOG}`;
      const [left, { ino }] = [readFileSync(file, "utf8").replace(/\0.*/s, ""), statSync(file)];
      checkLines(left.slice(0, left.lastIndexOf("\n") + 1), counts);
      await pretendReboot(root);
      const client = (await Cluster.start(own, 1, {}, root)).clients[0]!;
      const text = readFileSync(file, "utf8");
      checkLines(text, counts);
      assert.ok(text.startsWith(left), "I2: the file had bytes that were not committed");
      assert.ok(!existsSync(`${root}/.safefile/found`));
      const { result, offset } = await client.append(LOG, "after\n", { inPlace: true });
      assert.deepEqual([result.inPlace, offset], [true, text.length]);
      assert.equal(Number(result.revision?.revision), text.split("\n").length);
      completed += Number(text !== left);
      copied += Number(statSync(file).ino !== ino);
      await own.end();
    }
    t.diagnostic(`the replay completed an append after ${completed} cuts, ${copied} times by a copy`);
  });
