/** `make packages`: `main.js OUT [NAME...]` builds all packages, or those named, into the new directory OUT. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import { NPM_PACKAGES, type NpmPackage, ROOT } from "./contents.js";
import { bundledDependencies, DECLARED, type Dependency, npmDependencies } from "./dependencies.js";
import { type Build, buildArchive, buildNpmPackage } from "./npm-package.js";
import { type PackageFile, sbomOf } from "./sbom.js";

/** Each builds its package, and returns what that depends on. */
const BUILDERS = new Map<string, (build: Build) => Promise<Dependency[]>>();
for (const [name, directory] of Object.entries(NPM_PACKAGES))
  BUILDERS.set(name, async (build) => {
    await buildNpmPackage(name as NpmPackage, build);
    return [...npmDependencies(directory), ...bundledDependencies(name as NpmPackage)];
  });
BUILDERS.set("archive", async (build) => {
  const ofMount = await buildArchive(build);
  const installed = npmDependencies(".", (place) => existsSync(path.join(build.scratch, "safefile", place)));
  return [...installed, ...bundledDependencies("server"), ...ofMount];
});
for (const [language, dependencies] of Object.entries(DECLARED))
  BUILDERS.set(language, async ({ out, repository }) => {
    const env = { ...process.env, REPOSITORY: repository };
    execFileSync(path.join(ROOT, "clients", language, "package.sh"), [out], { env, stdio: ["ignore", 2, 2] });
    return dependencies();
  });

function fail(message: string): never {
  process.stderr.write(`${message}\n`);
  process.exit(1);
}

const [target, ...named] = process.argv.slice(2);
const all = [...BUILDERS.keys()];
const repository = (process.env.REPOSITORY ?? "").replace(/(\.git)?\/*$/, "");
if (target === undefined || existsSync(target)) fail("Name a directory for the packages that does not exist yet.");
for (const name of named) if (!BUILDERS.has(name)) fail(`There is no package "${name}". There are: ${all.join(" ")}`);
if (!/^(https?:\/\/[\w.:/~%+-]+)?$/.test(repository))
  fail("REPOSITORY must be the web address of the repository, without user and password: https://HOST/PATH");

const work = mkdtempSync(path.join(tmpdir(), "safefile-packages-"));
process.on("exit", () => rmSync(work, { recursive: true, force: true }));
const out = path.join(work, "out");
mkdirSync(out);
const digestOf = (name: string): string =>
  createHash("sha256")
    .update(readFileSync(path.join(out, name)))
    .digest("hex");

const files = new Map<string, PackageFile>();
for (const [part, build] of BUILDERS) {
  if (named.length > 0 && !named.includes(part)) continue;
  const dependencies = await build({ scratch: mkdtempSync(path.join(work, part)), out, repository }).catch(
    (error: Error) =>
      fail(
        `${error.message}\nThe package "${part}" cannot be built, so none was written. To build only some: make packages ONLY="server client"`,
      ),
  );
  const added = readdirSync(out).filter((name) => !files.has(name));
  if (added.length === 0) fail(`The build of "${part}" wrote no file.`);
  for (const name of added.sort()) files.set(name, { name, sha256: digestOf(name), dependencies });
}
writeFileSync(path.join(out, "sbom.cdx.json"), `${JSON.stringify(sbomOf([...files.values()]), null, 2)}\n`);
const names = readdirSync(out).sort();
writeFileSync(path.join(out, "SHA256SUMS"), names.map((name) => `${digestOf(name)}  ${name}\n`).join(""));
cpSync(out, target, { recursive: true });
for (const name of [...names, "SHA256SUMS"]) process.stdout.write(`${path.join(target, name)}\n`);
