import assert from "node:assert/strict";
import { test } from "node:test";
import { headKeyOf } from "../../services/history/heads/entry.js";
import { baseNameOf, byBytes, type FilePath } from "../../services/model/paths/path.js";
import { KnownPaths } from "../../services/past/known-paths.js";
import { collect } from "./fixture.js";

/** Pages of `paths` as a pager gives them. `read` counts the paths that were handed out. */
function knownOf(paths: readonly string[]) {
  const sorted = paths.toSorted(byBytes) as FilePath[];
  const counts = { read: 0 };
  const page = async (after: string, count: number) => {
    const found = sorted.filter((path) => byBytes(path, after) > 0).slice(0, count);
    counts.read += found.length;
    return { paths: found.map((path) => ({ key: headKeyOf(path), path })), isLast: found.length < count };
  };
  return { known: new KnownPaths(async () => page), counts };
}

const namesIn = async (known: KnownPaths, directory: string, after: string) =>
  (await collect(known.entriesIn(directory, Buffer.from(after))))
    .flat()
    .map(({ path, hasBelow }) => ({ name: baseNameOf(path), hasBelow }));

test("the names of a directory come in the order of listings, from behind any name", async () => {
  const names = ["a", "a b", "a.b", "a.b.c", "a0", "\uff21", "😀"];
  // Each name is a file, a directory without a revision, or missing.
  for (let choice = 0; choice < 3 ** names.length; choice += 7) {
    const kinds = names.map((_, at) => Math.floor(choice / 3 ** at) % 3);
    const there = names.flatMap((name, at) => (kinds[at] === 2 ? [] : { name, hasBelow: kinds[at] === 1 }));
    const { known } = knownOf(["d.old", ...there.map(({ name, hasBelow }) => `d/${name}${hasBelow ? "/x" : ""}`), "e"]);
    for (const after of ["", "a", "a.b", "\uff21"]) {
      const wanted = there.filter(({ name }) => Buffer.compare(Buffer.from(name), Buffer.from(after)) > 0);
      assert.deepEqual(await namesIn(known, "d", after), wanted, `${kinds} after ${after}`);
    }
  }
});

test("the names of a directory cost no read of the trees below them", async () => {
  const { known, counts } = knownOf(Array.from({ length: 10_000 }, (_, at) => `${at % 5}/${at}`));
  assert.equal((await namesIn(known, "", "")).length, 5);
  assert(counts.read < 500, String(counts.read));
});
