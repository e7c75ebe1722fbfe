import assert from "node:assert/strict";
import { test } from "node:test";
import { shownOf } from "../../../services/model/paths/release.js";
import { Globs } from "../../../services/write/content-rules/globs.js";

const GLOBS = ["a", "a/b", "*/b", "a/*.j", "**/*.j", "a/**/*.j", "{a,b}/**", "**/b/*.j", "!(a)/x.j", "a/!(b)/**", "*"];
const NAMES = ["a", "b", "c", "x.j"];
const deeper = (paths: readonly string[]) => paths.flatMap((path) => NAMES.map((name) => `${path}/${name}`));
const DIRECTORIES = [...NAMES, ...deeper(NAMES)];
const RESTS = [...DIRECTORIES, ...deeper(deeper(NAMES))];

test("what a rule is said to do below a directory agrees with the paths that it selects there", () => {
  for (const glob of GLOBS)
    for (const except of [[], ["a/b"], ["b/**"], ["**/c/*.j"]]) {
      const globs = new Globs([glob], except);
      const selected = new Map(DIRECTORIES.map((at) => [at, RESTS.filter((rest) => globs.select(`${at}/${rest}`))]));
      for (const [at, rests] of selected) {
        const about = `${glob} except ${except} below ${at}`;
        if (except.length === 0 || rests.length > 0) assert.equal(globs.reachBelow(at), rests.length > 0, about);
        for (const [other, theirs] of selected)
          if (globs.holdAlsoIn(at, other))
            assert(
              rests.every((rest) => theirs.includes(rest)),
              `${about} and ${other}`,
            );
      }
    }
});

test("a rule holds alike in directories that its glob does not tell apart", () => {
  assert(new Globs(["**/*.j"], ["a"]).holdAlsoIn("b/c"));
  assert(new Globs(["{a,b}/**/*.j"], []).holdAlsoIn("a/c", "b"));
  assert(!new Globs(["a/**/*.j"], ["a/b/**"]).reachBelow("a/b"));
});

test("only a numbered directory of PATH.releases is shown at PATH", () => {
  const paths = [
    "a/w.releases",
    "w.releases/12",
    "w.releases/1/b/c",
    "w.releases/1.json",
    "a/.releases/1",
    "w.releases/0",
  ];
  assert.deepEqual(
    paths.map((path) => shownOf(path)?.path),
    ["a/w", "w", "w/b/c", undefined, undefined, undefined],
  );
});
