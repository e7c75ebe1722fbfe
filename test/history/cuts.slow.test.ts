/** H12: every manifest of format 3 is a state that the volume has had. */
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { test } from "node:test";
import { ClosedCuts, type JournalSlice } from "../../services/history/compaction/closed-cuts.js";
import { Compaction } from "../../services/history/compaction/compaction.js";
import { StepSizer } from "../../services/history/compaction/steps.js";
import type { HistoryDependencies } from "../../services/history/dependencies.js";
import { entryOf } from "../../services/history/heads/entry.js";
import { Throttle } from "../../services/history/packs/throttle.js";
import { type IncarnationId, NO_OPERATION, operationId } from "../../services/model/operation.js";
import type { FilePath } from "../../services/model/paths/path.js";
import type { OperationRecord } from "../../services/model/record.js";
import type { Journals } from "../../services/storage/journal/journals.js";
import type { HeadEntry } from "../../services/storage/journal/packed.js";
import { stored } from "../integrity/verify/store.js";
import { sampleRecord } from "../storage/journal/sample.js";
import { randomFrom } from "../storage/protocol/scheduler.js";
import { type Core, toWrite, World } from "../support/core.js";
import { seeds } from "../support/seed.js";
import { assertClosed, assertHeads, policy, prune } from "./kept.js";
import { listOf } from "./packs/fixture.js";

const packedOf = async ({ journals: { packed } }: Core) =>
  (await listOf(packed.headsIn(""))).map(({ path, revision }) => `${path}@${revision}`).join(" ");

test("H12: a record waits for a base behind another replica's checkpoint, with all its paths and all after it", async (t) => {
  const world = await World.start(t);
  const one = await world.core();
  const other = await world.core();
  await one.write("a", "1");
  await other.write("a", "2");
  await one.write("b", "1");
  await one.changeAll([toWrite("a", "3"), toWrite("b", "2")]);
  await one.write("c", "1");
  await one.history.compact();
  assert.equal(await packedOf(one), "a@1 b@1");
  await assertClosed(one.history);
  for (let round = 0; round < 6; round++) await (round % 2 ? one : other).write("a", `more ${round}`);
  await other.checkpointer.run();
  await one.history.compact();
  assert.equal(await packedOf(one), "a@9 b@2 c@1");
  await assertClosed(one.history);
  await assertHeads(one.history);
});

test("H12: journals that wait for each other are packed although a batch has room for one record", async (t) => {
  const world = await World.start(t);
  const one = await world.core();
  const other = await world.core();
  const lagging = await world.core();
  for (const core of [other, one, other, one, lagging, one]) await core.write("a", "x".repeat(100));
  await other.write("a", "x".repeat(100));
  for (const { checkpointer } of [one, other]) await checkpointer.run();
  const dependencies: HistoryDependencies = Reflect.get(one.history, "dependencies");
  const steps = Object.defineProperty(new StepSizer(dependencies), "packBytesMax", { value: 150 });
  const compaction = await Compaction.begin(dependencies, { steps, throttle: new Throttle(0), nowMs: Date.now() });
  for (let count = 0; !compaction.isDone; count++) {
    assert(count < 20, "the run does not end");
    await compaction.step((await one.history.manifests.current()).manifest);
  }
  assert.equal(await packedOf(one), "a@4");
});

test("H12: a base that is lost with its journal holds up neither compaction nor retention", async (t) => {
  const world = await World.start(t);
  const one = await world.core();
  const other = await world.core();
  await other.write("a", "1");
  await one.write("a", "2");
  rmSync(stored(world.root, `journal/${other.incarnation.id}`)[0]!, { recursive: true });
  await one.history.compact();
  assert.equal(await packedOf(one), "a@2");
  for (const text of ["3", "4"]) await one.write("a", text);
  await one.history.setPolicies(() => [policy({ last: 2 })]);
  assert.deepEqual((await prune(one)).removed, [{ path: "a", first: 2, last: 2, sizeBytes: 1 }]);
});

test("H12: batches of any size pack interleaved journals to their ends, and never a record before its bases", async () => {
  for (const seed of seeds(200)) {
    const random = randomFrom(seed);
    const below = (count: number) => Math.floor(random() * count);
    const journals = new Map([..."123"].map((digit) => [digit.repeat(26) as IncarnationId, [] as OperationRecord[]]));
    const newest = new Map<string, HeadEntry>();
    const lost = new Set<string>();
    for (let sequence = 1; sequence <= 40; sequence++) {
      const [incarnation, records] = [...journals][below(3)]!;
      const record = sampleRecord(operationId(incarnation, sequence), "", 0);
      const changes = [...new Set([`${below(4)}`, `${below(4)}`] as FilePath[])].map((path) => {
        const { operation: baseOperation = NO_OPERATION, revision: baseRevision = 0 } = newest.get(path) ?? {};
        return { ...record.changes[0]!, path, baseOperation, baseRevision, revision: baseRevision + 1 };
      });
      for (const change of changes) newest.set(change.path, entryOf({ ...record, changes: [change] }));
      if (seed % 2 && below(8) === 0) lost.add(record.operation);
      else records.push({ ...record, changes });
    }
    const scan = (incarnation: IncarnationId) =>
      journals.get(incarnation)!.map((record) => ({ type: "operation", record }));
    const cuts = new ClosedCuts({ scan } as unknown as Journals);
    const heads = new Map<FilePath, HeadEntry>();
    const settled = new Set([NO_OPERATION, ...lost]);
    while ([...journals.values()].some((records) => records.length > 0)) {
      const slices: JournalSlice[] = [...journals].map(([incarnation, all]) => ({
        incarnation,
        records: all.slice(0, 1 + below(6)),
      }));
      const continuing = new Set(
        slices.flatMap((each) =>
          each.records.length < journals.get(each.incarnation)!.length ? each.incarnation : [],
        ),
      );
      const lengths = await cuts.lengthsOf({ slices, ends: {}, continuing, heads });
      const packed = slices.flatMap(({ incarnation }, at) => journals.get(incarnation)!.splice(0, lengths[at]));
      assert(packed.length > 0, `seed ${seed} is stuck`);
      for (const { operation } of packed) settled.add(operation);
      for (const record of packed)
        for (const change of record.changes) {
          assert(
            settled.has(change.baseOperation) || (heads.get(change.path)?.revision ?? 0) > change.baseRevision,
            `seed ${seed}`,
          );
          if (change.revision > (heads.get(change.path)?.revision ?? 0))
            heads.set(change.path, entryOf({ ...record, changes: [change] }));
        }
    }
  }
});
