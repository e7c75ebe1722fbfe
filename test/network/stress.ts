import assert from "node:assert/strict";
import { readFile } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { isReason, type SafefileClient } from "@safefile/client";
import { unless } from "../../services/volume/volume.js";
import type { Cluster, Placement, Running } from "../crash/cluster.js";
import { hexOf, sha256Of } from "../linear/history.js";
import { Judge } from "../linear/judge.js";
import { type Fault, type Recording, record } from "../linear/record.js";
import type { Cleanup } from "../support/cleanup.js";
import type { Hosts } from "./hosts.js";
import { type Mounted, newDirectory } from "./shared-volume.js";

const CUT_SECONDS = 20;
/** Each replica has its own processes, so that it cannot see those of the other, as on another host. */
const UNDER = ["unshare", "--pid", "--fork", "--kill-child", "--mount-proc"];

/** Where the replica of each host runs. */
export const placesOf = ({ hosts, directory }: Mounted, roots: readonly string[]): Placement[] =>
  roots.map((root, at) => ({
    volume: root,
    under: [...hosts.in(hosts.host(at)), ...UNDER],
    sockets: { redis: `${directory}/redis.sock`, own: `${directory}/replica-${at}.sock` },
  }));

async function cutOff(hosts: Hosts, at: number): Promise<void> {
  await hosts.cut(at);
  await sleep(CUT_SECONDS * 1000);
  await hosts.connect(at);
}

/**
 * Callers change and read a few files through a replica on each of two hosts, while a replica is killed, the file
 * server is restarted, and a host is cut off. Throws if the answers are not linearizable, or if a mount shows other
 * bytes in the end. `say` gets lines that tell what happens.
 */
export async function stress(
  cleanup: Cleanup,
  { hosts, volume, directory }: Mounted,
  recording: Pick<Recording, "seconds" | "callers" | "killSeconds" | "config">,
  say: (line: string) => void,
): Promise<void> {
  const judge = Judge.build();
  assert(typeof judge !== "string", String(judge));
  const fault = (name: string, happen: Fault["happen"]): Fault => ({
    name,
    happen: (cluster) => {
      say(name);
      return happen(cluster);
    },
  });
  const faults = [
    fault("replica killed", ({ running }) => (running[0] as Running).replica.kill()),
    fault("file server restarted", () => volume.restartServer()),
    fault(`host cut off for ${CUT_SECONDS} s`, () => cutOff(hosts, 1)),
  ];
  const roots = await newDirectory(volume);
  const places = placesOf({ hosts, volume, directory }, roots);
  const recorded = await record(cleanup, { ...recording, paths: 4, places, faults });
  const failed = [...recorded.failures].map(([reason, count]) => `${count} ${reason}`).join(", ");
  say(
    `${recorded.history.calls.length} calls, ${recorded.kills} mishaps, ${recorded.warmed} times cold and hot again; failed: ${failed || "none"}`,
  );
  for (const [name, ms] of recorded.pauses) say(`longest pause of a caller, ${name}: ${ms} ms`);
  const { isLinearizable, reasons } = judge.judge(recorded.history);
  assert(isLinearizable, reasons);
  assert.deepEqual(recorded.misheard, []);
  say(recorded.transfers.summary);
  assert.deepEqual(recorded.transfers.problems, []);
  assert(!recorded.failures.has("INTERNAL"), "an outage was answered INTERNAL");
  for (const path of recorded.paths) await assertSameBytes(recorded.cluster, roots, path);
}

/** Every mount shows the newest revision, once its replica has looked past the caches of that host. */
async function assertSameBytes({ clients }: Cluster, roots: readonly string[], path: string): Promise<void> {
  const { value: newest } = await (clients[0] as SafefileClient).revisions(path).next();
  for (const [at, client] of clients.entries()) {
    await client.stat(path).catch((error: unknown) => assert(isReason(error, "PATH_NOT_FOUND"), String(error)));
    const bytes = await unless(["ENOENT"], readFile(`${roots[at]}/${path}`));
    assert.equal(bytes ? sha256Of(bytes) : "", newest && hexOf(newest.sha256), `${path} on mount ${at}`);
  }
}
