import { execFile } from "node:child_process";
import { chmod, mkdir, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath, pathToFileURL } from "node:url";
import { promisify } from "node:util";
import type { SafefileClient } from "@safefile/client";
import type { Cleanup } from "../support/cleanup.js";

/** The commits of the released versions. */
export const COMMITS = {
  "0.1.0": "acdffccb71624204cb78c252dec7afe6e8ef3d6a",
  "0.2.0": "a3f2ff7a0b3eb484ba26b39f459695fb18013559",
  "0.3.0": "e1e3aa183af696a3180c217f692fc40c65f2534c",
  "0.4.0": "8d89ae2c0ec07538711ceb778103a5b707cc9e4f",
  "0.5.0": "36f0379ced7f8e43728930bf78301ab92328d561",
  "0.6.0": "b0c686b4f1057951d874dfc11f8258e6e2f6e3ce",
  "0.7.0": "4685bf0a560f4e785c21c99c3b30138f7d3c2256",
  "0.8.0": "d89b3ca48a502deefabc7de8396061ceb9bb1d24",
};

const dist = fileURLToPath(new URL("../../", import.meta.url));
const root = path.dirname(path.resolve(dist));
const run = promisify(execFile);

/**
 * Compiles the server of a version, its TypeScript library, and further `modules` of its benchmarks. Returns the
 * server's main module, relative to dist/, or undefined without the git history.
 */
export async function releasedVersion(
  cleanup: Cleanup,
  version: keyof typeof COMMITS,
  modules: readonly string[] = [],
): Promise<string | undefined> {
  const top = await mkdtemp(path.join(tmpdir(), "safefile-first-version-"));
  cleanup.defer(() => rm(top, { recursive: true, force: true }));
  // Its replicas may run as another user.
  await chmod(top, 0o755);
  const archive = path.join(top, "sources.tar");
  const files = ["services", "clients/typescript", "proto", "package.json", "tsconfig.base.json"];
  if (modules.length > 0) files.push("bench", "test", "scripts");
  try {
    await run("git", ["-C", root, "archive", "--prefix=release/", "--output", archive, COMMITS[version], ...files]);
  } catch {
    return undefined;
  }
  await run("tar", ["-xf", archive, "-C", top]);
  const dir = path.join(top, "release");
  // Node looks in the inner directory first, so the server gets its own library, and all other packages from here.
  await symlink(path.join(root, "node_modules"), path.join(top, "node_modules"));
  await mkdir(path.join(dir, "node_modules/@safefile"), { recursive: true });
  await symlink("../../clients/typescript", path.join(dir, "node_modules/@safefile/client"));
  await compile(dir, ["clients/typescript/src/**/*.ts"], "clients/typescript/src", "clients/typescript/dist");
  await compile(dir, ["services/**/*.ts", ...modules], ".", "dist");
  return path.relative(dist, path.join(dir, "dist/services/main.js"));
}

async function compile(dir: string, include: string[], rootDir: string, outDir: string): Promise<void> {
  const compilerOptions = { rootDir, outDir, composite: false, incremental: false, declaration: false };
  const config = { extends: "./tsconfig.base.json", compilerOptions, include, exclude: ["**/*.test.ts"] };
  await writeFile(path.join(dir, "tsconfig.json"), JSON.stringify(config));
  await run(path.join(root, "node_modules/.bin/tsc"), ["-p", dir, "--noCheck"]);
}

/** The client class of the version whose server is `main`. It has today's type, but may lack today's functions. */
export async function releasedClient(main: string): Promise<typeof SafefileClient> {
  const index = path.join(dist, main, "../../../clients/typescript/dist/index.js");
  return (await import(pathToFileURL(index).href)).SafefileClient;
}
