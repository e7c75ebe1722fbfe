import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as nextTurn } from "node:timers/promises";
import { inSlots, type Machine } from "../../scripts/test/slots.js";

/** Two processors that are always idle, as while the servers of a test start. */
const idleMachine: Machine = { processors: 2, pollMs: 4, idleMs: () => 2 * performance.now() };

test("an idle machine starts further light files, but a third heavy one only after another has ended", async () => {
  const files = ["heavy 1", "heavy 2", "light", "heavy 3"];
  const started: string[] = [];
  const ends = new Map(files.map((file) => [file, Promise.withResolvers<void>()]));
  let looks = 0;
  const isHeavy = (file: string): boolean => {
    if (file === "heavy 3") looks += 1;
    return file.startsWith("heavy");
  };
  const work = (file: string): Promise<void> => {
    started.push(file);
    return ends.get(file)!.promise;
  };
  const all = inSlots(files, work, isHeavy, idleMachine);
  while (looks < 20 && started.length < files.length) await nextTurn();
  assert.deepEqual(started, ["heavy 1", "heavy 2", "light"]);

  for (const { resolve } of ends.values()) resolve();
  await all;
  assert.deepEqual(started, files);
});
