import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { test } from "node:test";
import { type HistoryPart, HolderKind } from "@safefile/client";
import { HistoryService } from "#gen/history_service_pb.js";
import { RecoveryService } from "#gen/recovery_service_pb.js";
import { SnapshotService } from "#gen/snapshot_service_pb.js";
import { ALL_RIGHTS } from "../../services/api/grpc/rights.js";
import { DEFAULT_POLICY } from "../../services/history/manifest/policy.js";
import { Layouts } from "../../services/history/store/layouts.js";
import type { FilePath } from "../../services/model/paths/path.js";
import { Cleanup } from "../support/cleanup.js";
import { jsonLines, stdoutOf } from "../support/cli.js";
import { World } from "../support/core.js";
import { eventually } from "../support/eventually.js";
import { startWorld } from "../support/world.js";
import { file } from "../system/bad-case.js";
import { Guarded } from "../system/guarded.js";

/** Contents are multiples of this, so that rounding hides the bytes of records and tables. */
const UNIT = 100_000;
const noise = (units: number): Buffer => randomBytes(units * UNIT);
const unitsOf = (bytes: bigint | number | undefined): number => Math.round(Number(bytes) / UNIT);

function unitsByKind(parts: readonly HistoryPart[], figure: "storedBytes" | "revisionBytes" = "storedBytes") {
  const all = parts.map((part) => [HolderKind[part.kind]!.toLowerCase(), unitsOf(part[figure])] as const);
  return Object.fromEntries(all.filter(([, units]) => units > 0));
}

async function start(cleanup: Cleanup) {
  const { client, replica } = await startWorld(cleanup);
  const run = (...args: string[]) => stdoutOf(args, { address: replica.address });
  const heldIn = async (tree: string) => {
    const { usages, parts } = await client.history.usage(tree, { depth: 2 });
    for (const figure of ["revisions", "revisionBytes", "storedBytes"] as const)
      assert.equal(
        parts.reduce((sum, part) => sum + part[figure]!, 0n),
        usages[0]![figure],
      );
    return unitsByKind(parts);
  };
  /** Packs the journals, and removes nothing. */
  const pack = () => client.applyRetention({ dryRun: true });
  return { client, run, heldIn, pack };
}

test("du and prune divide a history by its holders, and each part is what its removal frees", async (t) => {
  const { client, run, heldIn, pack } = await start(Cleanup.of(t));
  const keepLast = (path: string) => ({ path, keepLast: 2 });
  await client.setRetention([keepLast(""), { ...keepLast("up"), keepDeleted: { seconds: 1n } }]);
  await client.write("up/video", noise(7));
  await client.write("doc/a", noise(5));
  await run("snapshot", "create", "/", "older", "--no-capture");
  await run("snapshot", "create", "/", "newer", "--no-capture");
  await client.remove("up/video");
  for (const units of [4, 6, 2, 1]) await client.write("doc/a", noise(units));
  await client.pin("doc/a", 2);
  await client.write("gone/b", noise(3));
  await client.remove("gone/b");
  const kept = { live: 1, retention: 2, deleted: 3, snapshot: 12, pin: 4 };
  // The journals give the same answer as the packs.
  await eventually(async () => assert.deepEqual(await heldIn(""), { ...kept, expired: 6 }));
  assert.deepEqual(unitsByKind((await pack()).parts), { ...kept, expired: 6 });
  assert.deepEqual(await heldIn("up"), { snapshot: 7 });
  const tried = await client.applyRetention({ path: "doc", dryRun: true, policies: [{ path: "doc", keepAll: true }] });
  assert.deepEqual(unitsByKind(tried.parts), { live: 1, retention: 17 });

  for (const text of [await run("prune"), await run("du")]) {
    assert.match(text, /^ +29\d\S* KiB {2}deleted files +gone 29/m);
    assert.match(text, /^ +1\.1 MiB {2}snapshots +newer \(with 1 older\) 1\.1 MiB$/m);
    assert.match(text, /^ +39\d\S* KiB {2}pins +\S*doc\/a@2/m);
  }
  const [root] = jsonLines(await run("--json", "du", "-d", "0"));
  assert.partialDeepStrictEqual(root?.parts, [{ kind: "pin", holders: [{ path: "doc/a", revision: 2 }] }]);

  const freed = async () => unitsOf((await client.applyRetention()).bytesFreed);
  await client.unpin("doc/a", 2);
  assert.equal(await freed(), kept.pin);
  for (const name of ["older", "newer"]) await run("snapshot", "delete", name);
  assert.equal(await freed(), kept.snapshot);
  assert.deepEqual(await heldIn(""), { live: 1, retention: 2, deleted: 3 });
});

