import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { ROOT, testFiles } from "../scripts/test/files.js";
import { CHEAP, mayStart, ROTATION, rotationAt } from "../scripts/test/rotation.js";
import { ALONE, PARTS, partOf, tierOf } from "../scripts/test/tiers.js";

const read = (file: string): string => readFileSync(path.join(ROOT, file), "utf8");
const sources = testFiles().map(({ source }) => source);
const fast = sources.filter((source) => tierOf(source) === "fast");

/** The names of the tests at the top of a file. */
const namesIn = (source: string): string[] => read(source).match(/(?<=^test\(\s*["`]).*?(?=["`],)/gm) ?? [];

test("the name of a test file has its suffixes in order", () => {
  const isRight = (source: string) => /^[^.]+(\.root)?(\.slow|\.release)?\.test\.ts$/.test(source);
  assert.deepEqual(
    sources.filter((source) => !isRight(source)),
    [],
  );
});

test("the fast tier has a test of each promise", () => {
  const promises = read("docs/guarantees.md").match(/(?<=^\| )I\d+(?= \|)/gm) ?? [];
  assert.ok(promises.length >= 17);
  const shown = new Set(fast.flatMap(namesIn).flatMap((name) => name.match(/\bI\d+\b/g) ?? []));
  assert.deepEqual(
    promises.filter((promise) => !shown.has(promise)),
    [],
  );
});

test("the nightly workflow runs each part of the release tier, and each part has a file", () => {
  assert.deepEqual(parse(read(".github/workflows/nightly.yml")).jobs.release.strategy.matrix.part, Object.keys(PARTS));
  const used = sources.filter((source) => tierOf(source) === "release").map(partOf);
  assert.deepEqual(new Set(used), new Set(Object.keys(PARTS)));
});

test("the files that CI rotates, and those that run alone, are release files", () => {
  for (const source of [...ROTATION, ...ALONE])
    assert(sources.includes(source) && tierOf(source) === "release", source);
});

test("lack of time leaves out only files of the rotation, whose cheap files lead for each seed", () => {
  assert.deepEqual(new Set(sources.filter((source) => !mayStart(source, 1, 0))), new Set(ROTATION));
  assert(sources.every((source) => mayStart(source, 1, 60)));
  const longer = ROTATION.slice(CHEAP.length);
  assert(longer.length > 0);
  const orders = Array.from({ length: 100 }, (_, seed) => rotationAt(seed));
  for (const order of orders) assert.deepEqual(order.slice(0, CHEAP.length), CHEAP);
  const early = orders.flatMap((order) => order.slice(CHEAP.length, CHEAP.length + Math.ceil(longer.length / 4)));
  assert.deepEqual(new Set(early), new Set(longer));
});
