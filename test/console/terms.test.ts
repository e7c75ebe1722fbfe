/** No name that the API defines reaches a page of the console. */
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { build } from "esbuild";
import { ROOT } from "../../scripts/packages/contents.js";
import { FIELD_NAMES, fieldNamesIn, METHODS } from "./api-names.js";

const SOURCE = `${ROOT}/console/src`;
const built = await build({ entryPoints: [`${SOURCE}/parts/terms.ts`], bundle: true, format: "esm", write: false });
const { inConsoleTerms } = (await import(
  `data:text/javascript;base64,${Buffer.from(built.outputFiles[0]!.contents).toString("base64")}`
)) as { inConsoleTerms(text: string): string };

test("a sentence of the service loses the name of every field and call", () => {
  assert.ok(FIELD_NAMES.has("undo.identity") && FIELD_NAMES.has("request_id"));
  const shown = [...FIELD_NAMES].map((name) => inConsoleTerms(`${name} is wrong (${name}); give another ${name}.`));
  assert.deepEqual(fieldNamesIn(shown.join("\n")), []);
  for (const { name } of METHODS) assert.ok(!inConsoleTerms(`Ask ${name} first.`).includes(name), name);
  assert.equal(inConsoleTerms("undo.until_time must be after since_time."), "“Until” must be after “From”.");
});

test("the names of files stay as they are", () => {
  const sentence = "notes.txt, my_notes, docs/request_id, request_id.txt and ReadMe are missing.";
  assert.equal(inConsoleTerms(sentence), sentence);
});

test("each file that reads the message of an error puts it into the console's terms", () => {
  const raw = readdirSync(SOURCE, { recursive: true, encoding: "utf8" })
    .filter((name) => /\.tsx?$/.test(name))
    .filter((name) => {
      const text = readFileSync(`${SOURCE}/${name}`, "utf8");
      return /\.(rawMessage|message)\b/.test(text) && !/<Sentence|inConsoleTerms|response\.message/.test(text);
    });
  assert.deepEqual(raw, []);
});
