import { execFileSync, spawn } from "node:child_process";
import { rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import type { Cleanup } from "../support/cleanup.js";
import { ordinaryTemp } from "../support/ordinary-user.js";

/** A file system that stays frozen would leave processes that no signal can kill. */
const THAW_SECONDS_MAX = 120;

const run = (command: string, ...options: string[]): string =>
  execFileSync(command, options, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] }).trim();

/** What this machine lacks for freezing a file system. Undefined when it has everything. */
export function whyNoFreezing(): string | undefined {
  if (process.getuid?.() !== 0) return "freezing a file system needs root";
  for (const tool of ["losetup", "mkfs.ext4", "fsfreeze"]) {
    try {
      run("which", tool);
    } catch {
      return `${tool} is not installed`;
    }
  }
  return undefined;
}

/** A file system that can stop answering. A process that writes to it then waits in the kernel until it is thawed. */
export class Freezable {
  private constructor(readonly root: string) {}

  static make(cleanup: Cleanup, size = "512M"): Freezable {
    const base = ordinaryTemp(path.join(tmpdir(), "safefile-frozen-"));
    cleanup.defer(() => rmSync(base, { recursive: true, force: true }));
    const image = path.join(base, "image");
    const root = path.join(base, "volume");
    run("truncate", "-s", size, image);
    run("mkfs.ext4", "-qF", image);
    run("mkdir", root);
    const device = run("losetup", "-f", "--show", image);
    cleanup.defer(() => run("losetup", "-d", device));
    run("mount", device, root);
    cleanup.defer(() => run("umount", "-l", root));
    return new Freezable(root);
  }

  /** Freezes the file system until `thaw` or the end of the test. If this process is killed, it thaws after a while. */
  freeze(cleanup: Cleanup): void {
    run("fsfreeze", "-f", this.root);
    const rescue = spawn("sh", ["-c", `sleep ${THAW_SECONDS_MAX}; fsfreeze -u "$0"`, this.root], {
      detached: true,
      stdio: "ignore",
    });
    rescue.unref();
    cleanup.defer(() => {
      this.thaw();
      if (rescue.pid !== undefined) process.kill(-rescue.pid);
    });
  }

  thaw(): void {
    try {
      run("fsfreeze", "-u", this.root);
    } catch {
      // It was thawed before.
    }
  }
}
