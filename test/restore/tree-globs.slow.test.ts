import assert from "node:assert/strict";
import { test } from "node:test";
import picomatch from "picomatch";
import { Glob, GlobError } from "../../services/model/patterns/glob.js";
import { TreeGlobs } from "../../services/read/query/tree-globs.js";
import { Globs } from "../../services/write/content-rules/globs.js";
import { fc } from "../support/properties.js";
import { FIRST_SEED } from "../support/seed.js";

const PATHS = ["a.txt", "app/[id]/page", "build-1/x/y", "café/menu", "photos (2020)/a.txt"];
const seed = FIRST_SEED;

const globsOf = (include: string[], exclude: string[] = []) =>
  new TreeGlobs({ path: "", tree: true, include, exclude });

async function selectedBy(globs: TreeGlobs, paths = PATHS): Promise<string[]> {
  const selected: string[] = [];
  for (const path of paths) if (await globs.selects(path)) selected.push(path);
  return selected;
}

test("a glob that names or matches a directory selects all below it, however it is typed", async () => {
  for (const [glob, ...selected] of [
    ["shallow://*", "a.txt"],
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
    ["/[!a-c]*", "photos (2020)/a.txt"],
    ["build-{1..12}", "build-1/x/y"],
    ["!{app,b*,c*}", "a.txt", "photos (2020)/a.txt"],
  ] as [string, ...string[]][]) {
    assert.deepEqual(await selectedBy(globsOf([glob])), selected, glob);
    const rest = PATHS.filter((path) => !selected.includes(path));
    assert.deepEqual(await selectedBy(globsOf([], [glob])), rest, glob);
  }
});

test("globs match what they matched in released versions, which used picomatch", () => {
  const paths = [
    "a",
    "b",
    "ab",
    "a.ts",
    "a.d.ts",
    "x/a.ts",
    "x/y/b.js",
    ".a",
    "12",
    "a+b",
    "a|b",
    "{a}",
    "[id]/a",
    "x",
  ];
  const listed = [
    ...[
      "**.ts",
      "x/**",
      "**/y/**",
      "{x/**/*.js,a}",
      "{a}",
      "[id]/*",
      "[[:digit:]]+",
      "[^a]",
      "{1..3}?",
      "a\\+b",
      "a+b",
    ],
    ...[
      "!(a)",
      "**/!(*.d).ts",
      "!(x)/**",
      "a!(b)",
      "+(a|b)",
      "?(a)b",
      "@(a|x)/*",
      "(a|b)",
      "*.ts|*b",
      "a|b",
      '"a"*',
      "a[",
    ],
  ];
  for (const glob of listed)
    assert.deepEqual(
      paths.filter((path) => Glob.parse(glob).matches(path)),
      paths.filter((path) => picomatch(glob, { dot: true })(path)),
      glob,
    );
  const part = fc.constantFrom("a", "b", ".c", "*a", "b*b", "?", "[ab]", "[^a]", "{a,b.}", "@(a|bb)", "c+(a|b)");
  const name = fc.array(part, { minLength: 1, maxLength: 3 }).map((parts) => parts.join(""));
  const joined = (names: fc.Arbitrary<string>) =>
    fc.array(names, { minLength: 1, maxLength: 3 }).map((each) => each.join("/"));
  const path = joined(fc.constantFrom("a", "b", "aa", "ab", "bb", "ba", ".c", "b.", "cab", "a.c"));
  const property = fc.property(joined(fc.oneof(name, fc.constantFrom("*", "**"))), fc.array(path), (glob, all) => {
    // There picomatch is at odds with itself: `a/**` matches `a`, and `*/**` does not; a `?` after a group makes it
    // optional.
    fc.pre(!/\*(\/\*\*)+$|\)\?/.test(glob.replace(/^\*\*/, "")));
    const ours = Glob.parse(glob);
    const theirs = picomatch(glob, { dot: true });
    for (const each of all) assert.equal(ours.matches(each), theirs(each), each);
  });
  fc.assert(property, { numRuns: 1_000, seed });
});

test("globs that make a regular expression backtrack for years end at once, in requests and in content rules", async () => {
  const paths = ["a".repeat(255), Array(64).fill("a".repeat(30)).join("/")];
  const nested = `${"+(".repeat(30)}a${")".repeat(30)}b`;
  const slow = [`${"*a".repeat(100)}b`, `${"**/a*/".repeat(30)}b`, `${"{*,?*}".repeat(50)}b`];
  for (const glob of ["+(*).txt", "*(a|aa)b", nested, ...slow])
    assert.deepEqual(await selectedBy(globsOf([glob]), paths), [], glob);
  assert.deepEqual(
    paths.filter((path) => new Globs(slow, []).select(path)),
    [],
  );
});

test("the event loop gets turns while the largest request is matched against one path", async () => {
  const globs = globsOf(Array(100).fill(`${"*a".repeat(500)}b`));
  let turns = 0;
  const timer = setInterval(() => turns++, 1);
  assert.equal(await globs.selects("a".repeat(255)), false);
  clearInterval(timer);
  assert.ok(turns > 1, `${turns} turns`);
});

test("a glob that can match nothing, names nothing, or needs more than one pass is refused", async () => {
  const never = ["../a", "a//b", "a/./b", "a\r", "[z-a]", "[[:digits:]]", "conf\\app"];
  for (const glob of [...never, "/", "!", "*!(a)*", "@(!(a))", "(?=a)*", "{1..9999}", "{1..999}".repeat(99)])
    for (const field of ["include", "exclude"])
      await assert.rejects(
        TreeGlobs.check([glob], field),
        { reason: "ARGUMENT_INVALID", message: /has the glob/ },
        glob,
      );
});

test("brackets that never close take no longer to read than other characters", async () => {
  const cpuMsOf = async (glob: string): Promise<number> => {
    const before = process.cpuUsage();
    await TreeGlobs.check(Array(100).fill(glob), "include");
    return process.cpuUsage(before).user / 1_000;
  };
  const plainMs = await cpuMsOf("a".repeat(1_024));
  for (const part of ["[", "[[:alpha:]", "(", "{"])
    assert.ok((await cpuMsOf(part.repeat(1_024 / part.length))) < 10 * plainMs + 100, part);
});

test("a range matches its values, and no others", () => {
  const property = fc.property(fc.nat(1_200), fc.nat(999), fc.nat(5), (low, span, padding) => {
    const first = String(low).padStart(padding, "0");
    const spelled = (value: number) => String(value).padStart(/^0./.test(first) ? first.length : 0, "0");
    const values = new Set(Array.from({ length: span + 1 }, (_, at) => spelled(low + at)));
    const glob = Glob.parse(`{${first}..${low + span}}`);
    for (let value = 0; value < 2_300; value++)
      for (const name of [`${value}`, `0${value}`, spelled(value)]) assert.equal(glob.matches(name), values.has(name));
  });
  fc.assert(property, {
    numRuns: 30,
    seed,
    examples: [
      [0, 999, 0],
      [0, 999, 2],
      [1, 998, 0],
    ],
  });
});

test("any text is a glob, or is refused as one", () => {
  const text = fc.string({ unit: fc.constantFrom(...'ab/.*?[]{}()|,!+@^-:\\"1😀'), maxLength: 14 });
  const property = fc.property(text, (glob) => {
    try {
      assert.equal(typeof Glob.parse(glob).matches("ab/1😀"), "boolean");
    } catch (error) {
      if (!(error instanceof GlobError)) throw error;
    }
  });
  fc.assert(property, { numRuns: 5_000 });
});
