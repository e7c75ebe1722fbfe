/** The machine of a new user, who follows the docs. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { mkdir } from "node:fs/promises";
import path from "node:path";
import type { TestContext } from "node:test";
import { DECLARED } from "../../scripts/packages/dependencies.js";
import { ALL_REQUIRED, languages } from "../conformance/languages.js";
import { type Cleanup, endWithParent } from "../support/cleanup.js";
import { tempVolume } from "../support/volume.js";

export const ROOT = path.resolve(import.meta.dirname, "../../..");
/** For tests that download and compile. */
export const SLOW = { timeout: 30 * 60_000 };
/** The repository that the packages name. */
export const WEB_ADDRESS = "https://git.example/team/safefile";

export interface Location {
  readonly cwd: string;
  readonly env: NodeJS.ProcessEnv;
}

/** Runs a command to its end and returns its stdout. A failure has all its output in the message. */
export function run(words: readonly string[], { cwd = ROOT, env }: Partial<Location> = {}): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = execFile(words[0]!, words.slice(1), { cwd, env, maxBuffer: 1 << 26 }, (error, stdout, stderr) =>
      error
        ? reject(new Error(`${stdout}${stderr}exit ${error.code ?? error.signal}`, { cause: words }))
        : resolve(stdout),
    );
    child.stdin?.end();
    endWithParent(child);
  });
}

export const BASH = ["bash", "--norc", "-euo", "pipefail", "-c"] as const;
export const shell = (script: string, place?: Partial<Location>, ...args: string[]): Promise<string> =>
  run([...BASH, script, "bash", ...args], place);

/** The first code block of a page that contains `words`. */
export function codeOf(page: string, words: string): string {
  const blocks = [...readFileSync(path.resolve(ROOT, page), "utf8").matchAll(/^```\w*\n(.*?)^```/gms)];
  const code = blocks.find((block) => block[1]!.includes(words))?.[1];
  assert.ok(code, `${page} has no code with "${words}"`);
  return code;
}

/** The environment without the repository's Node and commands, and without the variables of make and the tests. */
export function outside(): NodeJS.ProcessEnv {
  const own = /^(SAFEFILE_|OTEL_|XDG_|MAKE|NODE_TEST_CONTEXT$|REPOSITORY$|npm_)/i;
  const PATH = process.env
    .PATH!.split(":")
    .filter((each) => !each.startsWith(ROOT))
    .join(":");
  return { ...Object.fromEntries(Object.entries(process.env).filter(([name]) => !own.test(name))), PATH };
}

/** An empty project in an empty HOME, and so without a cache. Global packages go below the project, too. */
export async function newUser(cleanup: Cleanup, variables: NodeJS.ProcessEnv): Promise<Location> {
  const HOME = await tempVolume(cleanup);
  const cwd = path.join(HOME, "my project");
  await mkdir(path.join(cwd, "node_modules"), { recursive: true });
  const npm = {
    npm_config_prefix: `${cwd}/global`,
    npm_config_registry: (await shell("npm config get registry")).trim(),
    npm_config_audit: "false",
    npm_config_update_notifier: "false",
  };
  return { cwd, env: { ...outside(), ...npm, ...variables, HOME, PATH: `${cwd}/global/bin:${outside().PATH}` } };
}

/** A new git repository with the sources as they are now, and nothing built. */
export async function freshClone(cleanup: Cleanup): Promise<string> {
  const clone = await tempVolume(cleanup);
  const script = `git ls-files -z --cached --others --exclude-standard | tar --null --ignore-failed-read -cT - |
      (umask 077 && tar -xmC "$1" --no-same-permissions)
    cd "$1" && git init -q && git add -A
    git -c user.name=test -c user.email=test@example.invalid -c commit.gpgsign=false commit -qm sources`;
  await shell(script, {}, clone);
  return clone;
}

/** Builds packages as `make packages` does, and returns their directory. */
export async function buildPackages(cleanup: Cleanup, names: readonly string[], REPOSITORY = ""): Promise<string> {
  const out = path.join(await tempVolume(cleanup), "packages");
  await run([process.execPath, "dist/scripts/packages/main.js", out, ...names], {
    env: { ...process.env, REPOSITORY },
  });
  return out;
}

/**
 * Returns a directory with these packages, to read only. Where the runner lets files share what they build, it has the
 * packages of `everyPackage()`, and is built once.
 */
export async function builtPackages(cleanup: Cleanup, names: readonly string[]): Promise<string> {
  const shared = process.env.SAFEFILE_TEST_SHARED;
  if (!shared) return await buildPackages(cleanup, names, WEB_ADDRESS);
  const out = path.join(shared, "packages");
  // The directory appears only when all is built.
  const script = 'node=$1; shift; exec 9>"$1.lock"; flock 9; [ -d "$1" ] || "$node" dist/scripts/packages/main.js "$@"';
  await shell(script, { env: { ...process.env, REPOSITORY: WEB_ADDRESS } }, process.execPath, out, ...everyPackage());
  return out;
}

/** The names of the packages whose toolchains are here. */
export function everyPackage(): string[] {
  const others = languages().filter(({ name, missing }) => name in DECLARED && (ALL_REQUIRED || !missing));
  return ["server", "cli", "client", "archive", ...others.map(({ name }) => name)];
}

/** Prints the line that `make install-times` collects. */
export function report(t: TestContext, name: string, tookMs: number, sizeBytes: number): void {
  t.diagnostic(`installed: ${name} | ${(tookMs / 1_000).toFixed(1)} s | ${Math.round(sizeBytes / 1e6)} MB`);
}
