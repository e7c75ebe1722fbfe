import { execFileSync } from "node:child_process";
import { existsSync } from "node:fs";
import { readdir, readFile, rename, rm, writeFile } from "node:fs/promises";
import path from "node:path";
import type { Tamper } from "../../support/core.js";

const OTHER_BOOT = "00000000-0000-4000-8000-000000000000";
/** Directories whose names are durable as soon as they are written, so they survive every cut. */
const ALWAYS_DURABLE = ["journal", "checkpoints", "incarnations", "closed", "generations"];

const copy = (source: string, target: string): void => {
  execFileSync("cp", ["-a", source, target]);
};

/** Makes everything on the volume look as if it came from an earlier boot of the host. */
export async function pretendReboot(volume: string): Promise<void> {
  const control = path.join(volume, ".safefile");
  for (const name of await readdir(path.join(control, "generations"))) {
    const number = name.slice(0, name.indexOf("."));
    await rename(path.join(control, "generations", name), path.join(control, "generations", `${number}.${OTHER_BOOT}`));
  }
  for (const directory of ["incarnations", "closed"])
    for (const name of await readdir(path.join(control, directory))) {
      const file = path.join(control, directory, name);
      const text = await readFile(file, "utf8");
      await writeFile(file, text.replace(/"bootId":"[^"]*"/, `"bootId":"${OTHER_BOOT}"`));
    }
}

/**
 * A volume on a disk that keeps nothing longer than it must. After a cut, everything is as it was at the last sync of
 * the whole file system, except for what is always synced on its own.
 */
export class ForgetfulDisk {
  private copies = 0;
  private isRemoved = false;

  constructor(private readonly root: string) {}

  get synced(): string {
    return `${this.root}-synced`;
  }

  /** Keeps the present state of the volume for the next cut. */
  sync(): void {
    // A flush that a core began in the background may end after the test.
    if (this.isRemoved) return;
    execFileSync("rm", ["-rf", this.synced]);
    copy(this.root, this.synced);
  }

  /** Makes a core sync this disk instead of the real one. */
  get tamper(): Tamper {
    return {
      syncAll: async (real) => {
        await real.syncAll();
        this.sync();
      },
    };
  }

  /** Cuts the power. Returns a copy of the volume as the next boot finds it. */
  async cut(): Promise<string> {
    this.copies += 1;
    const found = `${this.root}-cut-${this.copies}`;
    copy(this.synced, found);
    for (const name of ALWAYS_DURABLE) {
      await rm(path.join(found, ".safefile", name), { recursive: true, force: true });
      const source = path.join(this.root, ".safefile", name);
      if (existsSync(source)) copy(source, path.join(found, ".safefile", name));
    }
    await pretendReboot(found);
    return found;
  }

  async remove(): Promise<void> {
    this.isRemoved = true;
    for (let at = 1; at <= this.copies; at++) await rm(`${this.root}-cut-${at}`, { recursive: true, force: true });
    await rm(this.synced, { recursive: true, force: true });
  }
}
