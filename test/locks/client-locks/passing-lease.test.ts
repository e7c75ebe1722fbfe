import assert from "node:assert/strict";
import { test } from "node:test";
import { OWN_WORK } from "../../../services/admission/shares.js";
import { leasePassingLocks } from "../../../services/locks/client-locks/passing-lease.js";
import { waitGraph } from "../../../services/locks/deadlocks/graph.js";
import { pathTarget, subtreeTarget } from "../../../services/locks/leases/target.js";
import { listAll } from "../../../services/locks/leases/view.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { ANYTHING } from "../../../services/trees/expansion.js";
import { toWrite, World } from "../../support/core.js";
import { until } from "../../support/eventually.js";

const TOP = "top" as FilePath;

test("a lease that has passed a client's lock", async (t) => {
  const core = await (await World.start(t)).core();
  const call = { identity: "", requestId: "", labels: {}, traceId: "", priority: 0, signal: t.signal };
  const lock = (path: string, waitMs: number) => {
    const terms = { targets: [pathTarget(path as FilePath)], ttlMs: 600_000, waitMs };
    return core.clientLocks.acquire({ ...call, ...terms, requestSha256: "", name: "", party: "" }, OWN_WORK);
  };
  const lease = () =>
    leasePassingLocks(core, [subtreeTarget(TOP)], { ...call, waitMs: 60_000, prepare: () => undefined });
  await core.write("top/locked", "kept");
  const { id } = (await lock("top/locked", 60_000)).lock.record.entry;
  using standing = await lease();

  await t.test("changes no locked path, even if its caller has not asked about it", async () => {
    const usual = { ...call, standing, validateOnly: false, lockWaitMs: 0 };
    const large = { intents: [], wholes: [{ action: "delete", path: TOP, precondition: ANYTHING }] } as const;
    await assert.rejects(core.submit({ ...usual, intents: [toWrite("top/locked", "new")] }), /lock on top\/locked/);
    await assert.rejects(core.submit({ ...usual, intents: [], large, asked: [] }), /lock on top\/locked/);
    await core.submit({ ...usual, intents: [toWrite("top/free", "new")] });
  });

  await t.test("lets that lock be renewed, and excludes new locks", async () => {
    await core.clientLocks.renew(id, 600_000, "");
    await assert.rejects(lock("top/free", 0), { reason: "LOCK_TIMEOUT" });
  });

  await t.test("excludes a second such lease, which waits for it and not for the lock", async () => {
    const edges = async () => waitGraph(await listAll(core.leases.quorum)).edges;
    const second = lease();
    await until(async () => (await edges()).length > 0);
    assert.equal((await edges()).length, 1);
    standing[Symbol.dispose]();
    (await second)[Symbol.dispose]();
  });
});
