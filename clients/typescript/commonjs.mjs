// Builds the client as CommonJS into dist/cjs, after its ES modules. Jest and Node before 20.19 cannot require those.
import { execFileSync } from "node:child_process";
import { copyFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

process.chdir(fileURLToPath(new URL(".", import.meta.url)));
rmSync("dist/cjs", { recursive: true, force: true });
execFileSync("../../node_modules/.bin/tsc", ["-p", "tsconfig.commonjs.json"], { stdio: "inherit" });
for (const name of readdirSync("dist/cjs", { recursive: true }).filter((each) => each.endsWith(".js"))) {
  const code = readFileSync(`dist/cjs/${name}`, "utf8");
  writeFileSync(`dist/cjs/${name}`, code.replaceAll("import.meta.url", "__filename"));
  const types = name.replace(/\.js$/, ".d.ts");
  copyFileSync(`dist/${types}`, `dist/cjs/${types}`);
}
// Written last, because `make` takes it for the whole directory.
writeFileSync("dist/cjs/package.json", '{ "type": "commonjs" }\n');
