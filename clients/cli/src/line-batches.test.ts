import assert from "node:assert/strict";
import { test } from "node:test";
import { lineBatches } from "./line-batches.js";

async function batchesOf(pieces: readonly (string | Error)[], batches: string[] = []): Promise<string[]> {
  async function* source() {
    for (const piece of pieces) {
      if (piece instanceof Error) throw piece;
      yield Buffer.from(piece);
    }
  }
  for await (const { data } of lineBatches(source(), 8)) batches.push(data.toString());
  return batches;
}

test("an input that fits and ends at once is one batch", async () => {
  assert.deepEqual(await batchesOf(["", "", "", "", "a\n", "", "b\n", "cdef"]), ["a\nb\ncdef"]);
  assert.deepEqual(await batchesOf([""]), []);
});

test("a batch ends with a line, or with a character of a line that is too long", async () => {
  assert.deepEqual(await batchesOf(["a\nb", "", "", "", "", "", "c\nd", ""]), ["a\n", "bc\n", "d"]);
  assert.deepEqual(await batchesOf(["abc\ndefg\n€€€€\n"]), ["abc\n", "defg\n", "€€", "€€\n"]);
});

test("the lines before a failed read are not lost", async () => {
  const batches: string[] = [];
  await assert.rejects(batchesOf(["a\nb", new Error("broken")], batches), /broken/);
  assert.deepEqual(batches, ["a\nb"]);
});
