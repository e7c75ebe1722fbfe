import assert from "node:assert/strict";
import { test } from "node:test";
import { Fold, type StatusEntry } from "../../services/capture/fold.js";
import { byBytes } from "../../services/model/paths/path.js";
import { fc } from "../support/properties.js";

/** Names that sort before, between and behind the entries of the directory "a". */
const NAMES = ["a", "a b", "a.txt", "a0", "ab", "é"];
const paths = fc.array(fc.constantFrom(...NAMES), { minLength: 1, maxLength: 4 }).map((names) => names.join("/"));
const states = fc.constantFrom("new", "new", "new", "new", "deleted", "deleted", "changed", "unchanged");

interface Seen {
  readonly path: string;
  readonly state: StatusEntry["state"] | "unchanged";
  readonly type: StatusEntry["type"];
}

const isBelow = (path: string, directory: string): boolean => path.startsWith(`${directory}/`);
const sizeOf = ({ type }: Seen): number => (type === "file" ? 3 : 0);

/** The definition, without regard to memory. */
function expected(all: readonly Seen[]): StatusEntry[] {
  const below = (directory: Seen) => all.filter(({ path }) => isBelow(path, directory.path));
  const isWhole = (each: Seen) =>
    each.type === "directory" &&
    ["new", "deleted"].includes(each.state) &&
    below(each).every(({ state }) => state === each.state);
  return all.flatMap((each) => {
    if (each.state === "unchanged" || all.some((above) => isBelow(each.path, above.path) && isWhole(above))) return [];
    const folded = isWhole(each) ? below(each) : [];
    const sizeBytes = folded.reduce((sum, one) => sum + sizeOf(one), sizeOf(each));
    return { ...each, state: each.state, sizeBytes, entriesBelow: folded.length };
  });
}

test("a directory is folded exactly when all below it has its own state", () => {
  fc.assert(
    fc.property(fc.dictionary(paths, states, { maxKeys: 25 }), states, (given, ofParents) => {
      const stateOf = new Map<string, Seen["state"]>(Object.entries(given));
      for (const path of Object.keys(given))
        for (const { index } of path.matchAll(/\//g))
          if (!stateOf.has(path.slice(0, index))) stateOf.set(path.slice(0, index), ofParents);
      const all = [...stateOf.keys()].sort(byBytes).map((path, _, others): Seen => {
        const type = others.some((other) => isBelow(other, path)) ? "directory" : "file";
        return { path, state: stateOf.get(path)!, type };
      });
      const fold = new Fold();
      const found = all.flatMap((each) =>
        fold.add(
          each.path,
          each.state === "unchanged"
            ? undefined
            : { ...each, state: each.state, sizeBytes: sizeOf(each), entriesBelow: 0 },
        ),
      );
      assert.deepEqual(
        [...found, ...fold.end()].sort((left, right) => byBytes(left.path, right.path)),
        expected(all),
      );
    }),
    { numRuns: 500 },
  );
});
