/** A job of each kind that has done a part of its work and cannot get past the rest. */

import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync } from "node:fs";
import { CaptureState, type ReasonName, RestoreState, type SafefileClient, TreeJobState } from "@safefile/client";
import { collect } from "../clients/fake-server.js";
import { now, start } from "../restore/jobs.js";
import { until } from "../support/eventually.js";
import { shown } from "../trees/fixture.js";

const HOUR_MS = 3_600_000;

interface Stuck {
  readonly id: string;
  /** Sends the request again, and returns the id in the answer. */
  repeat(client: SafefileClient): Promise<string>;
  /** Removes the obstacle. */
  free(client: SafefileClient): Promise<unknown>;
  /** Fails unless the first part was done once, and the rest once or not at all. */
  check(client: SafefileClient, isWhole: boolean): Promise<void>;
}

export interface Kind {
  readonly noun: string;
  readonly reason: ReasonName;
  /** Works below `top`. Needs batches of 3 entries. */
  stuck(client: SafefileClient, volume: string): Promise<Stuck>;
  get(
    client: SafefileClient,
    id: string,
  ): Promise<{
    state: string | undefined;
    takeovers: number;
    incarnation: string;
    error?: { message: string } | undefined;
  }>;
  cancel(client: SafefileClient, id: string): Promise<unknown>;
  list(client: SafefileClient): AsyncIterable<unknown>;
}

const shell = (cwd: string, script: string) => execFileSync("bash", ["-ec", script], { cwd });

export const RESTORES: Kind = {
  noun: "restore",
  reason: "RECOVERY_RESTORE",
  /** It has restored `a`, and waits for a lock on `b` and `c`. */
  async stuck(client, volume) {
    const names = ["top/a", "top/b", "top/c"];
    for (const name of names) await client.write(name, Buffer.from("old"));
    const request = { path: "top", tree: true, point: await now(), allowWriters: true, requestId: "once" };
    for (const name of names) await client.write(name, Buffer.from("new"));
    const { lockId } = await client.locks.acquire([{ path: "top/b" }, { path: "top/c" }], { ttlMs: HOUR_MS });
    const id = await start(client, request);
    await until(async () => (await client.getRestore(id)).progress?.filesDone === 1n);
    return {
      id,
      repeat: (other) => start(other, request),
      free: (other) => other.locks.release(lockId),
      check: async (other, isWhole) => {
        const files = await collect(other.list("top"));
        const found = files.map(({ path, revision }) => `${readFileSync(`${volume}/${path}`)} ${revision}`);
        assert.deepEqual(found, ["old 3", ...Array(2).fill(isWhole ? "old 3" : "new 2")]);
        assert.equal((await other.getRestore(id)).progress?.filesDone, isWhole ? 3n : 1n);
      },
    };
  },
  get: (client, id) => client.getRestore(id).then((job) => ({ ...job, state: RestoreState[job.progress?.state ?? 0] })),
  cancel: (client, id) => client.cancelRestore(id),
  list: (client) => client.restores(),
};

const CAPTURES: Kind = {
  noun: "capture",
  reason: "RECOVERY_CAPTURE",
  async stuck(client, volume) {
    // No capture gets to the end of the last file while it has this size.
    shell(volume, "mkdir top; cd top; for n in {1..50}; do echo $n > file$n; done; truncate -s 250G huge");
    const repeat = async (other: SafefileClient) =>
      (await other.captures.start("top", { requestId: "once" })).captureId;
    const id = await repeat(client);
    await until(async () => (await client.stat("top/file1")).revision === 1n);
    return {
      id,
      repeat,
      free: async () => shell(volume, "truncate -s 1 top/huge"),
      check: async (other, isWhole) => {
        const revisions = (await collect(other.list("top"))).map(({ revision }) => revision);
        assert.deepEqual(revisions, [...Array(50).fill(1n), isWhole ? 1n : 0n]);
      },
    };
  },
  get: (client, id) =>
    client.captures.get(id).then((job) => ({ ...job, state: CaptureState[job.progress?.state ?? 0] })),
  cancel: (client, id) => client.captures.cancel(id),
  list: (client) => client.captures.list(),
};

export const TREE_JOBS: Kind = {
  noun: "tree job",
  reason: "TREE_JOB",
  async stuck(client, volume) {
    // No batch gets to the end of a file of this size.
    shell(volume, "mkdir -p top/a; cd top/a; for n in {1..9}; do echo $n > $n; done; truncate -s 1T 4");
    const move = { action: "move", path: "top/a", target: "top/b" } as const;
    const repeat = async (other: SafefileClient) => (await other.treeJobs.start(move, { requestId: "once" })).jobId;
    const id = await repeat(client);
    await until(async () => (await client.treeJobs.get(id)).progress?.entriesDone === 2n);
    return {
      id,
      repeat,
      free: async () => shell(volume, "echo 4 > top/a/4"),
      check: async (other, isWhole) => {
        const files = Object.fromEntries(Array.from({ length: isWhole ? 9 : 2 }, (_, at) => [at + 1, `${at + 1}\n`]));
        assert.deepEqual([await shown(volume, "top/b"), existsSync(`${volume}/top/a`)], [files, !isWhole]);
        assert.equal((await other.treeJobs.get(id)).progress?.entriesDone, isWhole ? 10n : 2n);
      },
    };
  },
  get: (client, id) =>
    client.treeJobs.get(id).then((job) => ({ ...job, state: TreeJobState[job.progress?.state ?? 0] })),
  cancel: (client, id) => client.treeJobs.cancel(id),
  list: (client) => client.treeJobs.list(),
};

export const KINDS = [RESTORES, CAPTURES, TREE_JOBS];
