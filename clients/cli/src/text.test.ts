import assert from "node:assert/strict";
import test from "node:test";
import { CliError, EXIT } from "./failure.js";
import { parseJson } from "./json-text.js";
import { textOf } from "./text.js";

const TEXT = '[{"action": "write",\r\n  "text": "größer 😀"}]';
const utf16le = (text: string) => Buffer.from(text, "utf16le");
const utf16be = (text: string) => Buffer.from(text, "utf16le").swap16();

test("a document saved by an editor of Windows or by PowerShell is read correctly", () => {
  for (const [name, bytes] of [
    ["UTF-8", Buffer.from(TEXT)],
    ["UTF-8 with a mark", Buffer.from(`\ufeff${TEXT}`)],
    ["UTF-16LE with a mark", utf16le(`\ufeff${TEXT}`)],
    ["UTF-16BE with a mark", utf16be(`\ufeff${TEXT}`)],
    ["UTF-16LE", utf16le(TEXT)],
    ["UTF-16BE", utf16be(TEXT)],
  ] as const) {
    assert.equal(textOf(bytes, "a"), TEXT.replace("\r\n", "\n"), name);
    assert.deepEqual(parseJson(textOf(bytes, "a"), "a"), [{ action: "write", text: "größer 😀" }], name);
  }
});

test("an unsupported encoding is refused by name and never read as wrong letters", () => {
  for (const [bytes, says] of [
    [Buffer.from('[\n "gr\xf6\xdfer"]', "latin1"), /a: line 2: column 5 .*no UTF-8 \(in Windows-1252/],
    [Buffer.from([0xff, 0xfe, 0, 0, 0x5b, 0, 0, 0]), /a: it is in UTF-32/],
    [Buffer.from([0x5b, 0, 0, 0, 0x5d, 0, 0, 0]), /a: it is in UTF-32/],
    [Buffer.from([0xff, 0xfe, 0x5b, 0, 0x5d]), /a: it begins like UTF-16LE and does not go on like it/],
  ] as const) {
    assert.throws(() => textOf(bytes, "a"), isUsage(says));
  }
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
