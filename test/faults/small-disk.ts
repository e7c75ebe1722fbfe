import { execFileSync } from "node:child_process";
import { closeSync, mkdirSync, openSync, rmSync, writeSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import type { Cleanup } from "../support/cleanup.js";
import { ordinaryTemp } from "../support/ordinary-user.js";
import type { FileSystem } from "./disk.js";

const MIB = 1024 * 1024;

const run = (command: string, ...options: string[]): string =>
  execFileSync(command, options, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] }).trim();

/**
 * The smallest size for each mkfs. With its usual layout a small btrfs would need 30,000 files to use up the metadata.
 */
const MADE = {
  // Root fills the disk. With blocks that are reserved for root, those that a replica frees would not be its to use.
  ext4: { sizeMiB: 64, options: ["-qF", "-m", "0"] },
  xfs: { sizeMiB: 300, options: ["-qf"] },
  btrfs: { sizeMiB: 64, options: ["-qf", "--mixed"] },
};

/** A small file system that can be filled to the last block or the last inode, and emptied again. */
export class SmallDisk {
  private readonly fillers: string;
  private files = 0;

  private constructor(readonly live: string) {
    this.fillers = path.join(live, "..fillers");
  }

  static make(
    cleanup: Cleanup,
    fileSystem: FileSystem,
    more: { mkfs?: string[]; mount?: string[]; sizeMiB?: number } = {},
  ): SmallDisk {
    const base = ordinaryTemp(path.join(tmpdir(), "safefile-small-"));
    cleanup.defer(() => rmSync(base, { recursive: true, force: true }));
    const image = path.join(base, "image");
    const { sizeMiB, options } = MADE[fileSystem];
    run("truncate", "-s", `${more.sizeMiB ?? sizeMiB}M`, image);
    run(`mkfs.${fileSystem}`, ...options, ...(more.mkfs ?? []), image);
    const live = path.join(base, "live");
    mkdirSync(live);
    const device = run("losetup", "-f", "--show", image);
    cleanup.defer(() => run("losetup", "-d", device));
    run("mount", ...(more.mount ?? []), device, live);
    cleanup.defer(() => run("umount", "-l", live));
    return new SmallDisk(live);
  }

  /**
   * Uses up all blocks and then all space for directory entries, or only the inodes. Repeats this until a sync frees
   * nothing more.
   */
  fill(what: "blocks" | "inodes"): void {
    this.prepare();
    const sizes = what === "inodes" ? [0] : [4 * MIB, MIB, MIB / 4, MIB / 16, MIB / 64, 4096, 2000, 0];
    for (let taken = 1; taken > 0; run("sync", "-f", this.live)) {
      taken = 0;
      for (const sizeBytes of sizes) while (this.take(sizeBytes)) taken += 1;
    }
  }

  /** Lets `fill` work on a file system that something else has nearly filled. */
  prepare(): void {
    mkdirSync(this.fillers, { recursive: true });
  }

  private take(sizeBytes: number): boolean {
    this.files += 1;
    const name = path.join(this.fillers, `${this.files}`.padStart(100, "0"));
    let fd: number | undefined;
    try {
      fd = openSync(name, "wx");
      return sizeBytes === 0 || writeSync(fd, Buffer.alloc(sizeBytes, 1)) === sizeBytes;
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== "ENOSPC") throw error;
      return false;
    } finally {
      if (fd !== undefined) closeSync(fd);
    }
  }

  /** Frees what `fill` used. */
  empty(): void {
    rmSync(this.fillers, { recursive: true, force: true });
    run("sync", "-f", this.live);
  }
}
