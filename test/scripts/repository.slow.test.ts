/** Lists in the repository that a new file must be added to. */
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { parse } from "yaml";
import { ROOT } from "../../scripts/test/files.js";
import { ALL, QUICK } from "../conformance/languages.js";

const read = (file: string): string => readFileSync(path.join(ROOT, file), "utf8");
const git = (...words: string[]): string[] =>
  execFileSync("git", words, { cwd: ROOT, encoding: "utf8" }).trim().split("\n");

test("each generated file is marked", () => {
  const generated = git("grep", "-lE", "^(# Generated from |<!-- Made by `make docs`. -->$)", "*.py", "docs/*.md");
  const whole = generated.filter((file) => /^(# Generated|<!-- Made)/.test(read(file)));
  for (const line of git("check-attr", "linguist-generated", ...whole)) assert.match(line, /: true$/);
});

test("each target that runs a tier selects within it by TESTS", () => {
  for (const tier of ["slow", "nightly", "release"]) {
    const words = ["--dry-run", "--assume-old=build", `test-${tier}`, "TESTS=some/files"];
    const commands = execFileSync("make", words, { cwd: ROOT, encoding: "utf8", env: { PATH: process.env.PATH } });
    assert.match(commands, new RegExp(`--tier ${tier} .*some/files$`, "m"));
  }
});

test("Dependabot covers each Go module outside the benchmarks, and each other client", () => {
  const updates: { directories: string[] }[] = parse(read(".github/dependabot.yml")).updates;
  const covered = updates.flatMap(({ directories }) => directories);
  for (const file of git("ls-files", "*/go.mod", "*/pom.xml", "*/Cargo.lock", "*/pyproject.toml", ":!bench"))
    assert(covered.includes(`/${path.dirname(file)}`), file);
});

test("a pull request can run the conformance suite of each client", () => {
  const jobs: { language: string }[] = parse(read(".github/workflows/clients.yml")).jobs.conformance.strategy.matrix
    .include;
  assert.deepEqual(new Set([...QUICK, ...jobs.map(({ language }) => language)]), new Set(ALL));
});

test("the README of each client builds the package that it installs", () => {
  for (const folder of ["cli", "typescript", "python", "go", "java", "rust"]) {
    const line = `make packages ONLY=${folder === "typescript" ? "client" : folder} && export PACKAGES=`;
    assert(read(`clients/${folder}/README.md`).includes(line), `clients/${folder}/README.md lacks "${line}"`);
  }
});
