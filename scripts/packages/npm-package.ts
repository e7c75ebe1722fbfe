import { execFileSync } from "node:child_process";
import { cpSync, globSync, renameSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { VERSION } from "../../services/model/version.js";
import { writeManPages } from "../docs/man.js";
import { NPM_PACKAGES, type NpmPackage, ROOT, readSource, writeContents } from "./contents.js";
import type { Dependency } from "./dependencies.js";
import { addMount } from "./mount.js";
import { writeTarball } from "./tarball.js";

export interface Build {
  /** An empty directory to work in. */
  readonly scratch: string;
  /** The directory that gets the package. */
  readonly out: string;
  /** The web address of the repository; empty if it has none. */
  readonly repository: string;
}

const copy = (file: string, into: string): void =>
  cpSync(path.join(ROOT, file), path.join(into, file), { recursive: true });

/** A README whose links work outside the repository: they lead to its web address, or become text. */
function readmeOf(directory: string, repository: string): string {
  const relative = /```[\s\S]*?```|!?\[([^\]]*)\]\((?![a-z]+:|#)([^)\s]+)\)/g;
  return readSource(path.join(directory, "README.md")).replace(relative, (code, text: string, target?: string) => {
    if (target === undefined) return code;
    const file = path.join(directory, target);
    return repository ? `[${text}](${repository}/blob/HEAD/${file})` : `${text} (\`${file}\` in the repository)`;
  });
}

/** Writes what `npm pack` would pack, without the parts of the manifest that only work in the repository. */
async function stage(name: NpmPackage, into: string, repository: string): Promise<void> {
  const directory = NPM_PACKAGES[name];
  const source = JSON.parse(readSource(path.join(directory, "package.json")));
  const { scripts, workspaces, devDependencies, imports, files, ...manifest } = source;
  if (repository) manifest.repository = { type: "git", url: `git+${repository}.git`, directory };
  writeContents(name, into);
  if (name !== "client") manifest.man = await writeManPages(into, name === "server");
  writeFileSync(path.join(into, "package.json"), `${JSON.stringify(manifest, null, 2)}\n`);
  writeFileSync(path.join(into, "README.md"), readmeOf(directory, repository));
  copy("LICENSE", into);
  if (name === "server") for (const each of ["bin", "deploy/systemd"]) copy(each, into);
}

export async function buildNpmPackage(name: NpmPackage, { scratch, out, repository }: Build): Promise<void> {
  const into = path.join(scratch, "package");
  await stage(name, into, repository);
  await writeTarball(into, path.join(out, `safefile-${name}-${VERSION}.tgz`));
}

/**
 * The server's package with Node, the dependencies of the lockfile and the mount, for this processor. It needs no npm.
 * Returns the libraries of the mount.
 */
export async function buildArchive({ scratch, out, repository }: Build): Promise<Dependency[]> {
  const into = path.join(scratch, `safefile-${VERSION}`);
  await stage("server", into, repository);
  for (const directory of Object.values(NPM_PACKAGES)) copy(path.join(directory, "package.json"), scratch);
  for (const file of ["package-lock.json", ".npmrc"]) copy(file, scratch);
  const only = ["--omit=dev", "--include=optional", "--workspaces=false", "--ignore-scripts", "--no-bin-links"];
  execFileSync("npm", ["ci", ...only, "--prefer-offline", "--loglevel=error"], { cwd: scratch });
  const modules = path.join(into, "node_modules");
  renameSync(path.join(scratch, "node_modules"), modules);
  // npm goes on silently when an optional package cannot be fetched.
  const native = 'require("koffi"); require("@node-rs/crc32")';
  execFileSync(path.join(modules, `node-linux-${process.arch}/bin/node`), ["-e", native], { cwd: into });
  const unused = [".package-lock.json", "@safefile", "@*/*-musl", "node-linux-*/{include,share,CHANGELOG.md}"];
  for (const each of globSync(unused, { cwd: modules })) rmSync(path.join(modules, each), { recursive: true });
  // Some versions of npm leave the scopes of omitted packages behind.
  execFileSync("find", [modules, "-type", "d", "-empty", "-delete"]);
  const ofMount = addMount(into);
  // Each version unpacks into its own directory. The link comes last, so it changes only when all files are there.
  symlinkSync(path.basename(into), path.join(scratch, "safefile"));
  await writeTarball(into, path.join(out, `safefile-${VERSION}-linux-${process.arch}.tar.gz`), "safefile");
  return ofMount;
}
