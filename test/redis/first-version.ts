import { execFile } from "node:child_process";
import { chmod, mkdtemp, rm, symlink, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import path from "node:path";
import { fileURLToPath } from "node:url";
import { promisify } from "node:util";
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
};

const dist = fileURLToPath(new URL("../../", import.meta.url));
const root = path.dirname(path.resolve(dist));
const run = promisify(execFile);

/**
 * Compiles the server of a version. Returns its main module, relative to dist/, or undefined without the git history.
 */
export async function releasedVersion(cleanup: Cleanup, version: keyof typeof COMMITS): Promise<string | undefined> {
  const dir = await mkdtemp(path.join(tmpdir(), "safefile-first-version-"));
  cleanup.defer(() => rm(dir, { recursive: true, force: true }));
  // Its replicas may run as another user.
  await chmod(dir, 0o755);
  const archive = path.join(dir, "sources.tar");
  const files = ["services", "package.json", "tsconfig.base.json"];
  try {
    await run("git", ["-C", root, "archive", "--output", archive, COMMITS[version], ...files]);
  } catch {
    return undefined;
  }
  await run("tar", ["-xf", archive, "-C", dir]);
  // From 0.3.0 on, the messages of the API are those of the client, to which later versions only add.
  for (const name of ["node_modules", "clients", "proto"]) await symlink(path.join(root, name), path.join(dir, name));
  const compilerOptions = { rootDir: ".", outDir: "dist", composite: false, incremental: false, declaration: false };
  const include = ["services/**/*.ts"];
  const exclude = ["**/*.test.ts"];
  const config = { extends: "./tsconfig.base.json", compilerOptions, include, exclude };
  await writeFile(path.join(dir, "tsconfig.json"), JSON.stringify(config));
  await run(path.join(root, "node_modules/.bin/tsc"), ["-p", dir, "--noCheck"]);
  return path.relative(dist, path.join(dir, "dist/services/main.js"));
}

export const firstVersion = (cleanup: Cleanup): Promise<string | undefined> => releasedVersion(cleanup, "0.1.0");
