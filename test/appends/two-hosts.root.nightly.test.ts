/** `make test-nfs ONLY="shared log"` runs the same trial on NFS. */
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { Disk, whyNoDisk } from "../faults/disk.js";
import { GlusterFs } from "../network/glusterfs.js";
import { mountOnTwoHosts, newDirectory } from "../network/shared-volume.js";
import { placesOf } from "../network/stress.js";
import { Cleanup } from "../support/cleanup.js";
import { LOG_TITLE, logTrial } from "./trial.js";

const timeout = 300_000;

test(`${LOG_TITLE}, on ext4`, { skip: whyNoDisk("ext4") ?? false, timeout }, async (t) => {
  t.diagnostic(await logTrial(Disk.make(Cleanup.of(t), "ext4").live));
});

const skip = spawnSync("which", ["glusterd"]).status !== 0 && "not installed: glusterd";

test(`${LOG_TITLE}, on GlusterFS`, { skip, timeout }, async (t) => {
  const mounted = await mountOnTwoHosts(Cleanup.of(t), GlusterFs.start);
  t.diagnostic(await logTrial(placesOf(mounted, await newDirectory(mounted.volume))));
});
