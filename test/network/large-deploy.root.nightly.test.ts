/** Kills at each step of a deploy on GlusterFS. test/trees/scenario.ts has its size. */
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { startRedis } from "../support/redis.js";
import { killAtEachStop } from "../trees/kills.js";
import { chosen } from "../trees/stops.js";
import { GlusterFs } from "./glusterfs.js";
import { mountOnTwoHosts, newDirectory } from "./shared-volume.js";

const skip = spawnSync("which", ["glusterd"]).status !== 0 && "not installed: glusterd";

test("I17: on GlusterFS, a kill at each step of a deploy leaves the old tree or the new one", {
  skip,
  timeout: 36_000_000,
}, async (t) => {
  const cleanup = Cleanup.of(t);
  const { volume } = await mountOnTwoHosts(cleanup, GlusterFs.start);
  const place = { roots: await newDirectory(volume), volumeKind: "network" } as const;
  await killAtEachStop(await startRedis({ cleanup }), place, chosen("stage,commit,put,gone"), (line) =>
    t.diagnostic(line),
  );
});
