import assert from "node:assert/strict";
import { test } from "node:test";
import { Crowd, tightness } from "./tight-heap.js";

test("the heap is tight while a crowd is too large, and again for the next one", () => {
  const changes: boolean[] = [];
  tightness.on("change", (isTight) => changes.push(isTight));
  const crowd = new Crowd(2);
  for (const _round of [1, 2]) {
    const [first, second] = [crowd.join(), crowd.join()];
    assert.deepEqual(changes, []);
    const [third, fourth] = [crowd.join(), crowd.join()];
    third[Symbol.dispose]();
    assert.deepEqual(changes, [true]);
    for (const task of [fourth, first, second]) task[Symbol.dispose]();
    assert.deepEqual(changes.splice(0), [true, false]);
  }
});
