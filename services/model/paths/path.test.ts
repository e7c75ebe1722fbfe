import assert from "node:assert/strict";
import { test } from "node:test";
import { ancestorsOf, isBelow, isWithin, problemOfPath, treesAbove } from "./path.js";

const ZWNJ = "\u200c";
const ZWJ = "\u200d";

const ORDINARY: readonly (readonly [what: string, path: string])[] = [
  ["Persian: I want", `\u0645\u06cc${ZWNJ}\u062e\u0648\u0627\u0647\u0645.txt`],
  ["Persian, with a mark before the joiner", `\u0645\u06cc\u0650${ZWNJ}\u062e\u0648\u0627\u0647\u0645`],
  ["Sinhala: sri", `\u0dc1\u0dca${ZWJ}\u0dbb\u0dd3/a`],
  ["Malayalam with a chillu of old", `\u0d05\u0d35\u0d28\u0d4d${ZWJ}.txt`],
  ["Hindi with an explicit virama", `\u0915\u094d${ZWNJ}\u0937`],
  ["a family", `\u{1f468}${ZWJ}\u{1f469}${ZWJ}\u{1f467}.png`],
  ["a rainbow flag", `\u{1f3f3}\ufe0f${ZWJ}\u{1f308}`],
  ["a technologist with a skin tone", `\u{1f469}\u{1f3fd}${ZWJ}\u{1f4bb}`],
  ["a heart on fire", `\u2764\ufe0f${ZWJ}\u{1f525}`],
  ["the flag of Scotland", "\u{1f3f4}\u{e0067}\u{e0062}\u{e0073}\u{e0063}\u{e0074}\u{e007f}"],
  ["a keycap and a national flag", "1\ufe0f\u20e3 \u{1f1ee}\u{1f1f7}"],
];

test("I13: joiners are accepted where they change how a name is written", () => {
  for (const [what, path] of ORDINARY) assert.equal(problemOfPath(path), undefined, what);
});

test("I13: invisible joiners are refused, and the error names their position", () => {
  const refused: readonly (readonly [path: string, character: string])[] = [
    [`a${ZWJ}.txt`, "U+200D at position 2"],
    [`plain${ZWNJ}text`, "U+200C at position 6"],
    [`${ZWNJ}\u0645\u06cc`, "U+200C at position 1"],
    [`\u0645\u06cc${ZWNJ}`, "U+200C at position 3"],
    [`\u0645\u06cc${ZWNJ}${ZWNJ}\u062e`, "U+200C at position 3"],
    [`\u062f${ZWNJ}\u0647`, "U+200C at position 2"],
    [`\u{1f600}${ZWJ}`, "U+200D at position 2"],
    [`\u{1f600}${ZWJ}${ZWJ}\u{1f600}`, "U+200D at position 2"],
    [`\u0915\u094d${ZWJ}${ZWJ}`, "U+200D at position 4"],
    [`\u{1f600}/ab\u202etxt`, "U+202E at position 5"],
    ["a\tb", "U+0009 at position 2"],
  ];
  for (const [path, character] of refused)
    assert.match(problemOfPath(path) ?? "taken", new RegExp(` ${esc(character)}$`));
});

test("a name that is not in NFC is refused with the position and the right spelling, however many marks it has", () => {
  assert.equal(
    problemOfPath("dir/cafe\u0301.txt"),
    "is not in Unicode normal form NFC: U+0065 U+0301 at position 8 should be U+00E9",
  );
  assert.match(problemOfPath("\u1112\u1161\u11ab") ?? "", /U\+1112 U\+1161 U\+11AB at position 1 should be U\+D55C$/);
  assert.ok((problemOfPath(`e${"\u0301".repeat(500)}`) ?? "").length < 200);
});

const esc = (text: string): string => text.replace("+", "\\+");

test("a path lies in exactly the trees above it and in its own, never in a neighbour with the same beginning", () => {
  assert.deepEqual(ancestorsOf("a/b/c"), ["a/b", "a"]);
  assert.deepEqual(["", "a", "a/b"].map(treesAbove), [[], [""], ["a", ""]]);
  const paths = ["", "a", "ab", "a.b", "a/b", "a/bc", "a/b/c", "b/a"];
  for (const path of paths)
    for (const tree of paths) {
      const isAbove = treesAbove(path).includes(tree);
      assert.equal(isBelow(path, tree), isAbove, `${path} below ${tree}`);
      assert.equal(isWithin(path, tree), isAbove || path === tree, `${path} within ${tree}`);
    }
});
