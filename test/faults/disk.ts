import { execFileSync } from "node:child_process";
import { readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import path from "node:path";
import type { Cleanup } from "../support/cleanup.js";
import { ordinaryTemp } from "../support/ordinary-user.js";

export type FileSystem = "ext4" | "xfs" | "btrfs";

const BYTES_FREE_MAX = 4 * 1024 ** 3;
const PAGE_BYTES = 4096;

/** Loop devices over files on XFS have sectors of 4 KiB. */
const MKFS = { ext4: ["-qF"], xfs: ["-qf", "-s", "size=4096"], btrfs: ["-qf"] } as const;

const run = (command: string, ...options: string[]): string =>
  execFileSync(command, options, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] }).trim();

/** What this machine lacks for simulated power cuts. Undefined when it has everything. */
export function whyNoDisk(fileSystem: FileSystem): string | undefined {
  if (process.getuid?.() !== 0) return "mounting images needs root";
  for (const tool of ["losetup", "mkfs.xfs", `mkfs.${fileSystem}`]) {
    try {
      run("which", tool);
    } catch {
      return `${tool} is not installed`;
    }
  }
  // The first mount of this file system would load its module, too.
  if (!knows(fileSystem))
    try {
      run("modprobe", fileSystem);
    } catch {
      return `this kernel has no ${fileSystem}`;
    }
  return undefined;
}

const knows = (fileSystem: FileSystem): boolean =>
  readFileSync("/proc/filesystems", "utf8").split(/\s+/).includes(fileSystem);

/** The content of a disk at the moment of a power cut. */
export interface Cut {
  /** Mounts the file system as the host finds it at its next start, and returns its path. */
  mount(cleanup: Cleanup): string;
  /** Cuts the power again while the file system is mounted. */
  cut(): Cut;
}

/**
 * A disk whose power can be cut: a file system in an image that lies on XFS. A reflink copy of the image has what the
 * disk holds at that instant: everything that was flushed, and nothing that was only in the page cache of the inner
 * file system.
 */
export class Disk {
  private readonly base: string;
  private cuts = 0;

  private constructor(private readonly fileSystem: FileSystem) {
    this.base = ordinaryTemp(path.join(tmpdir(), "safefile-disk-"));
  }

  static make(cleanup: Cleanup, fileSystem: FileSystem, sizeGib = 1): Disk {
    const disk = new Disk(fileSystem);
    cleanup.defer(() => rmSync(disk.base, { recursive: true, force: true }));
    const outer = disk.image("outer.img", `${3 + 3 * sizeGib}G`, "xfs");
    disk.mount(cleanup, outer, "outer");
    const inner = disk.image("outer/inner.img", `${sizeGib}G`, fileSystem);
    disk.mount(cleanup, inner, "live");
    return disk;
  }

  /** The path at which the file system is mounted. */
  get live(): string {
    return path.join(this.base, "live");
  }

  /** Copies the disk as it is at this instant. */
  cut(image = "inner.img"): Cut {
    this.cuts += 1;
    const name = `cut-${this.cuts}`;
    const copy = path.join(this.base, `outer/${name}.img`);
    run("cp", "--reflink=always", path.join(this.base, "outer", image), copy);
    return {
      mount: (cleanup) => {
        cleanup.defer(() => rmSync(copy));
        return this.mount(cleanup, copy, name);
      },
      cut: () => this.cut(`${name}.img`),
    };
  }

  /** Copies the disk with all that processes have written to it, as it is after a kill. */
  copy(): Cut {
    run("sync", "--file-system", this.live);
    return this.cut();
  }

  /**
   * Fills the outer file system. From now on, a write to a part of the disk that was never written fails when it is
   * flushed.
   */
  wearOut(): void {
    let pieces = 0;
    for (let sizeBytes = BYTES_FREE_MAX; sizeBytes >= PAGE_BYTES; )
      try {
        run("fallocate", "--length", `${sizeBytes}`, path.join(this.base, `outer/ballast-${pieces}`));
        pieces += 1;
      } catch {
        sizeBytes /= 2;
      }
  }

  private image(name: string, size: string, fileSystem: FileSystem): string {
    const file = path.join(this.base, name);
    run("truncate", "-s", size, file);
    run(`mkfs.${fileSystem}`, ...MKFS[fileSystem], file);
    return file;
  }

  private mount(cleanup: Cleanup, image: string, name: string): string {
    const at = path.join(this.base, name);
    run("mkdir", "-p", at);
    const device = run("losetup", "-f", "--show", "--direct-io=on", image);
    cleanup.defer(() => run("losetup", "-d", device));
    // A copy of an XFS image has the same UUID as the original.
    run("mount", ...(this.fileSystem === "xfs" && name !== "outer" ? ["-o", "nouuid"] : []), device, at);
    cleanup.defer(() => run("umount", "-l", at));
    return at;
  }
}
