/** safefile-mount in the server's archive. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { ROOT } from "./contents.js";
import { type Dependency, pinned } from "./dependencies.js";

const SOURCES = path.join(ROOT, "clients/go/cmd/safefile-mount");

/** Why this machine cannot build it; false when it can. */
export function whyNoGo(): string | false {
  const { status, stdout } = spawnSync(path.join(ROOT, "clients/go/dev.sh"), ["toolchain"], { encoding: "utf8" });
  return status !== 0 && (stdout.trim() || "Go is missing");
}

/** Builds the program as it is released. */
export function buildMount(file: string): void {
  execFileSync(path.join(SOURCES, "build.sh"), [file], { stdio: ["ignore", 2, 2] });
}

/** Adds the program and the notices of its libraries to an archive, and returns these. Without Go it says so. */
export function addMount(archive: string): Dependency[] {
  const missing = whyNoGo();
  if (missing) {
    process.stderr.write(`The archive will lack safefile-mount. ${missing}\n`);
    return [];
  }
  const program = path.join(archive, "bin/safefile-mount");
  buildMount(program);
  const libraries = [...go("version", "-m", program).matchAll(/^\tdep\t(\S+)\t(\S+)\th1:/gm)]
    .map(([, name = "", version = ""]) => ({ name, version, directory: go("list", "-m", "-f", "{{.Dir}}", name) }))
    .concat({ name: "stdlib", version: go("env", "GOVERSION"), directory: go("env", "GOROOT") });
  const sections = libraries.map(({ name, version, directory }) => `== ${name} ${version}\n\n${noticesIn(directory)}`);
  mkdirSync(path.join(archive, "lib/mount"));
  const licenses = ["The Safefile mount contains these libraries.\n", ...sections].join("\n");
  writeFileSync(path.join(archive, "lib/mount/licenses.txt"), licenses);
  return libraries.map(({ name, version }) => pinned("golang", name, version));
}

function go(...words: string[]): string {
  const env = { ...process.env, GOTOOLCHAIN: "local", PATH: `${process.env.PATH}:/usr/local/go/bin` };
  return execFileSync("go", words, { cwd: SOURCES, env, encoding: "utf8" }).trim();
}

/** Some distributions move the license of Go itself out of its directory. That of x/sys has the same text. */
function noticesIn(directory: string): string {
  const files = readdirSync(directory).filter((file) => /^(licen[cs]e|notice|patents)\b/i.test(file));
  if (files.length === 0 && directory === go("env", "GOROOT")) return "As for golang.org/x/sys.\n";
  if (files.length === 0) throw new Error(`${directory} has no license`);
  return files
    .sort()
    .map((file) => readFileSync(path.join(directory, file), "utf8"))
    .join("\n");
}
