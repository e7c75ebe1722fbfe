import { test } from "node:test";
import { Cluster } from "../crash/cluster.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { type Rotation, rotationTrial, WAYS, whyNoLogrotate } from "./rotation.js";

const rotations = Number(process.env.SAFEFILE_TEST_ROTATIONS ?? 3);

test(`I1, I4: a log lives through ${rotations} rotations of each kind, beside other writers`, {
  skip: whyNoLogrotate,
  timeout: 120_000 + 8_000 * rotations,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const [cluster, scratch] = [await Cluster.start(cleanup, 2, { leaseMs: 30_000 }), await tempDir(cleanup)];
  // The figures of plain appenders say something only in a long run.
  for (const way of Object.keys(WAYS) as Rotation["way"][])
    for (const isPlain of rotations < 20 ? [false] : [false, true])
      t.diagnostic(await rotationTrial({ cluster, scratch, way, rotations, isPlain }));
});
