import assert from "node:assert/strict";
import { isUtf8 } from "node:buffer";
import { after, test } from "node:test";
import { gzipSync } from "node:zlib";
import { parseJson } from "../../../services/write/content-rules/parser/json.js";
import { SMALL_BYTES_MAX } from "../../../services/write/content-rules/parsers.js";
import { TextCheck } from "../../../services/write/content-rules/text-check.js";
import { Cleanup } from "../../support/cleanup.js";
import { fc } from "../../support/properties.js";
import { openRules, PNG } from "./ruled.js";

const cleanup = Cleanup.of({ after });

const FILES = {
  "rules.yaml": {
    rules: [
      ...["json", "yaml", "toml"].flatMap((format) => [
        { name: format, paths: format, format },
        { name: `app.${format}`, paths: `app.${format}`, format, schema: "app.json" },
      ]),
      { name: "text", paths: "text", format: "utf-8", sizeBytesMax: 20 },
      { name: "image", paths: "image", mediaTypes: ["image/*", "application/pdf"] },
      { name: "blob", paths: "blob", mediaTypes: "application/octet-stream" },
    ],
  },
  "app.json": {
    type: "object",
    "x-editor": "unknown keywords are ignored",
    additionalProperties: false,
    properties: {
      port: { type: "integer" },
      price: { multipleOf: 0.01 },
      day: { type: "string", format: "date" },
      level: { anyOf: [{ enum: ["info"] }, { type: "null" }] },
      hosts: { items: { required: ["name"], properties: { name: { type: "string", pattern: "^[a-z\\_]+$" } } } },
      slow: { pattern: "^(a+)+$" },
      any: true,
    },
  },
};
const { verdict, seen } = await openRules(cleanup, FILES);

