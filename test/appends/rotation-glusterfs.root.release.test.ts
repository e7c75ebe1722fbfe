import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { Cluster } from "../crash/cluster.js";
import { GlusterFs } from "../network/glusterfs.js";
import { mountOnTwoHosts, newDirectory } from "../network/shared-volume.js";
import { placesOf } from "../network/stress.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { rotationTrial, whyNoLogrotate } from "./rotation.js";

const rotations = Number(process.env.SAFEFILE_TEST_ROTATIONS ?? 20);

test(`I1: a log that two hosts of GlusterFS append to lives through ${rotations} rotations of each kind`, {
  skip: whyNoLogrotate || (spawnSync("which", ["glusterd"]).status !== 0 && "not installed: glusterd"),
  timeout: 120_000 + 30_000 * rotations,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const mounted = await mountOnTwoHosts(cleanup, GlusterFs.start);
  const places = placesOf(mounted, await newDirectory(mounted.volume));
  const [cluster, scratch] = [await Cluster.start(cleanup, 2, { leaseMs: 30_000 }, places), await tempDir(cleanup)];
  const hosts = places.map(({ volume }) => volume);
  for (const way of ["create", "delaycompress", "compress"] as const)
    t.diagnostic(await rotationTrial({ cluster, scratch, way, rotations, hosts, isPlain: false }));
});
