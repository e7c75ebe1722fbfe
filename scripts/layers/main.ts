/** `make check-layers`: fails for each import in `services/` that `layers.ts` forbids. */
import { existsSync, globSync, readFileSync } from "node:fs";
import path from "node:path";
import { forbiddenImports } from "./imports.js";
import { LAYERS } from "./layers.js";

const services = path.resolve(import.meta.dirname, "../../../services");
const problems = [
  ...LAYERS.flat()
    .filter((folder) => !existsSync(path.join(services, folder)))
    .map((folder) => `services/${folder}: it is in a layer, but does not exist`),
  ...globSync("**/*.ts", { cwd: services, exclude: ["gen/**", "**/*.test.ts"] }).flatMap((file) =>
    forbiddenImports(file, readFileSync(path.join(services, file), "utf8")).map((why) => `services/${file}: ${why}`),
  ),
];
if (problems.length > 0) {
  console.error(`${problems.join("\n")}\nMove the code, or change scripts/layers/layers.ts.`);
  process.exitCode = 1;
}
