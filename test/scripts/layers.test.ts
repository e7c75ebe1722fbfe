import assert from "node:assert/strict";
import { test } from "node:test";
import { forbiddenImports } from "../../scripts/layers/imports.js";
import { problemsIn } from "../../scripts/layers/problems.js";

test("an import of a higher layer is found in each of its forms", () => {
  const above = '"../../index/redis/index.js";';
  for (const source of [
    `import { Index } from ${above}`,
    `import type { Index } from ${above}`,
    `import {\n  Index,\n  type Known,\n} from ${above}`,
    `export * from ${above}`,
    `import ${above}`,
    `const { Index } = await import(\n  ${above.replace(";", ");")}`,
  ])
    assert.match(forbiddenImports("storage/protocol/a.ts", source).join(), /may not import index\/redis/, source);
});

test("a folder may import itself and what is below it, but neither a neighbour nor a door of another", () => {
  const of = (file: string, name: string) => forbiddenImports(file, `import { a } from "${name}";`).length;
  assert.equal(of("storage/protocol/lane/a.ts", "../batons.js"), 0);
  assert.equal(of("storage/protocol/a.ts", "../journal/journals.js"), 0);
  assert.equal(of("storage/recovery/a.ts", "../../redis/servers.js"), 1);
  assert.equal(of("volume/a.ts", "node:fs/promises"), 0);
  assert.equal(of("write/pipeline/a.ts", "node:fs/promises"), 1);
  assert.equal(of("volume-like/a.ts", "node:path"), 1);
  assert.equal(of("volume/a.ts", "../../test/support/core.js"), 1);
});

const problemsOf = (files: Record<string, string>): string[] =>
  problemsIn(new Map(Object.entries(files).map(([name, source]) => [`volume/${name}.ts`, source])));
const importing = (...names: string[]): string => names.map((name) => `import { x } from "./${name}.js";\n`).join("");

test("a circle of files is named once, also where an import of types closes it", () => {
  const files = { a: importing("b"), b: importing("c"), c: importing("d"), d: 'import type { B } from "./b.js";' };
  const [only, ...others] = problemsOf(files);
  assert.match(only ?? "", /^services\/volume\/b.ts → volume\/c.ts → volume\/d.ts → volume\/b.ts: .* circle/);
  assert.deepEqual(others, []);
});

test("two ways to one file are no circle", () => {
  assert.deepEqual(problemsOf({ a: importing("b", "c"), b: importing("d"), c: importing("d", "b"), d: "" }), []);
});

test("a file may have 400 lines, and no more", () => {
  assert.deepEqual(problemsOf({ a: "x;\n".repeat(400) }), []);
  assert.match(problemsOf({ a: "x;\n".repeat(401) }).join(), /volume\/a.ts: it has 401 lines/);
});

test("comments and blank lines do not count, but code beside a comment does", () => {
  assert.deepEqual(problemsOf({ a: "/**\n * why\n */\n\n  // how\nx;\n".repeat(400) }), []);
  assert.match(problemsOf({ a: '/* a */ x;\ny("**/*"); // b\n*z() {}\n'.repeat(134) }).join(), /it has 402 lines/);
});
