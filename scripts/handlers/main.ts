/** Part of `make check-layers`: fails for a new blind handler. With `--shrink`, it first lowers the baseline. */
import { globSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { type Baseline, problemsOf, shrunk } from "./baseline.js";
import { blindHandlersIn } from "./blind-handlers.js";

const ROOT = path.resolve(import.meta.dirname, "../../..");
const BASELINE = path.join(ROOT, "scripts/handlers/baseline.json");
const HELPER = "services/model/async/hint.ts";

const files = globSync(["services/**/*.ts", "clients/cli/src/**/*.ts"], { cwd: ROOT })
  .filter((file) => file !== HELPER && !file.endsWith(".test.ts"))
  .sort();
const found = blindHandlersIn(new Map(files.map((file) => [file, readFileSync(path.join(ROOT, file), "utf8")])));
let baseline = JSON.parse(readFileSync(BASELINE, "utf8")) as Baseline;
if (process.argv.includes("--shrink")) {
  baseline = shrunk(found, baseline);
  writeFileSync(BASELINE, `${JSON.stringify(baseline, undefined, 2)}\n`);
}
const problems = problemsOf(found, baseline);
if (problems.length > 0) {
  console.error(problems.join("\n"));
  process.exitCode = 1;
}
