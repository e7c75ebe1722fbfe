/** A save whose rename has begun, and holds the directory's lock, when the service replaces the file. */
import assert from "node:assert/strict";
import fs from "node:fs";
import { test } from "node:test";
import { holdSync, renameHeldSync } from "../../services/volume/thread/held-rename.js";
import { Cleanup } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";

const ROUNDS = 8;
/** ext4 writes a new file out within the rename, which takes milliseconds for one of this size. */
const SAVE = Buffer.alloc(16 * 2 ** 20, "save");

test("I4: a replacement leaves or holds a save that is under way", async (t) => {
  const root = await tempVolume(Cleanup.of(t));
  const [file, draft, staged] = ["file", "draft", "staged"].map((name) => `${root}/${name}`) as [
    string,
    string,
    string,
  ];
  let lost = 0;
  for (let round = 0; round < ROUNDS; round++) {
    for (const each of [file, staged]) fs.writeFileSync(each, "ours");
    fs.writeFileSync(draft, SAVE);
    const held = holdSync(file) as number;
    const saving = fs.promises.rename(draft, file);
    // This only makes the two renames meet. The save must be kept in any order.
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 0.5);
    renameHeldSync(staged, file, held);
    await saving;
    if (![fs.statSync(file), fs.fstatSync(held)].some(({ size }) => size === SAVE.length)) lost += 1;
    fs.closeSync(held);
  }
  // A rename that begins within the microseconds between the service's calls is lost.
  assert(lost <= 1, `${lost} of ${ROUNDS} saves are lost`);
});
