import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { GlusterFs } from "./glusterfs.js";
import { mountOnTwoHosts } from "./shared-volume.js";
import { checkStates, STATES_TITLE } from "./states.js";

const skip = spawnSync("which", ["glusterd"]).status !== 0 && "not installed: glusterd";

test(`${STATES_TITLE}, on GlusterFS`, { skip, timeout: 300_000 }, async (t) => {
  t.diagnostic(await checkStates(await mountOnTwoHosts(Cleanup.of(t), GlusterFs.start), { leaseMs: 5_000 }));
});
