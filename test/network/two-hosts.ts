import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { Cleanup } from "../support/cleanup.js";
import { CASES, runCase } from "./cases.js";
import { CephFs } from "./cephfs.js";
import { GlusterFs } from "./glusterfs.js";
import { mountOnTwoHosts } from "./shared-volume.js";
import { stress } from "./stress.js";

const SECONDS = Number(process.env.SAFEFILE_TEST_NETWORK_SECONDS || 45);
/** A killed replica holds retirement back for 20 s. A long run leaves time for many rounds between two faults. */
const KILL_SECONDS = Math.min(30, SECONDS / 9);
const FILE_SYSTEMS = {
  GlusterFS: { start: GlusterFs.start, needs: ["glusterd", "glusterfs", "gluster"] },
  CephFS: { start: CephFs.start, needs: ["ceph-mon", "ceph-osd", "ceph-mds", "ceph-fuse", "ceph"] },
};
type Name = keyof typeof FILE_SYSTEMS;

export function whyNot(name: Name): string | false {
  const missing = FILE_SYSTEMS[name].needs.filter((program) => spawnSync("which", [program]).status !== 0);
  return missing.length > 0 && `not installed: ${missing.join(", ")}`;
}

/** The cases of two hosts, and then their callers while replicas, servers and connections fail. */
export function testTwoHosts(name: Name): void {
  const skip = whyNot(name);
  // On CephFS the cases alone take five minutes, most of them in waits for the other client.
  const timeout = 900_000 + SECONDS * 2_000;

  test(`replicas of two hosts on ${name}`, { skip, timeout }, async (t) => {
    const mounted = await mountOnTwoHosts(Cleanup.of(t), FILE_SYSTEMS[name].start);
    for (const [title, run] of Object.entries(CASES)) await t.test(title, () => runCase(mounted.volume, run));
    await t.test("I3, I5: answers are linearizable, whatever fails", { timeout }, (each) =>
      stress(Cleanup.of(each), mounted, { seconds: SECONDS, callers: 8, killSeconds: KILL_SECONDS }, (line) =>
        each.diagnostic(line),
      ),
    );
  });
}
