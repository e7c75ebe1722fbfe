import assert from "node:assert/strict";
import { readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { BlockKind } from "../../../services/history/packs/block.js";
import { parseKeys } from "../../../services/history/packs/keys.js";
import { PackDamagedError } from "../../../services/history/packs/pack.js";
import { Packs } from "../../../services/history/packs/packs.js";
import { PackWriter } from "../../../services/history/packs/writer.js";
import { Archive } from "../../../services/history/store/archive.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { findingsOf, flip, stored } from "../../integrity/verify/store.js";
import { type Core, ioError, refusal } from "../../support/core.js";
import { policy, prune, textOf, upTo } from "../kept.js";
import { listOf } from "../packs/fixture.js";
import { fixtures, liveOf, logOf, loseIndex, write } from "./fixture.js";

const fixture = fixtures();

/** Where the parts of a pack lie. */
type Layout = Record<"contents" | "revisions" | "receipts" | "parity", number>;

/** Two packs. The first has revisions 1 and 2 of `a`. The second has 3 and 4, and all of `b`; it is returned. */
async function packed(root: string, writer: Core): Promise<{ file: string; at: Layout }> {
  await write(writer, "a", [1, 2]);
  await writer.history.compact();
  await write(writer, "a", [3, 4]);
  await write(writer, "b", [1, 2]);
  await writer.history.compact();
  const pack = (await writer.history.manifests.current()).manifest.packs[1]!;
  const opened = await writer.history.packs.file(pack);
  const first = (kind: BlockKind) => opened.blocksOf(kind)[0]!.offset;
  const contents = first(BlockKind.contents);
  const revisions = first(BlockKind.revisions);
  const at = { contents, revisions, receipts: first(BlockKind.receipts), parity: first(BlockKind.parity) };
  return { file: `${root}/.safefile/history/packs/${pack.name}`, at };
}

type Damage = (file: string, at: Layout) => unknown;

const HARMLESS: Record<string, Damage> = {
  "a flipped bit in the header": (file) => flip(file, 20),
  "a flipped bit in the table of revisions": (file, at) => flip(file, at.revisions + 20),
  "a flipped bit in the parity of that table": (file, at) => flip(file, at.parity + 20),
  "a flipped bit in the directory": (file) => flip(file, -70),
  "a flipped bit in the trailer": (file) => flip(file, -30),
  "a cut behind the tables": (file, at) => truncateSync(file, at.parity + 20),
};

for (const [what, damage] of Object.entries(HARMLESS))
  test(`I18: ${what} of a pack costs nothing, and verify writes the pack again`, async (t) => {
    const { root, writer, start } = await fixture(t);
    const { file, at } = await packed(root, writer);
    damage(file, at);
    await loseIndex(writer);
    const core = await start();
    assert.deepEqual([await logOf(core, "a"), await logOf(core, "b")], ["1 2 3 4", "1 2"]);
    const findings = await findingsOf(core);
    assert(findings.length > 0);
    assert.deepEqual(await findingsOf(core), []);
    assert.equal(await logOf(await start(), "a"), "1 2 3 4");
  });

const COSTLY: Record<string, Damage> = {
  "a deleted pack": (file) => rmSync(file),
  "a zeroed pack": (file) => writeFileSync(file, readFileSync(file).fill(0)),
  "a pack that is cut in its contents": (file, at) => truncateSync(file, at.contents + 20),
  "a pack that was replaced by an older one": (file) =>
    writeFileSync(file, readFileSync(stored(file.split("/.safefile/")[0]!, "history/packs/*[0-9]")[0]!)),
  "a pack without any of its tables": (file, at) => {
    for (const offset of [at.revisions, at.receipts, at.parity]) flip(file, offset + 20);
  },
};

for (const [what, damage] of Object.entries(COSTLY))
  test(`I18: ${what} costs its revisions, their numbers stay taken, and retention goes on`, async (t) => {
    const { root, writer, start } = await fixture(t);
    const { file, at } = await packed(root, writer);
    damage(file, at);
    await loseIndex(writer);
    const core = await start();
    assert.deepEqual([await logOf(core, "a"), await logOf(core, "b")], ["1 2 ?3 ?4", "?1 ?2"]);
    assert.equal(await liveOf(core, "a"), textOf("a", 4));
    await write(core, "a", [6, 7, 8]);
    await core.remove("b");
    await core.history.compact({ mergeAll: true });
    assert.deepEqual([await logOf(core, "a"), await logOf(core, "b")], ["1 2 ?3 ?4 5=4 6 7 8", "?1 ?2 3=2 x4"]);
    await core.history.setPolicies(() => [policy({ last: 2 })]);
    await prune(core);
    assert.equal(await logOf(core, "a"), "?3 ?4 7 8");
    assert.match(String(core.logged), /the pack \S+ is (missing|damaged)/);
  });

test("I18: a pack that is put back counts again, also under later revisions", async (t) => {
  const { root, writer, start } = await fixture(t);
  const { file } = await packed(root, writer);
  const backup = readFileSync(file);
  rmSync(file);
  const core = await start();
  await write(core, "a", [6]);
  await core.history.compact({ mergeAll: true });
  writeFileSync(file, backup);
  assert.equal(await logOf(core, "a"), "1 2 3 4 5=4 6");
});

test("I18: a table of revisions without sound parity is made again from receipts and contents", async (t) => {
  const { root, writer, start } = await fixture(t);
  const { file, at } = await packed(root, writer);
  for (const offset of [at.revisions, at.parity]) flip(file, offset + 20);
  const core = await start();
  assert.equal(await logOf(core, "a"), "1 2 ?3 ?4");
  assert((await findingsOf(core)).every(({ repaired }) => repaired));
  assert.deepEqual([await logOf(core, "a"), await logOf(core, "b")], ["1 2 3 4", "1 2"]);
});

test("I18: retention gets past damaged contents, and saves those that a live file has", async (t) => {
  const { root, writer, start } = await fixture(t);
  const { file, at } = await packed(root, writer);
  flip(file, at.contents + 20);
  const core = await start();
  await core.history.setPolicies(() => [policy({ last: 2 })]);
  await prune(core);
  assert.deepEqual([await logOf(core, "a"), await logOf(core, "b")], ["!3 4", "!1 2"]);
  assert(stored(root, "history/packs/*").includes(file), "the damaged pack stays for a repair");
});

test("I18: where the object of a file's newest revision is lost, a change and a compaction keep the live bytes", async (t) => {
  const { root, writer } = await fixture(t);
  for (const path of ["a", "b"]) await write(writer, path, [1]);
  for (const object of stored(root, "objects/*/*")) rmSync(object);
  await writer.write("a", textOf("a", 3), "", { ifRevision: 1 });
  await writer.history.compact();
  assert.deepEqual([await logOf(writer, "a"), await logOf(writer, "b")], ["!1 2=1 3", "1"]);
});

for (const code of ["EIO", "ESTALE"])
  test(`I18: a pack that answers ${code} is no loss`, async (t) => {
    const { root, writer, start } = await fixture(t);
    const { file } = await packed(root, writer);
    let isFailing = false;
    const fails = (name: { at: string }) => isFailing && name.at.endsWith(file.slice(file.lastIndexOf("/")));
    const core = await start({
      tamper: {
        openRead: (real, name) => (fails(name) ? Promise.reject(ioError(code)) : real.openRead(name)),
        readPiece: (real, name, ...range) =>
          fails(name) ? Promise.reject(ioError(code)) : real.readPiece(name, ...range),
      },
    });
    isFailing = true;
    assert.equal((await refusal(core.write("a", "x"))).reason, "VOLUME_UNAVAILABLE");
    await assert.rejects(logOf(core, "a"), { code });
    isFailing = false;
    assert.equal(await logOf(core, "a"), "1 2 3 4");
  });

test("I18: no flipped bit in an encrypted pack with several blocks of revisions costs a record", async (t) => {
  const { root, writer } = await fixture(t);
  await write(writer, "a", [2]);
  const { record, change } = (await writer.revisions.head("a" as FilePath))!;
  const keys = parseKeys("ab".repeat(32));
  const operation = writer.incarnation.nextOperation();
  const options = { name: `9.${operation}`, volumeId: writer.volumeId, operation, level: 3, hasParity: true };
  await using pack = await PackWriter.create(new Packs(writer.volume, { keys }), options);
  const body = await pack.addContent(change.content!, () => writer.store.read(change.content!));
  await pack.addPath({ path: change.path, ranges: [], changes: [{ record, body, externalBody: [] }] });
  for (const path of upTo(12).map((number) => `other ${number}` as FilePath)) {
    const other = { ...record, labels: { padding: "x".repeat(30_000) }, changes: [{ ...change, path }] };
    await pack.addPath({ path, ranges: [], changes: [{ record: other, body, externalBody: [] }] });
  }
  const { ref } = await pack.finish();
  const file = `${root}/.safefile/history/packs/${ref.name}`;
  for (let offset = 0; offset < ref.sizeBytes; offset += 37) {
    const before = flip(file, offset);
    const { packs } = new Archive(writer.history.manifests, new Packs(writer.volume, { keys }));
    assert.equal((await listOf(packs.paths(ref))).length, 13);
    const found = (await packs.find(ref, change.path, { revision: 1 })) ?? assert.fail(`at ${offset}`);
    assert.equal(found.record.operation, record.operation);
    const bytes = await listOf(packs.read(change.content!, found.body as never)).catch((error: unknown) => {
      assert(error instanceof PackDamagedError && error.offset === 64, `at ${offset}`);
    });
    if (bytes) assert.equal(String(Buffer.concat(bytes)), textOf("a", 2));
    writeFileSync(file, before);
  }
});
