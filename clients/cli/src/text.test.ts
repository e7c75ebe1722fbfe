import assert from "node:assert/strict";
import test from "node:test";
import { CliError, EXIT } from "./failure.js";
import { parseJson } from "./json-text.js";
import { textOf } from "./text.js";

const TEXT = '[{"action": "write",\r\n  "text": "größer 😀"}]';

test("a document may have a byte-order mark and the line ends of Windows", () => {
  for (const saved of [TEXT, `\ufeff${TEXT}`])
    assert.deepEqual(parseJson(textOf(Buffer.from(saved), "a"), "a"), [{ action: "write", text: "größer 😀" }]);
});

test("another encoding is refused with that cause, and never read as wrong letters", () => {
  for (const bytes of [
    Buffer.from(TEXT, "latin1"),
    Buffer.from(`\ufeff${TEXT}`, "utf16le"),
    Buffer.from("[]", "utf16le"),
  ])
    assert.throws(() => textOf(bytes, "a"), isUsage(/^a: .*UTF-8/));
});

test("an error in a document is reported with its line and column", () => {
  for (const [text, says] of [
    ['[\n  {"path": "a",}\n]', /a is not JSON: line 2, column 16: a name in double quotes is missing/],
    ['[{"path": "a"}\r\n {"path": "b"}]', /line 2, column 2: a "," is missing/],
    ["[{'path': 1}]", /line 1, column 3: /],
    ['[{"path": “a”}]', /line 1, column 11: /],
    ["[1] // done", /line 1, column 5: JSON has no comments/],
    ['["a\nb"]', /line 1, column 2: text has no end/],
    ["", /line 1, column 1: it is empty/],
    ['[{"ifRevision": 3,\n "path": "a", "ifRevision": 4}]', /line 2, column 15: "ifRevision" is there twice/],
  ] as const) {
    assert.throws(() => parseJson(text, "a"), isUsage(says), text);
  }
  assert.deepEqual(parseJson('[{"a": {"a": 1}}, {"a": 2}]', "a"), [{ a: { a: 1 } }, { a: 2 }]);
});

function isUsage(says: RegExp) {
  return (error: unknown) => {
    assert.ok(error instanceof CliError && error.exitCode === EXIT.usage, String(error));
    assert.match(error.message, says);
    return true;
  };
}
