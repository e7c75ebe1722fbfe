import assert from "node:assert/strict";
import { test } from "node:test";
import { parseJson } from "../../../services/write/content-rules/parser/json.js";

const parsed = (text: string): unknown => parseJson(text)[0]?.value();

test("a schema sees an escaped key as it is, whatever was parsed before", () => {
  const earlier = parsed(String.raw`{"a":"a","\\":1}`);
  assert.deepEqual(parsed(String.raw`{"a":"a","\u0062":[1e3,null,{"__proto__":true}]}`), {
    a: "a",
    b: [1000, null, { ["__proto__"]: true }],
  });
  assert.deepEqual(earlier, { a: "a", "\\": 1 });
});
