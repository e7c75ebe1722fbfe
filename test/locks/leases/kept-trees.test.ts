import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { isKeptTreeLease } from "../../../services/locks/leases/entry.js";
import type { Leases } from "../../../services/locks/leases/leases.js";
import { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { leaseRequest } from "./lease-request.js";
import { Rng } from "./rng.js";
import { Replicas, start } from "./servers.js";

const LIMITS = { leaseMs: 120_000, leaseKeepMs: 60_000, volumeLeaseMs: 60_000, volumeLeaseAfterMs: 20 };

let made = 0;

/** Changes a new path in `directory`. Returns the kept tree that was its parent lease, if any. */
async function change(leases: Leases, directory: string): Promise<string | undefined> {
  const hold = await leases.acquire(leaseRequest(`${directory}/${made++}`, { isShortLived: true }));
  hold.release();
  return isKeptTreeLease(hold.id) ? hold.entry.targets[0]?.path : undefined;
}

test("each replica keeps the widest tree in which it works alone, and gives up only one that is wanted", async (t) => {
  const cleanup = Cleanup.of(t);
  const replicas = await Replicas.start(cleanup, await start(cleanup, 1), 2, LIMITS);
  const [one, other] = replicas.all as [Leases, Leases];
  const round = async () => [
    await change(one, "teams/a/x"),
    await change(other, "teams/b/x"),
    await change(one, "logs/x"),
  ];
  await until(async () => String(await round()) === "teams/a,teams/b,logs");
  (await other.acquire(leaseRequest("teams/a/wanted"))).release();
  assert.equal(await change(one, "logs/x"), "logs");
  assert.equal(await change(one, "teams/a/x"), undefined);
  await other.quiet(AbortSignal.timeout(30_000));
  await until(async () => (await change(one, `new-${made}`)) === "");
  await replicas.empty();
});

test("no path has two holders while kept trees come and go", async (t) => {
  const cleanup = Cleanup.of(t);
  const replicas = await Replicas.start(cleanup, await start(cleanup, 1), 3, {
    ...LIMITS,
    leaseKeepMs: 200,
    leasesKeptMax: 0,
    volumeLeaseAfterMs: 1,
  });
  const used = new Set<string>();
  let fromTrees = 0;
  const work = async (seed: number): Promise<void> => {
    const rng = new Rng(seed);
    for (let at = 0; at < 400; at++) {
      const path = `t${rng.below(30) === 0 ? rng.below(3) : seed % 3}/d${rng.below(2)}/${rng.below(2)}`;
      const hold = await (replicas.all[seed % 3] as Leases).acquire(leaseRequest(path, { isShortLived: true }));
      assert(!used.has(path), `${path} has two holders`);
      used.add(path);
      if (isKeptTreeLease(hold.id) && hold.entry.targets[0]?.path) fromTrees += 1;
      await turn();
      used.delete(path);
      hold.release();
    }
  };
  await Promise.all([1, 2, 3, 4, 5, 6, 7, 8, 9].map(work));
  assert(fromTrees > 0);
  await replicas.empty();
});