test("bytes that a live file shares, or takes from a delta base, count as live", async (t) => {
  const { client, heldIn, pack } = await start(Cleanup.of(t));
  const expect = async (tree: string, wanted: object): Promise<void> => {
    assert.deepEqual(await heldIn(tree), wanted, `${tree} with journals`);
    await pack();
    assert.deepEqual(await heldIn(tree), wanted, `${tree} in packs`);
  };
  const twin = noise(4);
  for (const path of ["twins/live/a", "twins/dead/a"]) await client.write(path, twin);
  await client.remove("twins/dead/a");
  await pack();
  assert.deepEqual([await heldIn("twins"), await heldIn("twins/dead")], [{ live: 4 }, { live: 2 }]);

  for (const units of [2, 8]) await client.write("old/a", noise(units));
  await client.move("old/a", "mid/a");
  await expect("old", { live: 8, retention: 2 });
  await client.move("mid/a", "new/a");
  await client.patch("new/a", [{ offset: UNIT, length: 3 * UNIT, data: noise(1) }]);
  await client.append("new/a", noise(2));
  await expect("old", { live: 5, retention: 5 });
  assert.deepEqual(await heldIn("new"), { live: 3 });
  await client.remove("new/a");
  await expect("old", { deleted: 10 });
});

test("a large content counts once, and its bytes go to the holders of its deltas", async (t) => {
  const { client, heldIn, pack } = await start(Cleanup.of(t));
  for (const path of ["old/a", "old/b"]) await client.write(path, noise(50));
  await pack();
  await client.move("old/a", "new/a");
  await client.remove("old/b");
  await client.patch("new/a", [{ offset: 7 * UNIT, length: 13 * UNIT }]);
  for (const _ of ["in journals", "in packs"]) {
    assert.deepEqual(await heldIn(""), { live: 37, retention: 13, deleted: 50 });
    await pack();
  }
});

test("a restore's hold counts with the pins, and the result is the same with room for one reference", async (t) => {
  const { write, history } = await (await World.start(t)).core();
  await history.setPolicies(() => [{ ...DEFAULT_POLICY, hourly: 0, daily: 0, monthly: 0, withinMs: 0, last: 2 }]);
  const contents = [noise(6), noise(6)];
  for (const round of [0, 1, 2, 3]) {
    for (const [at, content] of contents.entries()) {
      noise(1).copy(content, round * UNIT);
      await write(`file-${at}`, content);
    }
    await history.barrier.seal();
    await history.pack();
  }
  await history.hold("restore", "file-0" as FilePath, 0);
  const lookups = t.mock.method(Layouts.prototype, "at").mock;
  for (const referencesMax of [1, 1000]) {
    lookups.resetCalls();
    const request = { trees: [""], placeOf: () => "", rights: ALL_RIGHTS, signal: t.signal, referencesMax };
    const parts = await (await history.holdings(request)).parts();
    assert.deepEqual(
      parts.map(({ kind, storedBytes }) => `${kind} ${unitsOf(storedBytes)}`),
      ["live 12", "retention 2", "pin 2", "expired 2"],
    );
  }
  assert.equal(lookups.callCount(), 0, "each base comes by in a later scan");
});

test("the parts tell a caller nothing of paths and snapshots that it may not see", async (t) => {
  const rules = `permit (principal, action, resource);
    forbid (principal in Safefile::Group::"some", action, resource in Safefile::Path::"t/secret");`;
  const guarded = await Guarded.prepare(Cleanup.of(t), rules, { all: [], some: ["some"] });
  const replica = await guarded.start();
  const [all, some] = [guarded.as(replica, "all"), guarded.as(replica, "some")];
  const { applyRetention, setRetention, pinRevision } = RecoveryService.method;
  await all.call(setRetention, { policies: [{ path: "", keepLast: 2 }] });
  await all.call(file.writeFile, { path: "t/moved", data: noise(2) });
  await all.call(file.moveFile, { path: "t/moved", targetPath: "t/secret/moved" });
  await all.call(file.writeFile, { path: "t/secret/x", data: noise(3) });
  await all.send(SnapshotService.method.createSnapshot, { path: "t/secret", name: "secret", skipCapture: true });
  for (const _ of [2, 3, 4]) await all.call(file.writeFile, { path: "t/secret/x", data: noise(1) });
  await all.call(pinRevision, { path: "t/secret/x", revision: 2n, pinned: true });
  const partsOf = async (caller: typeof all) => [
    (await caller.send(HistoryService.method.getUsage, { path: "t", depth: 9, all: true })).messages.at(-1)!.parts,
    (await caller.call(applyRetention, { path: "t" })).parts,
  ];
  for (const parts of await partsOf(all))
    assert.deepEqual(unitsByKind(parts), { live: 3, retention: 1, snapshot: 3, pin: 1 });
  for (const parts of await partsOf(some)) {
    // Whether the file still lives at its hidden name does not show.
    assert.deepEqual(unitsByKind(parts, "revisionBytes"), { deleted: 2 });
    const text = JSON.stringify(parts, (_, value) => (typeof value === "bigint" ? 0 : value));
    assert.doesNotMatch(text, /secret|storedBytes/);
  }
});

test("bytes follow a chain of moves in the journals, in whichever order its paths first came", async (t) => {
  const { client, heldIn } = await start(Cleanup.of(t));
  for (const name of "dcb") await client.write(`moves/${name}`, Buffer.from(name));
  for (const name of "dcb") await client.remove(`moves/${name}`);
  await client.write("moves/a", noise(8));
  for (const [from, to] of ["ab", "bc", "cd"]) await client.move(`moves/${from}`, `moves/${to}`);
  assert.deepEqual(await heldIn("moves"), { live: 8 });
});
