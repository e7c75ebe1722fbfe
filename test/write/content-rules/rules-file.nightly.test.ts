import assert from "node:assert/strict";
import { after, test } from "node:test";
import { NamedFileError } from "../../../services/config/named-files.js";
import { parseJson } from "../../../services/write/content-rules/parser/json.js";
import { Validator } from "../../../services/write/content-rules/parser/validator.js";
import { codeOf } from "../../install/machine.js";
import { Cleanup } from "../../support/cleanup.js";
import { openRules, type RuleFiles } from "./ruled.js";

const cleanup = Cleanup.of({ after });

const rule = (...lines: string[]) => ({ "rules.yaml": `rules:\n  - ${["name: a", ...lines].join("\n    ")}\n` });
const at = (glob: string) => rule(`paths: ${glob}`, "format: json");
const withSchema = (schema: string | object) => ({
  ...rule("paths: a", "format: json", "schema: s.json"),
  "s.json": schema,
});

const REFUSED: readonly [RuleFiles, RegExp][] = [
  [{}, /rules.yaml does not exist/],
  [{ "rules.yaml": "" }, /for none, write rules: \[\]/],
  [{ "rules.yaml": Buffer.from(at("grüße")["rules.yaml"], "latin1") }, /UTF-8/],
  [rule("paths: a"), /line 2: the rule checks nothing/],
  [rule("paths: a", "format: json", "maxSize: 1"), /line 5: maxSize is no known field/],
  [rule("paths: a", "sizeBytesMax: 1.000"), /line 4: sizeBytesMax must be a whole number/],
  [rule("paths: a", "sizeBytesMax:"), /line 4: sizeBytesMax must be a whole number/],
  [rule("paths: a", "mediaTypes: [text/plain]"), /line 4: mediaTypes has "text\/plain", .*for text, .*use format/],
  [rule("paths: a", "schema: s.json"), /line 4: schema needs format/],
  [at("**/*.json"), /needs quotation marks/],
  [at('"*.json"'), /line 3: paths is ambiguous/],
  [at("conf/**.json"), /line 3: .*between slashes/],
  [at('"!conf"'), /under except/],
  [at("./conf"), /can never match/],
  [at("cafe\u0301"), /can never match.*NFC/],
  [at("conf\\app"), /backslash/],
  [at("conf\\*.json"), /backslash/],
  [at("conf, site"), /write several paths as a list/],
  [at("conf;site"), /write several paths as a list/],
  [at("[conf,\u00a0site]"), /invisible character/],
  [at('"conf/*.{yml, yaml}"'), /a space/],
  [withSchema("{\n,}"), /s.json: line 2/],
  [withSchema({ type: "text" }), /s.json: schema is invalid/],
  [withSchema({ $schema: "http://json-schema.org/draft-03/schema#" }), /only the drafts/],
  [withSchema({ $ref: "#/$defs/none" }), /can't resolve reference/],
  [withSchema({ $ref: "other.json" }), /other.json does not exist/],
  [withSchema({ $ref: "https://schemas.invalid/a.json" }), /is not fetched/],
];
for (const [files, says] of REFUSED)
  test(`rules are refused: ${says.source}`, () =>
    assert.rejects(openRules(cleanup, files), (error) => error instanceof NamedFileError && says.test(error.message)));

test("globs select what they say, in a file as Windows saves it", async () => {
  const globs = "[\"**/*.{yml,yaml}\", /*.json, conf/, reports (old)/*.txt, c++, 007, grüße, 'a\\, b']";
  const text = rule(`paths: ${globs}`, "except: conf/tmp", "format: UTF-8")["rules.yaml"].replaceAll("\n", "\r\n");
  const { rules } = await openRules(cleanup, { "rules.yaml": `\ufeff${text}` });
  const ruled = [
    "a.yml",
    ".a/.b.yaml",
    "a.json",
    "conf",
    "conf/.a/b",
    "reports (old)/a.txt",
    "c++/a",
    "007/a",
    "a, b/c",
    "grüße",
  ];
  for (const path of ruled) assert.ok(rules.at(path), path);
  for (const path of ["a/b.json", "conf/tmp/a.yml", "config", "7/a", "cc/a", "a.YML"]) assert.ok(!rules.at(path), path);
});

for (const head of [
  { $async: true },
  { $id: "https://schemas.invalid/v1/s.json", $schema: "http://json-schema.org/draft-07/schema#" },
])
  test(`a schema finds the files beside it: ${JSON.stringify(head)}`, async () => {
    const { verdict } = await openRules(cleanup, {
      ...withSchema({ ...head, items: { $ref: "parts/common.yaml#/definitions/port" } }),
      "parts/common.yaml": "definitions: { port: { $ref: ../whole%20number.json } }",
      "whole number.json": '\ufeff{"type": "integer"}',
    });
    assert.equal(await verdict("a", "[1]"), "passed");
    assert.equal(await verdict("a", "[1.5]"), "schema 1 /0 must be integer");
  });

const draft = (name: string) => ({ $schema: `http://json-schema.org/${name}/schema#` });
const SCHEMAS: Readonly<Record<string, readonly [schema: object, fits: string, fails: string, problem: RegExp]>> = {
  "draft 4": [{ ...draft("draft-04"), id: "app", minimum: 0, exclusiveMinimum: true }, "1", "0", /must be > 0/],
  "an id in a default": [
    { ...draft("draft-04"), default: { id: "a b", $ref: "c" }, type: "null" },
    "null",
    "1",
    /null/,
  ],
  "a reference at the top": [
    { ...draft("draft-07"), $ref: "#/definitions/a", type: "null", definitions: { a: { format: "uuid" } } },
    "1",
    '"a"',
    /format "uuid"/,
  ],
  "large and small divisors": [
    { items: [{ multipleOf: 2 ** 30 }, { multipleOf: 1e-9 }], ...draft("draft-07") },
    "[0, 0.07]",
    "[0, 1e-10]",
    /\/1 must be multiple/,
  ],
  "patterns without Unicode": [
    { patternProperties: { "^[\\w-.]+\\:{$": {} }, additionalProperties: false },
    '{"a-b:{": 1}',
    '{"a": 1}',
    /\/a is not allowed/,
  ],
  "dependencies without a draft": [
    { dependencies: { a: ["b"] } },
    '{"b": 1}',
    '{"a": 1}',
    /property b when property a/,
  ],
  "no particular draft": [
    {
      $schema: "http://json-schema.org/schema#",
      properties: { a: { $schema: "https://json-schema.org/schema", const: 1 } },
    },
    '{"a": 1}',
    '{"a": 2}',
    /\/a must be/,
  ],
  "a list of items without a draft": [
    { items: [{ type: "null" }], additionalItems: { type: "string" } },
    '[null, "a"]',
    "[null, 1]",
    /\/1 must be string/,
  ],
  "the bounds of draft 4 without a draft": [
    { minimum: 0, exclusiveMinimum: true, maximum: 1, exclusiveMaximum: false },
    "1",
    "0",
    /must be > 0/,
  ],
  "unevaluated items": [
    { contains: { const: 1 }, unevaluatedItems: { type: "null" } },
    "[1, null]",
    "[1, 2]",
    /\/1 must be null/,
  ],
  "two of oneOf": [{ oneOf: [{ type: "null" }, { minimum: 1 }, { maximum: 3 }] }, "5", "2", /exactly one/],
};
for (const [name, [schema, fits, fails, problem]] of Object.entries(SCHEMAS))
  test(`a schema means what its draft says: ${name}`, async () => {
    const validator = await Validator.compile([
      { uri: "file:///s.json", syntax: "json", text: JSON.stringify(schema) },
    ]);
    const [passed, failed] = [fits, fails].map((text) => validator.violationOf(parseJson(text)[0]!)?.problem);
    assert.equal(passed, undefined);
    assert.match(failed ?? "passed", problem);
  });

test("a changed schema is in force, also for a content that was checked before, and a broken one is not", async () => {
  const { verdict, replace, seen } = await openRules(cleanup, withSchema({ maximum: 5 }));
  assert.equal(await verdict("a", "4"), "passed");
  await replace({ "s.json": { maximum: 3 } });
  assert.match(await verdict("a", "4"), /must be <= 3/);
  await replace({ "s.json": "{" });
  assert.match(seen.refused.join(), /s.json: line 1/);
  assert.match(await verdict("a", "5"), /must be <= 3/);
});

test("the rules on the page are valid, and reject what it shows", async () => {
  const block = (words: string) => codeOf("docs/security.md", words);
  const { verdict } = await openRules(cleanup, {
    "rules.yaml": block("mediaTypes"),
    "service.schema.json": block('"required"'),
  });
  assert.equal(await verdict("conf/web.yaml", "name: web\nport: http\n"), "schema 2 /port must be integer");
});
