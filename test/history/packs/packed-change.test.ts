import assert from "node:assert/strict";
import { test } from "node:test";
import { bodySeenOf, changeIn, recordOf } from "../../../services/history/packs/packed-change.js";
import { Packs } from "../../../services/history/packs/packs.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { noise, packFixture, packOf } from "./fixture.js";

test("a packed record remembers where its bytes lie, and equals one that does not", async (t) => {
  const packs = new Packs((await packFixture(t)).volume);
  const ref = await packOf(packs, { file: [noise("file", 100)] });
  const found = (await packs.find(ref, "file" as FilePath, { revision: 1 }))!;
  const [record, lost] = [recordOf(found), recordOf({ ...found, body: "lost" })];
  assert.equal(bodySeenOf(changeIn({ record }).content!), found.body);
  assert.equal(bodySeenOf(changeIn({ record: lost }).content!), undefined);
  assert.deepEqual(record, lost);
});
