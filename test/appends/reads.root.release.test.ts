import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { Cluster } from "../crash/cluster.js";
import { GlusterFs } from "../network/glusterfs.js";
import { mountOnTwoHosts, newDirectory } from "../network/shared-volume.js";
import { placesOf } from "../network/stress.js";
import { Cleanup } from "../support/cleanup.js";
import { checkLines, LOG, Writers } from "./writers.js";

const ROUNDS = Number(process.env.SAFEFILE_TEST_ROUNDS ?? 12);
/** For each replica and round. */
const READS = 20;
const PLAIN_EVERY = 30;
const skip = spawnSync("which", ["glusterd"]).status !== 0 && "not installed: glusterd";

test("I2: no read of a log on GlusterFS fails, beside kills, freezes, compactions and plain appends", {
  skip,
  timeout: 900_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const mounted = await mountOnTwoHosts(cleanup, GlusterFs.start);
  const places = placesOf(mounted, await newDirectory(mounted.volume));
  const first = places[0]!;
  places.push({ ...first, sockets: { ...first.sockets!, own: `${mounted.directory}/replica-2.sock` } });
  const cluster = await Cluster.start(cleanup, 3, { compactMs: 8_000 }, places);
  await cluster.clients[0]!.write(LOG, "");
  await using writers = new Writers(cluster, PLAIN_EVERY);
  for (let round = 0; round < ROUNDS; round++) {
    await Promise.all(
      cluster.clients.map(async (client) => {
        for (let read = 0; read < READS; read++) {
          await writers.advance(1);
          const counts = [...writers.counts];
          const bytes =
            read % 5 ? (await client.read(LOG)).bytes : (await client.readFiles([LOG])).files.get(LOG)?.bytes;
          assert.ok(bytes, "I2: the log is missing");
          checkLines(Buffer.from(bytes).toString(), counts);
        }
      }),
    );
    const { replica } = cluster.running[round % 3]!;
    if (round % 2) await replica.kill().then(() => cluster.add(round % 3));
    else {
      replica.signal("SIGSTOP");
      await writers.advance(12).finally(() => replica.signal("SIGCONT"));
    }
  }
  t.diagnostic(`${ROUNDS * READS * 3} reads beside ${writers.total} lines`);
});
