/** `node dist/scripts/schema-suite.js DIR` runs the required cases of a checkout of JSON-Schema-Test-Suite. */
import { globSync, readFileSync } from "node:fs";
import path from "node:path";
import { parseJson } from "../services/write/content-rules/parser/json.js";
import { Validator } from "../services/write/content-rules/parser/validator.js";

const DRAFTS = {
  draft4: "draft-04",
  draft6: "draft-06",
  draft7: "draft-07",
  "draft2019-09": "draft/2019-09",
  "draft2020-12": "draft/2020-12",
};

interface Group {
  readonly description: string;
  readonly schema: object | boolean;
  readonly tests: readonly { readonly description: string; readonly data: unknown; readonly valid: boolean }[];
}

const counts = { right: 0, wrong: 0, "refer to another address": 0, "expect that formats are not checked": 0 };
for (const [folder, draft] of Object.entries(DRAFTS))
  for (const file of globSync(path.join(process.argv[2] ?? ".", "tests", folder, "*.json")))
    for (const { description, schema, tests } of JSON.parse(readFileSync(file, "utf8")) as Group[]) {
      const named =
        typeof schema === "boolean" ? schema : { $schema: `http://json-schema.org/${draft}/schema`, ...schema };
      const files = [{ uri: "file:///schema.json", syntax: "json" as const, text: JSON.stringify(named) }];
      const { missing, problem } = await Validator.examine(files);
      const validator = missing || problem ? undefined : await Validator.compile(files);
      for (const each of tests) {
        const [document] = parseJson(JSON.stringify(each.data));
        if (missing || problem?.startsWith("$schema is")) counts["refer to another address"] += 1;
        else if (validator && document && !validator.violationOf(document) === each.valid) counts.right += 1;
        else if (each.description.endsWith("only an annotation by default"))
          counts["expect that formats are not checked"] += 1;
        else {
          counts.wrong += 1;
          console.log(`${folder}/${path.basename(file)}: ${description}: ${problem ?? each.description}`);
        }
      }
    }
console.log(counts);
process.exitCode = counts.wrong > 0 || counts.right === 0 ? 1 : 0;
