/**
 * `make check-layers`: fails for an import in `services/` that `layers.ts` forbids, a circle of files, and a long file.
 */
import { existsSync, globSync, readFileSync } from "node:fs";
import path from "node:path";
import { LAYERS } from "./layers.js";
import { problemsIn } from "./problems.js";

const services = path.resolve(import.meta.dirname, "../../../services");
const files = globSync("**/*.ts", { cwd: services, exclude: ["gen/**", "**/*.test.ts"] }).sort();
const problems = [
  ...LAYERS.flat()
    .filter((folder) => !existsSync(path.join(services, folder)))
    .map((folder) => `services/${folder}: scripts/layers/layers.ts lists it, but it does not exist.`),
  ...problemsIn(new Map(files.map((file) => [file, readFileSync(path.join(services, file), "utf8")]))),
];
if (problems.length > 0) {
  console.error(problems.join("\n"));
  process.exitCode = 1;
}
