/** The compiled code of each npm package. */
import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";

export const ROOT = fileURLToPath(new URL("../../../", import.meta.url));

/** The directory of each npm package in the repository. */
export const NPM_PACKAGES = { server: ".", cli: "clients/cli", client: "clients/typescript" } as const;
export type NpmPackage = keyof typeof NPM_PACKAGES;

export const readSource = (file: string): string => readFileSync(path.join(ROOT, file), "utf8");

/** Modules are found by their sources, because the compiler never removes the output of a deleted one. */
const modulesIn = (sources: string): string[] =>
  readdirSync(path.join(ROOT, sources), { recursive: true, encoding: "utf8" }).filter((file) =>
    /(?<!\.test|\.d)\.ts$/.test(file),
  );

/** Points the imports of the TypeScript client and of its generated messages to the directory `client`. */
const withClientAt = (client: string, code: string): string =>
  code
    .replaceAll('"@safefile/client"', `"${client}/index.js"`)
    .replace(/"@safefile\/client\/internal\/([^"]+)"/g, `"${client}/$1.js"`)
    .replaceAll('"@safefile/client/saved-text"', `"${client}/saved-text.js"`)
    .replaceAll('"#gen/', `"${client}/gen/safefile/v1/`)
    .replaceAll('"#rpc/', `"${client}/gen/google/rpc/`);

/** Writes the code of a package below its directory `into`. */
export function writeContents(name: NpmPackage, into: string): void {
  const lib = path.join(into, "lib");
  const copy = (modules: readonly string[], from: string, to: string, extension = ".js"): void => {
    for (const file of modules.map((source) => source.replace(/\.ts$/, extension))) {
      const target = path.join(into, to, file);
      // The server carries its own client, so that npm never asks a registry for a package of that name.
      const client = path.relative(path.dirname(target), path.join(lib, "client"));
      const code = readSource(path.join(from, file)).replace(/^\/\/# sourceMappingURL=.*$/m, "");
      mkdirSync(path.dirname(target), { recursive: true });
      writeFileSync(target, name === "client" ? code : withClientAt(client, code));
    }
  };
  const client = modulesIn("clients/typescript/src");
  if (name === "client") {
    for (const extension of [".js", ".d.ts"]) copy(client, "clients/typescript/dist", "dist", extension);
    cpSync(path.join(ROOT, "clients/typescript/dist/cjs"), path.join(into, "dist/cjs"), { recursive: true });
    return;
  }
  rmSync(lib, { recursive: true, force: true });
  const copyFolder = (from: string, to: string) =>
    cpSync(path.join(ROOT, from), path.join(lib, to), { recursive: true });
  copyFolder("clients/cli/bundle", "cli/bundle");
  const { version, type } = JSON.parse(readSource("clients/cli/package.json"));
  writeFileSync(path.join(lib, "cli/package.json"), `${JSON.stringify({ version, type })}\n`);
  if (name === "cli") return;
  copy(modulesIn("services"), "dist/services", "lib/services");
  copyFolder("dist/bundle", "bundle");
  copyFolder("dist/console", "console");
  // From a git URL, npm installs only the package at the root. So that one exports the client, too.
  for (const extension of [".js", ".d.ts"]) copy(client, "clients/typescript/dist", "lib/client", extension);
}
