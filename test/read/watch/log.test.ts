import assert from "node:assert/strict";
import { test } from "node:test";
import type { FilePath } from "../../../services/model/paths/path.js";
import { World } from "../../support/core.js";

test("the log has each revision once, and those of a path in order, despite wrong clocks and repeated reports", async (t) => {
  const world = await World.start(t);
  const { index, journals, write, announced } = await world.core();
  const receipts = [
    await write("f", "one"),
    await write("f", "two"),
    await write("g", "one"),
    await write("f", "three"),
  ];
  await announced();
  const begin = await index.changes.end();
  assert(begin);
  const records = receipts.map(({ record }) => record!);
  await index.apply(records);
  assert.deepEqual(await index.changes.end(), begin, "what is already indexed is not logged again");
  const from = { ...begin, sequence: begin.sequence - records.length };
  const page = await index.changes.after(from, 100);
  assert(page && !page.missed);
  const logged = page.hints.map(({ path, revision }) => `${path}@${revision}`);
  // Records that reach Redis in one batch are in order only per path.
  assert.deepEqual(
    logged.filter((each) => each !== "g@1"),
    ["f@1", "f@2", "f@3"],
  );
  assert.deepEqual(logged.toSorted(), ["f@1", "f@2", "f@3", "g@1"]);
  assert.equal(journals.incarnation.length, 26);

  // A commit that indexes records of other replicas sends them by date, which a wrong clock can reverse.
  const [one, two, , three] = records;
  const other = (record: typeof one) => ({
    ...record!,
    changes: record!.changes.map((change) => ({ ...change, path: "h" as FilePath })),
  });
  await index.apply([other(three), other(one), other(two)]);
  const later = await index.changes.after(begin, 100);
  assert.deepEqual(
    later?.hints.map(({ path, revision }) => `${path}@${revision}`),
    ["h@1", "h@2", "h@3"],
  );
});
