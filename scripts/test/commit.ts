/** What the runner takes from git. */
import { execFileSync } from "node:child_process";
import { createHash } from "node:crypto";
import { existsSync, lstatSync, readFileSync, readlinkSync } from "node:fs";
import path from "node:path";

const isClone = (root: string): boolean => existsSync(path.join(root, ".git"));

/** Git refuses a clone of another user, but whoever runs its tests trusts it already. */
const git = (root: string, ...words: string[]): string =>
  execFileSync("git", ["-c", `safe.directory=${root}`, "-C", root, ...words], {
    encoding: "latin1",
    maxBuffer: 2 ** 28,
  });

const namesIn = (output: string): string[] => output.split("\0").slice(0, -1);
const untracked = (root: string): string[] => namesIn(git(root, "ls-files", "-z", "--others", "--exclude-standard"));

/** The files that differ from where this branch left `base`, committed or not. A moved file counts with both names. */
export function changedSince(root: string, base: string): string[] {
  const fork = git(root, "merge-base", "--end-of-options", base, "HEAD").trim();
  return [...namesIn(git(root, "diff", "-z", "--name-only", "--no-renames", fork)), ...untracked(root)];
}

/** A digest of the commit and of all uncommitted changes. Undefined without git. */
export function sourcesOf(root: string): string | undefined {
  if (!isClone(root)) return undefined;
  const digest = createHash("sha256").update(git(root, "rev-parse", "HEAD"));
  digest.update(git(root, "diff", "--no-ext-diff", "--binary", "HEAD"));
  for (const name of untracked(root)) {
    const file = Buffer.concat([Buffer.from(`${root}/`), Buffer.from(name, "latin1")]);
    const stats = lstatSync(file);
    digest.update(`\0${name}\0`);
    if (stats.isSymbolicLink()) digest.update(readlinkSync(file));
    else if (stats.isFile()) digest.update(readFileSync(file));
  }
  return digest.digest("hex");
}
