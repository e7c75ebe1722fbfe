import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { memory } from "../../services/memory/budget.js";
import { ChunkSize } from "../../services/memory/chunk-size.js";

const KIB = 1024;
const MIB = 1024 * KIB;

/** Returns a function that takes `totalBytes` at a speed, and gives the size of the last chunk. */
function passing(t: TestContext) {
  let nowMs = 0;
  t.mock.method(performance, "now", () => nowMs);
  return (size: ChunkSize, totalBytes: number, bytesPerMs = Number.POSITIVE_INFINITY): number => {
    let lastBytes = 0;
    for (let doneBytes = 0; doneBytes < totalBytes; doneBytes += lastBytes) {
      lastBytes = size.next(Number.POSITIVE_INFINITY);
      nowMs += lastBytes / bytesPerMs;
    }
    return lastBytes;
  };
}

test("only a long and fast pass gets wide chunks, and the first slow chunk ends them", (t) => {
  const take = passing(t);
  using size = new ChunkSize();
  assert.equal(take(size, 64 * MIB, 12_500), 256 * KIB, "at 100 Mbit/s");
  assert.equal(take(size, 16 * MIB), 256 * KIB);
  assert.equal(take(size, 64 * MIB), MIB);
  assert.equal(size.next(5), 5);
  take(size, 1, 250);
  assert.equal(take(size, 1), 256 * KIB);
});

test("at most four passes have wide chunks, and none while memory is tight (I14)", (t) => {
  const take = passing(t);
  using all = new DisposableStack();
  const passes = Array.from({ length: 5 }, () => all.use(new ChunkSize()));
  const sizes = passes.map((size) => take(size, 32 * MIB));
  assert.deepEqual(sizes, [MIB, MIB, MIB, MIB, 256 * KIB]);
  passes[0]![Symbol.dispose]();
  assert.equal(take(passes[4]!, 32 * MIB), MIB);
  memory.isTight = true;
  all.defer(() => void Object.assign(memory, { isTight: false }));
  assert.equal(take(passes[4]!, 1), 256 * KIB);
});
