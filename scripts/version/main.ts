/**
 * Keeps the version of package.json in all packages, lock files, deployment files and pages.
 *
 *  node dist/scripts/version/main.js 1.2.3      sets a new version
 *  node dist/scripts/version/main.js --check    fails if a file has another version than package.json
 */
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { MANIFESTS, mayHoldVersion, VERSION_PATTERN, withVersion } from "./places.js";

const root = path.resolve(import.meta.dirname, "../../..");
const read = (file: string): string => readFileSync(path.join(root, file), "utf8");
const [argument = ""] = process.argv.slice(2);
const isCheck = argument === "--check";
const version = isCheck ? (JSON.parse(read("package.json")) as { version: string }).version : argument;
if (!new RegExp(`^${VERSION_PATTERN}$`).test(version)) {
  console.error(`"${version}" is no version, and no file was changed. Give three numbers: make version VERSION=1.2.3`);
  process.exit(2);
}

const listed = execFileSync("git", ["ls-files", "-z", "--cached", "--others", "--exclude-standard"], { cwd: root });
const present = `${listed}`.split("\0").filter((file) => mayHoldVersion(file) && existsSync(path.join(root, file)));
// All texts are made before one is written, so a manifest that lacks its version field leaves every file as it was.
const outdated = [...new Set([...Object.keys(MANIFESTS), ...present])]
  .map((file) => ({ file, text: withVersion(file, read(file), version) }))
  .filter(({ file, text }) => text !== read(file));

for (const { file, text } of outdated) {
  if (isCheck) console.error(`${file} has another version than package.json: run \`make version VERSION=${version}\``);
  else writeFileSync(path.join(root, file), text);
}
if (!isCheck) console.log(`The version is ${version}; ${outdated.length} files changed.`);
else if (outdated.length > 0) process.exitCode = 1;
