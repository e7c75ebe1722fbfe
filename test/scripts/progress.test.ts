import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { appendFileSync, rmSync, writeFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { changedSince } from "../../scripts/test/commit.js";
import { Progress } from "../../scripts/test/progress.js";
import { NewSeed, pinnedSeeds, takesSeed, withPinnedSeeds } from "../../scripts/test/seeds.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { sampleOf } from "../support/seed.js";

const PASSED = { passed: 3, failed: 0, skipped: 1, isWhole: true };

async function clone(t: TestContext) {
  const root = await tempDir(Cleanup.of(t));
  const env = {
    PATH: process.env.PATH,
    EMAIL: "test@example.com",
    GIT_AUTHOR_NAME: "test",
    GIT_COMMITTER_NAME: "test",
  };
  const shell = (script: string) => execFileSync("sh", ["-ec", script], { cwd: root, env, encoding: "utf8" });
  shell("git init -q; echo /.tools > .gitignore; echo 1 > source; git add .; git commit -qm first");
  return { root, shell, passed: (variables = {}) => [...Progress.of(root, variables)!.read().keys()] };
}

test("a run remembers only the files that have passed whole", async (t) => {
  const { root } = await clone(t);
  const progress = Progress.of(root, {})!;
  progress.add("good.test.ts", PASSED);
  progress.add("failed.test.ts", { ...PASSED, failed: 1 });
  progress.add("lacks-a-tool.test.ts", { ...PASSED, isWhole: false });
  appendFileSync(progress.file, "3 0 torn.te");
  assert.deepEqual([...Progress.of(root, {})!.read()], [["good.test.ts", { passed: 3, skipped: 1 }]]);
});

test("what has passed counts only for the same commit, uncommitted changes and variables", async (t) => {
  const { root, shell, passed } = await clone(t);
  writeFileSync(`${root}/néw`, "1");
  const progress = Progress.of(root, {})!;
  progress.add("a.test.ts", PASSED);
  assert.deepEqual(passed({ SAFEFILE_TEST_LANGUAGES: "go" }), []);
  for (const [name, original] of [
    ["source", "1\n"],
    ["néw", "1"],
  ] as const) {
    writeFileSync(`${root}/${name}`, "2");
    assert.deepEqual(passed(), []);
    progress.add("beside-an-edit.test.ts", PASSED);
    writeFileSync(`${root}/${name}`, original);
  }
  assert.deepEqual(passed({ SAFEFILE_TEST_MINUTES: "1" }), ["a.test.ts"]);
  shell("git commit -q --allow-empty -m second");
  assert.deepEqual(passed(), []);
  rmSync(`${root}/.git`, { recursive: true });
  assert.equal(Progress.of(root, {}), undefined);
});

test("a new seed stays until its run has passed, or the sources have changed", async (t) => {
  const { root, shell } = await clone(t);
  const draw = () => new NewSeed(root, ["--tier", "nightly"]);
  const first = draw();
  new NewSeed(root, ["--tier", "nightly", "test/locks"]).forget();
  assert.equal(draw().value, first.value);
  first.forget();
  const second = draw();
  shell("echo 2 > source");
  // Two of three may be equal by chance.
  assert.notEqual(new Set([first.value, second.value, draw().value]).size, 1);
});

test("a pinned seed adds a run of its file, and a line that is none is refused", () => {
  const [a, b] = ["a", "b"].map((name) => ({ source: `${name}.test.ts`, compiled: `${name}.test.js` }));
  const pinned = pinnedSeeds("# comment\n\n17 b.test.ts a lost write\n18 c.test.ts another\n");
  assert.deepEqual(withPinnedSeeds([a!, b!], pinned), [a, b, { ...b, pinnedSeed: "17" }]);
  assert.throws(() => pinnedSeeds("b.test.ts 17"), /is not a seed/);
});

test("a file takes a seed if it imports one, also through other modules", () => {
  assert(takesSeed({ source: "test/sim/sim.slow.test.ts", compiled: "" }));
  assert(!takesSeed({ source: "test/scripts/slots.test.ts", compiled: "" }));
});

test("the changes since a base are those of this branch, committed or not", async (t) => {
  const { root, shell } = await clone(t);
  shell("git checkout -qb base; echo 1 > theirs; git add .; git commit -qm theirs; git checkout -q -");
  shell("git mv source moved; git commit -qm moved; echo 1 > new");
  assert.deepEqual(changedSince(root, "base").sort(), ["moved", "new", "source"]);
});

test("the samples of all seeds cover every item", () => {
  for (const items of ["ab", "abcdefg"]) {
    const samples = [7, 8, 9].map((seed) => sampleOf([...items], 3, 0, seed));
    assert(samples.every(({ length }) => length > 0 && length < items.length));
    assert.deepEqual(new Set(samples.flat()), new Set(items));
  }
});