const PASSED = /^passed$/;
const multiplying = Array.from({ length: 9 }, (_, at) => `- &a${at + 1} [${`*a${at},`.repeat(9)}]\n`).join("");
/** Its directory, without entries, lies behind 3 MB of pixels. */
const tiff = Buffer.alloc(3_000_006).fill("49492a00c0c62d00", 0, 8, "hex");
/** The sound begins behind a tag of 2 MiB, as a cover picture makes it. */
const taggedFlac = Buffer.concat([
  Buffer.from("49443304000001000000", "hex"),
  Buffer.alloc(2 ** 21),
  Buffer.from("fLaC\0"),
]);
const CASES: readonly [path: string, content: string | Buffer, verdict: RegExp][] = [
  ["text", "", PASSED],
  ["text", "\ufeffgrüß 😀\r\n", PASSED],
  ["text", "x".repeat(20), PASSED],
  ["text", "x".repeat(21), /^sizeBytesMax - .*20 bytes/],
  ["text", Buffer.from("a\r\ngrüß", "latin1"), /^format 2 byte 0xFC at offset 5/],
  ["text", Buffer.from("a\n€").subarray(0, -1), /^format 2 byte 0xE2 at offset 2/],
  ["json", Buffer.from("\ufeff{}", "utf16le"), /^format 1 .*UTF-16/],
  ["yaml", Buffer.from("a: 1", "utf16le"), /^format 1 .*UTF-16/],
  ["json", '{"a": {"a": 1},\r\n"b": [{"a": 1}, {"a": 1}]}\r\n', PASSED],
  ["json", "", /^format 1 .*value is missing/],
  ["json", "\ufeff{}", /^format 1 .*byte-order mark/],
  ["json", '{\r\n"a": 1,\r\n}', /^format 3 .*comma/],
  ["json", "{\n// why\n}", /^format 2 .*comments/],
  ["json", "{}\n{}", /^format 2 .*more follows/],
  ["json", '{"a": 1,\n"\\u0061": 2}', /^format 2 .*"a" is there twice/],
  ["json", "[".repeat(200_000), /^format - .*nested too deeply/],
  ["yaml", "", PASSED],
  ["yaml", "\ufeffa: !Ref b\r\n---\r\na: &x {b: 1}\r\nc: {<<: *x, b: 2}\r\n", PASSED],
  ["yaml", "a: 1\rb: 2\r", PASSED],
  ["yaml", "a:\n\tb: 1\n", /^format 2 .*Tabs/],
  ["yaml", "a: 1\n---\nb: 1\n'b': 2\n", /^format 4 .*"b" is there twice/],
  ["yaml", "a: 1\nb: *c\n", /^format 2 .*no anchor/],
  ["yaml", "a: 1\nb: \x1b\n", /^format 2 .*control character/],
  ["toml", "\ufeffa = 9223372036854775807\r\n[b]\r\n", PASSED],
  ["toml", "a = 1\na = 2\n", /^format 2 not valid TOML: [^\\]+$/],
  ["app.json", '{"port": 1, "price": 0.07, "hosts": [{"name": "a_b"}]}', PASSED],
  ["app.json", '{"hosts": [\n{"name": "a"},\n{"name": 1}]}', /^schema 3 \/hosts\/1\/name must be string$/],
  ["app.json", '{"hosts": [\n{}]}', /^schema 2 \/hosts\/0 must have required property 'name'$/],
  ["app.json", '{"port": 1,\n"a/b": 1}', /^schema 2 \/a~1b is not allowed$/],
  ["app.json", '{"level": "loud"}', /^schema 1 \/level must be one of \["info"\], or must be null$/],
  ["app.json", '{"day": "2027-02-30"}', /^schema 1 \/day must match format/],
  ["app.json", '{"\\u001b[2J\\ud800": 1}', /^schema 1 \/\\u\{1b\}\[2J\\u\{d800\} is not/],
  ["app.json", `{"${"k".repeat(9_000)}": 1}`, /^schema 1 .{1,300} is not allowed$/],
  ["app.yaml", "day: 2027-01-31\n---\n", PASSED],
  ["app.yaml", `any: &h {name: a}\nhosts:\n${"- <<: *h\n".repeat(300)}`, PASSED],
  ["app.yaml", "# nothing\n", /^schema 1 the document must be object$/],
  ["app.yaml", "port: 1\n---\nhosts:\n- name: a\n- name: 1\n", /^schema 5 \/hosts\/1\/name/],
  ["app.yaml", "port: .inf\n", /^schema 1 \/port must be integer/],
  ["app.yaml", "__proto__: 1\n", /^schema 1 \/__proto__ is not allowed/],
  ["app.yaml", `any:\n- &a0 x\n${multiplying}`, /^format 1 .*alias/],
  ["app.toml", "day = 2027-01-31\nport = 9223372036854775807\n", PASSED],
  [
    "app.toml",
    'any = [\n1,\n2,\n]\n\n[[hosts]]\nname = "a"\n[[hosts]]\n# b\nname = 1\n',
    /^schema 10 \/hosts\/1\/name/,
  ],
  ["app.toml", 'any = 1\nport = """\n\n\n\n"""\nprice = 1', /^schema 2 \/port/],
  ["image", PNG, PASSED],
  ["image", Buffer.concat([PNG, Buffer.alloc(1_000_000)]), PASSED],
  ["image", "%PDF-1.7\n", PASSED],
  ["image", gzipSync(PNG), /^mediaTypes - .*application\/gzip, not of image\/\* or/],
  ["image", "", /^mediaTypes - .*no known type/],
  ["blob", "anything", PASSED],
  ["blob", "MZ is a postal code\n", PASSED],
  ["blob", "solid advice\n", PASSED],
  ["blob", Buffer.from("GIF größer\n", "latin1"), PASSED],
  ["blob", Buffer.from("\ufeffname,age\r\n", "utf16le"), PASSED],
  ["blob", '<?xml version="1.0"?><a/>', /application\/xml/],
  ["image", "BMW,Audi\n", /^mediaTypes - .*no known type/],
  ["image", "<svg/>", /SVG.* counts as application\/octet-stream\. To allow/],
  ["image", '<?xml version="1.0"?><svg/>', /SVG, counts as application\/xml\. To allow/],
  ["image", tiff, PASSED],
  ["blob", taggedFlac, /audio\/flac/],
  ["blob", PNG, /^mediaTypes - .*image\/png/],
];

for (const [path, content, expected] of CASES)
  test(`${path}: ${JSON.stringify(content.toString().slice(0, 50))}`, async () =>
    assert.match(await verdict(path, content), expected));

test("text gets the same verdict wherever its chunks end", () => {
  const piece = fc.constantFrom("61", "0a", "c3a4", "e282ac", "f09f9880", "efbfbd", "80", "efbf", "f09f", "eda080");
  const property = fc.property(fc.array(piece), fc.integer({ min: 1, max: 5 }), (pieces, chunkBytes) => {
    const bytes = Buffer.from(pieces.join(""), "hex");
    const check = new TextCheck();
    let found: ReturnType<TextCheck["end"]>;
    for (let at = 0; at < bytes.length; at += chunkBytes) found ??= check.write(bytes.subarray(at, at + chunkBytes));
    found ??= check.end();
    let valid = bytes.length;
    while (!isUtf8(bytes.subarray(0, valid))) valid--;
    if (valid === bytes.length) return assert.equal(found, undefined);
    assert.match(`${found?.problem}`, new RegExp(`at offset ${valid} `));
    assert.equal(found?.line, bytes.toString("utf8", 0, valid).split("\n").length);
  });
  fc.assert(property, { numRuns: 3_000 });
});

test("JSON is what JSON.parse takes", () => {
  const piece = fc.constantFrom(...'{}[],:"\\/-+.e01 \n\t\f\v\u00a0\u2028\ufeffu', '"a"', "null", "true", "NaN");
  const takes = (parse: (text: string) => unknown, text: string): boolean => {
    try {
      parse(text);
      return true;
    } catch {
      return false;
    }
  };
  const property = fc.property(fc.array(piece, { maxLength: 4 }), (pieces) => {
    for (const text of ["@", "[1@]", '"@"', '{"b":1@}'].map((frame) => frame.replace("@", pieces.join(""))))
      assert.equal(takes(parseJson, text), takes(JSON.parse, text), JSON.stringify(text));
  });
  fc.assert(property, { numRuns: 3_000 });
});

test("a result is kept for the same content and checks, and for no others", async () => {
  const twice = async (path: string) => {
    const first = await verdict(path, '{"kept": 1}');
    const { reads } = seen;
    assert.equal(await verdict(path, '{"kept": 1}'), first);
    assert.equal(seen.reads, reads);
    return first;
  };
  assert.match(await twice("json"), PASSED);
  assert.match(await twice("app.json"), /^schema/);
  assert.match(await twice("toml"), /^format/);
  assert.match(await verdict("image", '{"kept": 1}'), /^mediaTypes/);
});

test("a check that does not end is stopped, and others are made beside it", async () => {
  const { verdict } = await openRules(cleanup, FILES, { parseMsMax: 3_000 });
  // Both processes have started before the order of answers counts.
  await Promise.all([verdict("yaml", "1"), verdict("yaml", "2")]);
  const endless = (count: number) => verdict("app.json", JSON.stringify({ slow: `${"a".repeat(count)}!` }));
  const first = endless(80);
  assert.match(await Promise.race([first, verdict("yaml", "3")]), PASSED);
  const second = endless(81);
  const large = (text: string) => text.padEnd(SMALL_BYTES_MAX + 1);
  await assert.rejects(verdict("yaml", large("4"), AbortSignal.timeout(20)), { name: "TimeoutError" });
  const waiting = ["5", "6", "7"].map((text) => verdict("yaml", large(text)));
  for (const each of [first, second]) assert.match(await each, /^parseMsMax - .*3000 ms/);
  for (const each of waiting) assert.match(await each, PASSED);
});

test("a content that is too large for a parser is rejected, and the next one is checked", async () => {
  const limits = { parserHeapBytesMax: 64 * 2 ** 20, parseBytesMax: 2 ** 21, parsersMax: 1, parseMsMax: 100_000 };
  const { verdict } = await openRules(cleanup, FILES, limits);
  assert.match(await verdict("yaml", " ".repeat(2 ** 21 + 1)), /^parseBytesMax/);
  assert.match(await verdict("yaml", `[${"0,".repeat(1_000_000)}]`), /^parserHeapBytesMax/);
  assert.match(await verdict("yaml", "[0]"), PASSED);
});
