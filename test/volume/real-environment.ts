import { execFileSync } from "node:child_process";
import { mkdir, mkdtemp, rename, rm, symlink, writeFile } from "node:fs/promises";
import nodePath from "node:path";
import { PosixVolume } from "../../services/volume/posix.js";
import type { Cleanup } from "../support/cleanup.js";
import type { Environment, Outside } from "./environment.js";

/** A real volume in a new directory in `base`. */
export async function realEnvironment(
  cleanup: Cleanup,
  base: string,
  kind: "local" | "network" = "local",
): Promise<Environment> {
  const root = await mkdtemp(nodePath.join(base, "contract-"));
  const volume = cleanup.closing(await PosixVolume.open(root, kind, () => undefined));
  const at = (path: string): string => nodePath.join(root, path);
  const outside: Outside = {
    write: (path, content) => writeFile(at(path), content),
    symlink: (path, target) => symlink(target, at(path)),
    special: async (path) => void execFileSync("mkfifo", [at(path)]),
    makeDirectory: async (path) => void (await mkdir(at(path))),
    rename: (from, to) => rename(at(from), at(to)),
    remove: (path) => rm(at(path), { recursive: true }),
  };
  return { volume, outside, mayGive: process.getuid?.() === 0 };
}
