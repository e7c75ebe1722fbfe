import assert from "node:assert/strict";
import { test } from "node:test";
import { collected } from "../../services/model/async/batches.js";
import { MissingRecordError } from "../../services/storage/protocol/heads.js";
import { selectionOf } from "../restore/selection.js";
import { World } from "../support/core.js";

test("I9, I16: a file whose newest record is damaged does not stop its neighbours from being listed or restored", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  for (const path of ["d/a", "d/c"]) await core.write(path, "x");
  const { operation } = await core.write("d/b", "x");
  await core.announced();
  const find = core.journals.find.bind(core.journals);
  core.journals.find = async (wanted) => {
    if (wanted === operation) throw new MissingRecordError(wanted);
    return await find(wanted);
  };
  const findAll = core.journals.findAll.bind(core.journals);
  core.journals.findAll = async (wanted) =>
    (await findAll(wanted)).map((record) => (record?.operation === operation ? undefined : record));
  const { files } = await core.listing.page("d" as never, { recursive: false, after: new Uint8Array(), count: 10 });
  assert.deepEqual(
    files.map(({ path, revision }) => [path, revision]),
    [
      ["d/a", 1],
      ["d/b", 0],
      ["d/c", 1],
    ],
  );
  const request = {
    ...{
      path: "d" as never,
      tree: true,
      asOfMs: Date.now(),
      identity: "",
      include: [],
      exclude: [],
      target: undefined,
    },
    ...{ keepExisting: false, deleteExtra: true, dryRun: false, priority: 0, labels: {} },
  };
  const found: string[] = [];
  for (const each of await collected(selectionOf(core, request).run()))
    found.push(`${each.target} ${each.problem ? "damaged" : each.source?.revision}`);
  assert.deepEqual(found.sort(), ["d/a 1", "d/b damaged", "d/c 1"]);
});
