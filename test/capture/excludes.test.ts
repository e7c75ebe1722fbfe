import assert from "node:assert/strict";
import { execSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { dirname } from "node:path";
import { test } from "node:test";
import { readExcludes } from "../../services/api/grpc/fields.js";
import { deepened, deflatedExclude, excludesFor, shownExclude } from "../../services/model/patterns/exclude.js";
import { Gitignore } from "../../services/model/patterns/gitignore.js";
import { gitignoreIn } from "../../services/read/query/parsed-gitignores.js";
import { TreeGlobs } from "../../services/read/query/tree-globs.js";
import { Spared } from "../../services/restore/plan/spared.js";
import { Cleanup } from "../support/cleanup.js";
import { tempDir } from "../support/cli.js";
import { fc } from "../support/properties.js";

const globsOf = (path: string, exclude: readonly string[]) => new TreeGlobs({ path, tree: true, include: [], exclude });

test("the service reads a .gitignore as git does", async (t) => {
  let seed = 1;
  const pick = <T>(among: readonly T[]): T => {
    seed = (seed * 48271) % 2147483647;
    return among[seed % among.length] as T;
  };
  const names = ["a", "b", "ab", "a.log", ".env", "a b", "{a,b}", "(a)", "a+", "!a", "#a", "a|b", "é"];
  const parts = [
    ...names.slice(0, 9),
    "\\!a",
    "\\#a",
    "a|b",
    "é",
    "*",
    "*",
    "**",
    "*.log",
    "a*",
    "a?",
    "[b-A]*",
    "[[:odd:]]",
    "[ab]",
    "[!a]*",
    "*b",
    "[]a-b]",
    "[a-]*",
    "[[:alpha:].]*",
    "a\\ b",
  ];
  const some = (among: readonly string[]) => Array.from({ length: pick([1, 1, 2, 3]) }, () => pick(among)).join("/");
  const dir = await tempDir(Cleanup.of(t));
  const rounds = Array.from({ length: 400 }, (_, at) => {
    const line = () => pick(["", "", "!"]) + pick(["", "", "/"]) + some(parts) + pick(["", "", "/", " "]);
    const text = Array.from({ length: pick([1, 2, 4]) }, line).join("\n");
    mkdirSync(`${dir}/${at}`);
    writeFileSync(`${dir}/${at}/.gitignore`, text);
    return { text, paths: Array.from({ length: 20 }, () => `${at}/${some(names)}`) };
  });
  const input = rounds.flatMap(({ paths }) => paths).join("\0");
  const script = "git init -q && git check-ignore --no-index --stdin -z";
  const env = { PATH: process.env.PATH };
  const ignored = new Set(execSync(script, { cwd: dir, env, input, encoding: "utf8" }).split("\0"));
  assert(ignored.size > 500);
  for (const [at, { text, paths }] of rounds.entries()) {
    const globs = globsOf(`${at}`, [`gitignore://${text}`]);
    for (const path of paths) {
      const what = JSON.stringify({ text, path });
      assert.equal(await globs.selects(path), !ignored.has(path), what);
      if (path.split("/").length > 2 && (await globs.excludesAllBelow(dirname(path)))) assert(ignored.has(path), what);
    }
  }
});

test("each glob that is taken has other readings that are taken, and an anchored one spares no more", async () => {
  const spares = async (glob: string, path: string) =>
    await new Spared({ path: "t", tree: true, include: [], exclude: [glob] }).has(path);
  for (const glob of ["*.log", "*.{log,tmp}", "b/", "a/*", "t/a", "/srv/t/a/", "gitignore:///srv/t/a"])
    assert(await spares(glob, "t/a/b/c.log"), glob);
  const lines = [
    "- a",
    "./a",
    "~/b",
    "sh:a",
    "(?i)A",
    "^a/b$",
    "\\.log$",
    "*.{x,log}",
    "a\\b",
    "'a'",
    "a # why",
    "a\r",
  ];
  for (const line of lines) {
    assert(await spares(`gitignore://${line}`, "t/a/b/c.log"), line);
    assert(!(await spares(`gitignore://${line}`, "t/other/c.txt")), line);
  }
  for (const glob of ["/*.log", "./b", "/b/", ".", "!a", "!(a)", "t/", "t/*", "**/t/a", "(?x", "gitignore://x"])
    assert(!(await spares(glob, "t/a/b/c.log")), glob);
});

test("a stored glob keeps its meaning, and so does the form in which it is shown, if that is sent again", async () => {
  const paths = ["tmp/x", "a/tmp/x", "a.key", "a/b.key"];
  const selected = async (entry: string) => {
    const globs = globsOf("t", [entry]);
    return (await Promise.all(paths.map(async (path) => ((await globs.selects(`t/${path}`)) ? path : [])))).flat();
  };
  assert.deepEqual(await selected("tmp"), ["a/tmp/x", "a.key", "a/b.key"]);
  assert.deepEqual(await selected(deepened("tmp")), ["a.key", "a/b.key"]);
  for (const glob of [
    "tmp",
    "tmp/",
    "*.key",
    "/tmp",
    "./tmp",
    "!a",
    "!(a)",
    ".",
    "in:/t/a//tmp",
    "in:///*.key",
    "a/*",
    "*",
    "/*",
  ])
    for (const stored of [glob, deepened(glob)])
      assert.deepEqual(await selected(deepened(shownExclude(stored))), await selected(stored), stored);
});

test("a glob that is written as an exception is refused, since it would leave out everything", async () => {
  for (const exclude of [
    ["*.key", "!pub.key"],
    ["!*.pub.key", "*.key"],
    ["logs/*", "!/logs/keep/"],
    ["*", "!a"],
  ])
    await assert.rejects(readExcludes(exclude), /makes no exception.*gitignore:\/\//);
  for (const exclude of [["!css"], ["*.map", "!css"], ["css/*.map", "!css"], ["gitignore://*.key\n!pub.key"]])
    assert.equal((await readExcludes(exclude)).length, exclude.length);
});

test("a line that makes a regular expression backtrack is answered", async () => {
  assert.equal(await globsOf("", [`gitignore://${"*a".repeat(40)}*b*`]).selects("a".repeat(250)), true);
});

test("the excludes of a tree leave out the same paths from above it and from below it", async () => {
  const stored = ["/tmp", "gitignore://*.log\n!keep.log\n/api/cache/"];
  const paths = ["www/api/a.log", "www/api/keep.log", "www/api/cache/x", "www/api/tmp", "www/tmp/x", "a.log", "tmp"];
  const selected = async (tree: string) => {
    const globs = globsOf(tree, excludesFor(tree, "www", stored));
    return (await Promise.all(paths.map(async (path) => ((await globs.selects(path)) ? path : [])))).flat();
  };
  assert.deepEqual(await selected("www/api"), ["www/api/keep.log", "www/api/tmp"]);
  assert.deepEqual(await selected(""), ["www/api/keep.log", "www/api/tmp", "a.log", "tmp"]);
});

test("a line of any length is applied", () => {
  const deep = `${"directory/".repeat(150)}a`;
  const matching = [`${deep}*`, `${"**/".repeat(9_000)}a`, `[${"b-c".repeat(9_000)}a]`, `${"*".repeat(9_000)}a`];
  for (const line of matching) assert(new Gitignore(line).has(deep, false), line.slice(0, 20));
  for (const line of ["[".repeat(50_000), "?".repeat(50_000)]) assert(!new Gitignore(`${line}*`).has("a", false));
});

test("a long list decides as its lines do one by one", () => {
  const piece = fc.constantFrom("a", "b", "ab", "long-name", "/", "/", "*", "**", "?", "[ab]", "[!]a]", "[", "]", "\\");
  const text = (among: fc.Arbitrary<string>) =>
    fc.array(among, { minLength: 1, maxLength: 5 }).map((all) => all.join(""));
  const name = text(fc.constantFrom("a", "b", "long-name", "[ab]", "]", "\\"));
  const path = fc.array(name, { minLength: 1, maxLength: 3 }).map((names) => names.join("/"));
  const line = fc.tuple(fc.constantFrom("", "", "!"), text(piece)).map((parts) => parts.join(""));
  const others = Array.from({ length: 100 }, (_, at) => `other-${at}*`);
  fc.assert(
    fc.property(fc.array(line, { maxLength: 8 }), fc.array(path, { minLength: 20 }), (lines, paths) => {
      const [short, long] = [lines, [...others, ...lines]].map((all) => new Gitignore(all.join("\n")));
      for (const each of paths) assert.equal(long!.has(each, false), short!.has(each, false), each);
    }),
    { numRuns: 500 },
  );
});

test("the work for a path does not grow with the number of lines, nor with the number of matchers", () => {
  const lines = Array.from({ length: 20_000 }, (_, at) => `**/cache/*-project-${at}-*`).join("\n");
  const rules = new Gitignore(lines);
  assert(rules.has("a/cache/x-project-19999-y", false));
  // The matcher yields once for each pattern that it has tried in vain.
  assert([...rules.excludes("a/cache/x-project-x-y", false)].length < 100);
  const stored = deflatedExclude(`gitignore://${lines}`);
  assert.equal(gitignoreIn(stored), gitignoreIn(stored));
});
