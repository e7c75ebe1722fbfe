/** What the runner takes from git. */
import { execFileSync } from "node:child_process";
import { createHash, randomInt } from "node:crypto";
import { existsSync, lstatSync, readFileSync, readlinkSync } from "node:fs";
import path from "node:path";

/** A seed has 24 bits, so that tests can multiply it and still have an exact number. */
const SEED_DIGITS = 6;

const isClone = (root: string): boolean => existsSync(path.join(root, ".git"));

/** Git refuses a clone of another user, but whoever runs its tests trusts it already. */
const git = (root: string, ...words: string[]): string =>
  execFileSync("git", ["-c", `safe.directory=${root}`, "-C", root, ...words], {
    encoding: "latin1",
    maxBuffer: 2 ** 28,
  });

/** The beginning of the commit's hash. Sources without git get a random seed. */
export const seedOf = (root: string): number =>
  isClone(root)
    ? Number.parseInt(git(root, "rev-parse", "HEAD").slice(0, SEED_DIGITS), 16)
    : randomInt(16 ** SEED_DIGITS);

/** A digest of the commit and of all uncommitted changes. Undefined without git. */
export function sourcesOf(root: string): string | undefined {
  if (!isClone(root)) return undefined;
  const digest = createHash("sha256").update(git(root, "rev-parse", "HEAD"));
  digest.update(git(root, "diff", "--no-ext-diff", "--binary", "HEAD"));
  for (const name of git(root, "ls-files", "-z", "--others", "--exclude-standard").split("\0").slice(0, -1)) {
    const file = Buffer.concat([Buffer.from(`${root}/`), Buffer.from(name, "latin1")]);
    const stats = lstatSync(file);
    digest.update(`\0${name}\0`);
    if (stats.isSymbolicLink()) digest.update(readlinkSync(file));
    else if (stats.isFile()) digest.update(readFileSync(file));
  }
  return digest.digest("hex");
}
