/** What an operator learns from `status`, `incidents`, `report` and `du`. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { after, test } from "node:test";
import { AdminService, IncidentKind } from "@safefile/client";
import { listOf, noise } from "../history/packs/fixture.js";
import { flip, stored } from "../integrity/verify/store.js";
import { Cleanup } from "../support/cleanup.js";
import { safefile } from "../support/cli.js";
import { until } from "../support/eventually.js";
import { startWorld } from "../support/world.js";

const { client, volume, replica } = await startWorld(Cleanup.of({ after }));
const run = (...args: string[]) => safefile(args, { address: replica.address });
const report = () => client.call(AdminService.method.getReport, {});

test("damage that is left has one incident, and its tree is not safe until a verification finds it gone", async () => {
  await client.write("hurt/a", noise(1, 100_000));
  const [object] = stored(volume, "objects/*/*");
  for (const file of ["hurt/a", "sound/a"]) await client.write(file, "small");
  const sound = flip(object!, 9);
  const open = async () =>
    (await listOf(client.incidents({ unresolvedOnly: true }))).filter(({ kind }) => kind === IncidentKind.CORRUPTION);
  const codes = async () => {
    const found = [];
    for (const tree of ["/", "hurt", "sound"]) found.push((await run("status", tree, "--check-safe")).code);
    return found;
  };
  for (const tree of ["/", "/", "hurt"]) assert.equal((await run("verify", tree)).code, 1);
  assert.partialDeepStrictEqual(await open(), [{ path: "hurt/a" }]);
  assert.equal((await open()).length, 1);
  assert.deepEqual(await codes(), [8, 8, 0]);
  assert.match((await run("status", "hurt")).stdout, /WARNING .*damage that is not repaired/);

  writeFileSync(object!, sound);
  for (const args of [["sound"], ["--dry-run"]]) assert.equal((await run("verify", ...args)).code, 0);
  assert.equal((await open()).length, 1, "these have not shown that the damage is gone");
  assert.equal((await run("verify")).code, 0);
  assert.deepEqual([await open(), await codes()], [[], [0, 0, 0]]);

  flip(object!, 9);
  await run("verify");
  assert.equal((await open()).length, 1, "damage that comes back has a new incident");
});

test("a standby that stops is no failure of the service", async () => {
  await client.locks.acquire("leader", { ttlMs: 300_000 });
  const stop = new AbortController();
  const standby = assert.rejects(client.locks.acquire("leader", { lockWaitMs: 60_000, signal: stop.signal }));
  // It must have waited for longer than a silence of the replica is excused.
  await until(async () => (await report()).locksWaiting === 1n);
  const sinceMs = performance.now();
  await until(() => performance.now() - sinceMs > 300);
  stop.abort();
  await standby;
  const acquires = async () => (await report()).methods.find(({ name }) => name === "AcquireLock")!;
  await until(async () => (await acquires()).duration?.count === 2n);
  assert.partialDeepStrictEqual(await acquires(), { failed: 0n, reasons: { CANCELLED: 1n } });
});

test("the report names callers, and du names what lies beside the store", async () => {
  assert.match((await run("report")).stdout, /^MOST WORK .*\n\S.* 100%$/m);
  assert.match((await run("du")).stdout, /^Safefile takes .* in all\. Beside the store: reserve /m);
});
