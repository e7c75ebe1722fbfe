import assert from "node:assert/strict";
import { test } from "node:test";
import { parseJson } from "../../../services/write/content-rules/parser/json.js";
import { MalformedError } from "../../../services/write/content-rules/parser/parsed-document.js";
import { Parsers } from "../../../services/write/content-rules/parsers.js";
import { isPlainJson, PLAIN_BYTES_MAX } from "../../../services/write/content-rules/plain-json.js";
import { Cleanup } from "../../support/cleanup.js";
import { fc } from "../../support/properties.js";
import { openRules } from "./ruled.js";

function isValid(text: string): boolean {
  try {
    return parseJson(text).length > 0;
  } catch (error) {
    assert(error instanceof MalformedError);
    return false;
  }
}

test("small JSON is accepted on the event loop only if a parser process accepts it, and always if it has no escape", () => {
  const text = fc.constantFrom(
    '"a"',
    '"\\u0061"',
    '"b"',
    '":"',
    '"\\":"',
    '"\\\\"',
    '"{["',
    '"__proto__"',
    '"1"',
    '"é"',
  );
  const { value } = fc.letrec<{ value: string }>((self) => ({
    value: fc.oneof(
      { maxDepth: 3 },
      fc.oneof(text, fc.constantFrom("1e999", "null")),
      fc.array(self("value"), { maxLength: 3 }).map((items) => `[${items}]`),
      fc.array(fc.tuple(text, self("value")), { maxLength: 3 }).map((all) => `{${all.map((each) => each.join(":"))}}`),
    ),
  }));
  const stray = fc.constantFrom("", ...'{}[]:,"\\ \0\ufeff');
  const property = fc.property(value, stray, fc.nat(), (whole, piece, at) => {
    const cut = at % (whole.length + 1);
    for (const each of [whole, whole.slice(0, cut) + piece + whole.slice(cut)])
      if (isPlainJson(Buffer.from(each)) || !each.includes("\\"))
        assert.equal(isPlainJson(Buffer.from(each)), isValid(each), each);
  });
  fc.assert(property, { numRuns: 2_000 });
});

test("a key that is repeated with an escape is noticed, whatever was parsed before", () => {
  JSON.parse('{"a":"a","\\\\":1}');
  assert.equal(isPlainJson(Buffer.from('{"a":"a","\\u0061":1}')), false);
  assert.equal(isPlainJson(Buffer.from('{"a":"\\":\\\\","b":1}')), true);
});

test("what is deep, large or no UTF-8 is left to a parser process", () => {
  const half = PLAIN_BYTES_MAX / 2;
  const deep = ["[".repeat(half) + "]".repeat(half), `${'{"":'.repeat(3_000)}1${"}".repeat(3_000)}`];
  const hiddenDepth = "]".repeat(half) + "[".repeat(half);
  for (const text of [...deep, hiddenDepth, "1".padEnd(PLAIN_BYTES_MAX + 1), "\ufeff1", ""])
    assert.equal(isPlainJson(Buffer.from(text)), false);
  assert.equal(isPlainJson(Buffer.from([0x22, 0xff, 0x22])), false);
});

test("only a small file that passes a rule without a schema needs no parser process", async (t) => {
  const rules = [
    { name: "plain", paths: "plain", format: "json" },
    { name: "typed", paths: "typed", format: "json", schema: "schema.json" },
  ];
  const { verdict } = await openRules(Cleanup.of(t), { "rules.yaml": { rules }, "schema.json": { type: "string" } });
  const uses = t.mock.method(Parsers.prototype, "use").mock;
  assert.equal(await verdict("plain", '{"a": 1}'), "passed");
  assert.equal(uses.callCount(), 0);
  assert.match(await verdict("plain", '{"a": 1,\n"a": 2}'), /^format 2 .*twice/);
  assert.match(await verdict("typed", '{"a": 1}'), /^schema/);
});
