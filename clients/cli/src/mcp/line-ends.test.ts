import assert from "node:assert/strict";
import { test } from "node:test";
import { fittedTo } from "./line-ends.js";
import { editsOf } from "./replacements.js";

function patched(file: string, oldText: string, newText: string): string {
  const [{ offset, length, data }] = editsOf(file, [{ oldText, newText }]) as [
    { offset: number; length: number; data: Buffer },
  ];
  const bytes = Buffer.from(file);
  return Buffer.concat([bytes.subarray(0, offset), data, bytes.subarray(offset + length)]).toString();
}

test("a patch finds its text with any line ends, and each line keeps its own", () => {
  for (const [file, oldText, newText, wanted] of [
    ["é\r\nb\nc\r\nd\n", "é\nb\nc\n", "É\nB\nC\n", "É\r\nB\nC\r\nd\n"],
    ["a\r\nb\nc\r\nd\n", "a\nb\nc\nd", "b\nc\nd", "b\nc\r\nd\n"],
    ["a\nb\r\nc\n", "b", "b\nnew", "a\nb\r\nnew\r\nc\n"],
    ["a\r\nb\r\n", "\nb", "\nnew\nb", "a\r\nnew\r\nb\r\n"],
    ["a\r\nb", "b", "b\nc", "a\r\nb\r\nc"],
    ["a\rb\rc\r", "a\nb", "a\nnew\nb", "a\rnew\rb\rc\r"],
    ["a\nb\n", "a\r\nb", "A\nb", "A\nb\n"],
    ["1%\r2%\ndone\n", "done", "done\nbye", "1%\r2%\ndone\nbye\n"],
    ["x\r\nx\n", "x\r\n", "y\n", "y\r\nx\n"],
    ["a\r\nb\n", "a\r\n", "a\n", "a\nb\n"],
    ["a\r\nb\r\n", "a\nb", "a\nb", "a\r\nb\r\n"],
  ] as const)
    assert.equal(patched(file, oldText, newText), wanted, JSON.stringify([file, oldText]));
  assert.throws(() => patched("x\r\nx\n", "x\n", "y\n"), /more than once/);
});

test("a whole text is fitted to the file that it replaces, unless it only converts it", () => {
  for (const [file, text, wanted] of [
    ["a\r\nb\r\n", "new\na\nb", "new\r\na\r\nb"],
    ["a\r\nb\nc\r\n", "new\na\nb\nmore\nc\nlast\n", "new\r\na\r\nb\nmore\nc\r\nlast\r\n"],
    ["\ufeffa\n", "b\n", "\ufeffb\n"],
    ["\ufeffa\r\n", "", ""],
    ["a\n", "a\r\nb\r\n", "a\r\nb\r\n"],
    ["\ufeffa\r\nb\r\n", "a\nb\n", "a\nb\n"],
  ] as const)
    assert.equal(fittedTo(file, text), wanted, JSON.stringify([file, text]));
});
