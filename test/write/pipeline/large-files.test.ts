/** What a change of a large file does beside its other work, or after its answer. */

import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { CopySources } from "../../../services/api/file-ops/copies.js";
import { asHint } from "../../../services/model/async/hint.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { LateFreeing } from "../../../services/volume/late-freeing.js";
import type { Space } from "../../../services/volume/volume.js";
import { Edits } from "../../history/deltas/edits.js";
import { noise } from "../../history/packs/fixture.js";
import { flip, revisionOf, stored } from "../../integrity/verify/store.js";
import { ioError, refusal, type Tamper, toRemove, toWrite, World } from "../../support/core.js";
import { eventually } from "../../support/eventually.js";

const MIB = 1024 * 1024;
const EDIT = { offset: 0, lengthBytes: 3, data: Buffer.from("new") };

/** The files below `root` that this process has open. */
const openIn = (root: string): string[] =>
  readdirSync("/proc/self/fd")
    .map((fd) => asHint(() => readlinkSync(`/proc/self/fd/${fd}`)) ?? "")
    .filter((name) => name.startsWith(`${root}/`));

async function start(t: TestContext, bytes: Buffer, tamper: Tamper = {}) {
  const world = await World.start(t);
  const core = await world.core({ tamper });
  const edits = new Edits(core);
  await edits.write("file", bytes);
  return { root: world.root, core, edits };
}

test("I9: a copy that is stored in full is refused if its source is damaged, and leaves no object", async (t) => {
  const { root, core, edits } = await start(t, noise(1, MIB));
  await edits.patch("file", [{ ...EDIT, lengthBytes: 0 }]);
  const objects = stored(root, "objects/*/*");
  flip(objects[0]!, MIB / 2);
  const source = new CopySources(core.files, core.revisions).of("file" as FilePath, 2, toRemove("file").precondition);
  const copy = () => core.changeAll([{ ...toWrite("copy", ""), kind: "COPY", source }]);
  // The live file has other bytes, and then it is gone.
  for (const change of [() => writeFileSync(`${root}/file`, noise(2, MIB + 3)), () => rmSync(`${root}/file`)]) {
    change();
    await assert.rejects(copy(), { reason: "REVISION_CORRUPT", outcome: "NOT_COMMITTED" });
    assert(!existsSync(`${root}/copy`));
  }
  await eventually(() => assert.deepEqual(stored(root, "objects/*/*"), objects));
});

for (const [form, sizeBytes] of [
  ["a plain object", MIB],
  ["the base of a delta", MIB],
  ["a sealed object", 5 * MIB],
] as const)
  test(`a sound file is copied although its stored copy is damaged in ${form}`, async (t) => {
    const { root, core, edits } = await start(t, noise(1, sizeBytes));
    if (form === "the base of a delta") await edits.patch("file", [{ ...EDIT, lengthBytes: 0 }]);
    flip(stored(root, "objects/*/*")[0]!, sizeBytes / 2);
    await edits.copy("file", "copy");
    const bytes = readFileSync(`${root}/file`);
    assert(readFileSync(`${root}/copy`).equals(bytes));
    assert((await revisionOf(core, "copy", 1)).equals(bytes), "the copy's revision does not share the damage");
  });

test("a plain object and its copy have block checksums, and a sealed one has none", async (t) => {
  const { core, edits } = await start(t, noise(1, MIB));
  await edits.write("sealed", noise(2, 5 * MIB));
  const hasSums = async (path: string): Promise<boolean> => {
    const { content } = await core.revisions.find(path as FilePath, 1);
    return !!content && "object" in content.body && content.body.sums !== undefined;
  };
  for (const path of ["file", "sealed"]) await edits.copy(path, `${path}.copy`);
  const found = await Promise.all(["file", "file.copy", "sealed", "sealed.copy"].map(hasSums));
  assert.deepEqual(found, [true, true, false, false]);
});

for (const directory of ["staging", "objects"])
  test(`I11: a change fails cleanly if the last write to ${directory} finds the volume full`, async (t) => {
    let isFull = false;
    const bytes = noise(1, 5 * MIB);
    const create: Tamper["create"] = async (real, name) => {
      const handle = await real.create(name);
      const { write } = handle;
      const endBytes = bytes.length + (directory === "objects" ? 64 + 10 * 16 : -1);
      if (isFull && name.at.includes(`/${directory}/`))
        handle.write = (some, at) =>
          at + some.length > endBytes ? Promise.reject(ioError("ENOSPC")) : write.call(handle, some, at);
      return handle;
    };
    const { root, core } = await start(t, Buffer.from("old"), { create });
    isFull = true;
    const { reason, outcome } = await refusal(core.write("file", bytes));
    assert.deepEqual([reason, outcome], ["VOLUME_FULL", "NOT_COMMITTED"]);
    assert.equal(readFileSync(`${root}/file`, "utf8"), "old");
  });

test("a large file is held through its deletion, and freed afterwards", async (t) => {
  const { root, core } = await start(t, Buffer.alloc(32 * MIB));
  const { hold } = LateFreeing.prototype;
  const atDisposal = Promise.withResolvers<string[]>();
  t.mock.method(LateFreeing.prototype, "hold", async function (this: LateFreeing, path: FilePath, sizeBytes: number) {
    const held = new AsyncDisposableStack();
    held.use(await hold.call(this, path, sizeBytes));
    held.defer(() => atDisposal.resolve(openIn(root)));
    return held;
  });
  await core.remove("file");
  const isDeleted = (name: string): boolean => name.endsWith(" (deleted)");
  assert((await atDisposal.promise).some(isDeleted));
  await eventually(() => assert(!openIn(root).some(isDeleted)));
});

test("I20: few files are freed late, and none whose space the next write may need", async (t) => {
  const { core } = await start(t, Buffer.from("any"));
  const space = () => ({ capacity: async () => ({ freeBytes: 400 * MIB }) }) as Space;
  const freeing = new LateFreeing({ kind: "local", locate: (path) => core.volume.locate(path), space });
  const hold = (sizeBytes: number, path = "file") => freeing.hold(path as FilePath, sizeBytes);
  assert.equal(await hold(101 * MIB), undefined);
  assert.equal(await hold(100 * MIB, "gone"), undefined);
  for (let round = 0; round < 2; round++) {
    await using held = new AsyncDisposableStack();
    for (let files = 0; files < 4; files++) assert(held.use(await hold(100 * MIB)));
    assert.equal(await hold(100 * MIB), undefined);
  }
});
