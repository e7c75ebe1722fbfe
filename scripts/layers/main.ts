/**
 * `make check-layers`: fails for an import in `services/` that `layers.ts` forbids, and for a circle of files or a
 * long file there or in the command.
 */
import { existsSync, globSync, readFileSync } from "node:fs";
import path from "node:path";
import { LAYERS } from "./layers.js";
import { problemsIn, shapeProblemsIn } from "./problems.js";

const ROOT = path.resolve(import.meta.dirname, "../../..");
const COMMAND = "clients/cli/src";

function sourcesIn(folder: string): Map<string, string> {
  const cwd = path.join(ROOT, folder);
  const files = globSync("**/*.ts", { cwd, exclude: ["gen/**", "**/*.test.ts"] }).sort();
  return new Map(files.map((file) => [file, readFileSync(path.join(cwd, file), "utf8")]));
}

const problems = [
  ...LAYERS.flat()
    .filter((folder) => !existsSync(path.join(ROOT, "services", folder)))
    .map((folder) => `services/${folder}: scripts/layers/layers.ts lists it, but it does not exist.`),
  ...problemsIn(sourcesIn("services")),
  ...shapeProblemsIn(COMMAND, sourcesIn(COMMAND)),
];
if (problems.length > 0) {
  console.error(problems.join("\n"));
  process.exitCode = 1;
}
