import assert from "node:assert/strict";
import { test } from "node:test";
import { TreeGlobs } from "../../services/restore/tree-globs.js";

const PATHS = ["a.txt", "app/[id]/page", "build-1/x/y", "café/menu", "photos (2020)/a.txt"];

test("a glob that names or matches a directory selects all below it, however it is typed", () => {
  for (const [glob, ...selected] of [
    ["*", "a.txt"],
    [".", ...PATHS],
    ["/app", "app/[id]/page"],
    ["./app/", "app/[id]/page"],
    ["app/[id]", "app/[id]/page"],
    ["ap"],
    ["build-*", "build-1/x/y"],
    ["**/x", "build-1/x/y"],
    ["cafe\u0301", "café/menu"],
    ["photos (2020)", "photos (2020)/a.txt"],
    ["**/*.txt", "a.txt", "photos (2020)/a.txt"],
  ] as [string, ...string[]][]) {
    assert.deepEqual(PATHS.filter(new TreeGlobs([glob], []).select), selected, glob);
    assert.deepEqual(
      PATHS.filter((path) => !new TreeGlobs([], [glob]).select(path)),
      selected,
      glob,
    );
  }
});
