import { randomBytes } from "node:crypto";
import * as real from "node:fs/promises";
import path from "node:path";

/** The file-system calls that checks make. Tests pass a disk that misbehaves. */
export type Disk = Pick<
  typeof real,
  | "chmod"
  | "copyFile"
  | "link"
  | "lstat"
  | "mkdir"
  | "open"
  | "readdir"
  | "readFile"
  | "rename"
  | "rm"
  | "rmdir"
  | "stat"
  | "statfs"
  | "truncate"
  | "unlink"
  | "utimes"
  | "writeFile"
>;

/** A temporary directory inside the examined one, in which the checks work. */
export class Scratch {
  private constructor(
    readonly dir: string,
    /** The examined directory. */
    readonly volume: string,
    readonly disk: Disk,
  ) {}

  static async make(volume: string, disk: Disk = real): Promise<Scratch> {
    const dir = path.join(volume, `.safefile-doctor-${randomBytes(6).toString("hex")}`);
    await disk.mkdir(dir, { mode: 0o700 });
    return new Scratch(dir, volume, disk);
  }

  /** The path of a file in the directory of a check. */
  at(check: string, ...names: string[]): string {
    return path.join(this.dir, check, ...names);
  }

  /** Makes the directory of a check. */
  async subdirectory(check: string): Promise<void> {
    await this.disk.mkdir(this.at(check), { recursive: true });
  }

  /** Removes everything that the checks made. */
  async [Symbol.asyncDispose](): Promise<void> {
    await real.rm(this.dir, { recursive: true, force: true, maxRetries: 3 });
  }
}
