import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { ROOT, testFiles } from "../scripts/test/files.js";
import { pinnedSeeds } from "../scripts/test/seeds.js";
import { ALONE, PARTS, partOf, tierOf } from "../scripts/test/tiers.js";

const read = (file: string): string => readFileSync(path.join(ROOT, file), "utf8");
const sources = testFiles().map(({ source }) => source);
const fast = sources.filter((source) => tierOf(source) === "fast");

/** The names of the tests at the top of a file. */
const namesIn = (source: string): string[] => read(source).match(/(?<=^test\(\s*["`]).*?(?=["`],)/gm) ?? [];

test("the name of a test file has its suffixes in order", () => {
  const isRight = (source: string) => /^[^.]+(\.root)?(\.slow|\.nightly|\.release)?\.test\.ts$/.test(source);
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

test("the release workflow runs each part of its tier, and each part has a file", () => {
  assert.deepEqual(parse(read(".github/workflows/release.yml")).jobs.release.strategy.matrix.part, Object.keys(PARTS));
  const used = sources.filter((source) => tierOf(source) === "release").map(partOf);
  assert.deepEqual(new Set(used), new Set(Object.keys(PARTS)));
});

test("the files that run alone are release files", () => {
  for (const source of ALONE) assert(sources.includes(source) && tierOf(source) === "release", source);
});

test("each pinned seed names a test file", () => {
  for (const { source } of pinnedSeeds()) assert(sources.includes(source), source);
});

test("no property test draws a seed of its own", () => {
  const isUnseeded = (text: string) => text.includes('from "fast-check"') && !/seed: [A-Z\d]/.test(text);
  assert.deepEqual(
    sources.filter((source) => source !== "test/tiers.test.ts" && isUnseeded(read(source))),
    [],
  );
});
