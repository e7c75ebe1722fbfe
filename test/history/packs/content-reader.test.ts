import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { type Block, BlockKind } from "../../../services/history/packs/block.js";
import { DigestCheck } from "../../../services/history/packs/digest-check.js";
import { PackDamagedError, type Piece } from "../../../services/history/packs/pack.js";
import { PackFile } from "../../../services/history/packs/pack-file.js";
import { Packs } from "../../../services/history/packs/packs.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { flip } from "../../integrity/verify/store.js";
import { digested, listOf, noise, packFixture, packOf, readOf } from "./fixture.js";

const FIRST = noise("first", 1_300_000);
const SECOND = noise("second", 1_300_000);

async function start(t: TestContext) {
  const { volume, directory } = await packFixture(t);
  const packs = new Packs(volume);
  const ref = await packOf(packs, { first: [FIRST], second: [SECOND] });
  const pieces = (await packs.find(ref, "first" as FilePath, { revision: 1 }))!.body as Piece[];
  return { packs, ref, pieces, file: `${directory}/${ref.name}` };
}

test("a sequential reader has the blocks of the next file read ahead, and each block is read once", async (t) => {
  const { packs, ref } = await start(t);
  const all = (await packs.file(ref)).blocksOf(BlockKind.contents);
  const { mock } = t.mock.method(PackFile.prototype, "read");
  const blocksRead = () => mock.calls.map((call) => call.arguments[0] as Block).filter((block) => all.includes(block));
  assert(FIRST.equals(await readOf(packs, ref, "first", 1)));
  assert.deepEqual(blocksRead(), all);
  assert(SECOND.equals(await readOf(packs, ref, "second", 1)));
  assert.deepEqual(blocksRead(), all);
});

test("a long range is read ahead, but not beyond its end", async (t) => {
  const packs = new Packs((await packFixture(t)).volume);
  const ref = await packOf(packs, { long: [noise("long", 10_000_000)] });
  const { body, record } = (await packs.find(ref, "long" as FilePath, { revision: 1 }))!;
  const { mock } = t.mock.method(PackFile.prototype, "read");
  const blocksRead = () => mock.calls.filter((call) => call.arguments[0]?.kind === BlockKind.contents).length;
  const parts = packs.read(record.changes[0]!.content!, body as Piece[], 3, 6_000_000);
  for (let readBytes = 0; readBytes < 1_500_000; ) readBytes += (await parts.next()).value.length;
  assert(blocksRead() > 6);
  await listOf(parts);
  assert(blocksRead() <= 13);
});

test("I18: damage that the read-ahead meets fails only the content that has it", async (t) => {
  const { packs, ref, file } = await start(t);
  flip(file, 2_000_000);
  assert(FIRST.equals(await readOf(packs, ref, "first", 1)));
  await assert.rejects(readOf(packs, ref, "second", 1), PackDamagedError);
});

test("a reader keeps its bytes when the cache frees their blocks", async (t) => {
  const { packs, pieces } = await start(t);
  const parts = [];
  for (const piece of pieces) parts.push(await packs.contents.piece(piece));
  for await (const part of packs.read(digested(FIRST), pieces)) {
    parts.push(part);
    packs.emptyCaches();
  }
  assert(Buffer.concat(parts).equals(Buffer.concat([FIRST, FIRST])));
});

test("I9: a read that resumes still compares the digest of the whole", async (t) => {
  const { packs, pieces } = await start(t);
  const resumed = async (content: ReturnType<typeof digested>) => {
    const check = { digest: DigestCheck.of(content, 0, content.sizeBytes) };
    const { value } = await packs.read(content, pieces, 0, Infinity, check).next();
    await listOf(packs.read(content, pieces, value.length, Infinity, check));
  };
  await resumed(digested(FIRST));
  await assert.rejects(resumed(digested(SECOND)), /a content does not match its digest/);
});
