/** A rewrite has given up the records of a pack, and the pack that it replaced reads again (I18). */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { BlockKind } from "../../../services/history/packs/block.js";
import { keepFound } from "../../../services/storage/protocol/found.js";
import { findingsOf, flip, stored } from "../../integrity/verify/store.js";
import { assertHeads, policy, prune } from "../kept.js";
import { fixtures, logOf, write } from "./fixture.js";

const fixture = fixtures();

test("a verification packs the records again, and none that retention has removed since", async (t) => {
  const { root, writer, start } = await fixture(t);
  const { history } = writer;
  await write(writer, "a", [1, 2]);
  await history.compact();
  await write(writer, "a", [3, 4]);
  await write(writer, "b", [1, 2]);
  await history.compact();
  await write(writer, "a", [5]);
  const pack = (await history.manifests.current()).manifest.packs[1]!;
  const file = `${root}/.safefile/history/packs/${pack.name}`;
  const sound = readFileSync(file);
  const { blocks } = await history.packs.file(pack);
  for (const { kind, offset } of blocks) if (kind !== BlockKind.contents) flip(file, offset + 20);
  const core = await start();
  await core.history.maintain("repair of the store", undefined, (run) =>
    run.repack(pack.name, async () => undefined, true),
  );
  assert.deepEqual([await logOf(core, "a"), await logOf(core, "b")], ["1 2 ?3 ?4 5", "?1 ?2"]);

  writeFileSync(file, sound);
  const findings = await findingsOf(core);
  assert.deepEqual(
    findings.map(({ repaired }) => repaired),
    [true, true, true, true],
  );
  const reader = await start();
  assert.deepEqual([await logOf(reader, "a"), await logOf(reader, "b")], ["1 2 3 4 5", "1 2"]);
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  await prune(writer);
  await assertHeads(core.history);
  assert.deepEqual([await findingsOf(core), await logOf(core, "a")], [[], "4 5"]);
});

test("compaction does not give up the zeros of a salvaged pack while its original is there", async (t) => {
  const { root, writer, start } = await fixture(t);
  await write(writer, "a", [1, 2, 3, 4]);
  await writer.history.compact();
  const [file] = stored(root, "history/packs/*[0-9]") as [string];
  flip(file, 80);
  const original = await keepFound(writer.volume, file.split("/.safefile/")[1]!, "link");
  const core = await start();
  await core.history.setPolicies(() => [policy({ last: 3 })]);
  await prune(core);
  assert.deepEqual(stored(root, "history/packs/*[0-9]"), [file]);
  rmSync(`${root}/.safefile/${original}`);
  const later = await start();
  await prune(later);
  assert.notDeepEqual(stored(root, "history/packs/*[0-9]"), [file]);
});
