import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import fs from "node:fs";
import { test } from "node:test";
import { BlockKind } from "../../../services/history/packs/block.js";
import { BY_HASH, BY_PATH, keysOf, keysWithin } from "../../../services/history/packs/key-order.js";
import { parseKeys } from "../../../services/history/packs/keys.js";
import { PackDamagedError } from "../../../services/history/packs/pack.js";
import { Packs } from "../../../services/history/packs/packs.js";
import type { FilePath } from "../../../services/model/paths/path.js";
import { ancestorsOf } from "../../../services/model/paths/path.js";
import { listOf, packFixture, packOf, readOf } from "./fixture.js";

const SHORT = ["a", "a b", "a.txt", "a/b", "secret-name", "é", "\uffee", "😀"];
const LONG = [225, 226, 227, 228, 255].flatMap((length) =>
  ["", "/1", "/2", "é"].map((end) => "x".repeat(length) + end),
);
const filesOf = (paths: readonly string[]) =>
  Object.fromEntries(paths.map((path) => [path, [1, 2].map((revision) => Buffer.from(`${revision} ${path}`))]));

for (const [name, order] of Object.entries({ hash: BY_HASH, path: BY_PATH }))
  test(`a pack in ${name} order tells apart paths that begin alike`, async (t) => {
    const packs = new Packs((await packFixture(t)).volume);
    const paths = [...LONG, ...SHORT].reverse() as FilePath[];
    const ref = await packOf(packs, filesOf(paths), order);
    const stored = await listOf(packs.storedPaths(ref));
    for (const path of paths) {
      assert.equal(String(await readOf(packs, ref, path, 2)), `2 ${path}`);
      assert.equal((await packs.path(ref, path))?.changes.length, 2);
      assert.deepEqual(await packs.ranges(ref, `${path}!` as FilePath), []);
      assert.deepEqual(packs.hints.candidates([ref], path), [ref]);
      const { firstKey: key } = keysOf(order, path, 1);
      for (const tree of [path, ...ancestorsOf(path)])
        assert(
          keysWithin(order, tree).some(({ firstKey, lastKey }) => firstKey <= key && key <= lastKey),
          tree,
        );
    }
    if (order === BY_HASH) return;
    assert.deepEqual(
      stored.map(({ path }) => path).filter((path) => SHORT.includes(path)),
      SHORT,
    );
    for (const outside of ["A", "😀/a"]) assert.deepEqual(packs.hints.candidates([ref], outside as FilePath), []);
  });

test("an encrypted pack in path order shows no path, and the script reads it", async (t) => {
  const { volume, directory } = await packFixture(t);
  const key = "ab".repeat(32);
  fs.writeFileSync(`${directory}/key`, key);
  const { name } = await packOf(new Packs(volume, { keys: parseKeys(key) }), filesOf(["secret-name"]), BY_PATH);
  assert(!fs.readFileSync(`${directory}/${name}`).includes("secret"));
  const script = `${import.meta.dirname}/../../../../scripts/read-pack.ts`;
  const printed = execFileSync(process.execPath, [script, "--key-file", "key", name, "secret-name", "1"], {
    cwd: directory,
  });
  assert.equal(String(printed), "1 secret-name");
});

test("I18: a pack in path order reads without its header or end, and no lost path counts as absent", async (t) => {
  const { volume, directory } = await packFixture(t);
  const packs = new Packs(volume);
  const many = Array.from({ length: 300 }, (_, at) => Buffer.from(String(at)));
  const ref = await packOf(packs, { ...filesOf(["a", "z"]), many }, BY_PATH);
  const file = `${directory}/${ref.name}`;
  const sound = fs.readFileSync(file);
  const [, second] = (await packs.file(ref)).blocksOf(BlockKind.revisions);
  const onDamage = () => undefined;

  const format = { volumeId: "0".repeat(26), version: 3, features: [] };
  fs.writeFileSync(`${directory}/../../format`, JSON.stringify(format));
  fs.writeFileSync(file, Buffer.from(sound).fill(0, 0, 16));
  assert.equal(String(await readOf(packs.fresh(onDamage), ref, "z", 1)), "1 z");

  fs.writeFileSync(file, sound.subarray(0, second!.offset));
  const salvaging = packs.fresh(onDamage);
  const left = await listOf(salvaging.paths(ref, { onDamage }));
  assert.deepEqual(
    left.map(({ path, ranges }) => `${path} ${ranges.length}`),
    ["a 1", "many 0"],
  );
  assert.deepEqual(salvaging.hints.candidates([ref], "z" as FilePath), [ref]);
  await assert.rejects(salvaging.ranges(ref, "z" as FilePath), PackDamagedError);
});
