/** What a dead incarnation may leave behind, and what prevents a survivor from closing it. */
import assert from "node:assert/strict";
import { readdir, readFile, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import { type TestContext, test } from "node:test";
import { type CoreOptions, ioError, toWrite, World } from "../../support/core.js";

const read = (root: string, file: string): Promise<string> => readFile(path.join(root, file), "utf8");
const inControl = (world: World, ...names: string[]): string => path.join(world.root, ".safefile", ...names);

/** A replica that dies after a change of several files has committed and before any file is published. */
async function decided(t: TestContext, options: CoreOptions = {}) {
  const world = await World.start(t);
  const died = Promise.withResolvers<void>();
  const dead = await world.core({
    ...options,
    tamper: {
      rename: async (real, source, target) => {
        if (source.at.includes("/committed/") || /committed\/[^/]+\/w/.test(source.at)) {
          died.resolve();
          await new Promise<void>(() => undefined);
        }
        await real.rename(source, target);
      },
    },
  });
  void dead.changeAll([toWrite("a", "a"), toWrite("b", "b")]).catch(() => undefined);
  await died.promise;
  return { world, dead };
}

test("I17: a survivor publishes a committed change of several files and closes the dead replica", async (t) => {
  const { world, dead } = await decided(t);
  assert.equal(await dead.survivor.closeOwn(), false, "one that has something left must not close itself");
  const survivor = await world.core();
  // Names that belong to no operation stay.
  await writeFile(inControl(world, "committed", "notes"), "x");
  await survivor.survivor.end(dead.incarnation.id);
  assert.deepEqual([await read(world.root, "a"), await read(world.root, "b")], ["a", "b"]);
  assert.deepEqual(await readdir(inControl(world, "committed")), ["notes"]);
  assert((await readdir(inControl(world, "closed"))).includes(dead.incarnation.id));
});

test("I7: an incarnation closes itself only when it has left no staged name", async (t) => {
  const world = await World.start(t);
  const core = await world.core();
  const left = inControl(world, "staging", core.incarnation.id, core.incarnation.nextOperation());
  await writeFile(left, "");
  assert.equal(await core.survivor.closeOwn(), false);
  assert.deepEqual(await readdir(inControl(world, "closed")), []);
  await rm(left);
  assert.equal(await core.survivor.closeOwn(), true);
  assert.deepEqual(await readdir(inControl(world, "closed")), [core.incarnation.id]);
});

test("I7: an incarnation is not closed while its staging directory is not empty or cannot be removed", async (t) => {
  const world = await World.start(t);
  const dead = await world.core();
  await dead.write("f", "one");
  for (const [code, expected] of [
    ["ENOTEMPTY", /does not become empty/],
    ["EIO", { code: "EIO" }],
  ] as const) {
    const survivor = await world.core({
      tamper: {
        removeDirectory: async (real, name) => {
          if (name.at.includes(dead.incarnation.id)) throw ioError(code);
          await real.removeDirectory(name);
        },
      },
    });
    await assert.rejects(survivor.survivor.end(dead.incarnation.id), expected);
    assert.deepEqual(await readdir(inControl(world, "closed")), []);
  }
});
