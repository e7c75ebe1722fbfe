import fs from "node:fs";
import { baseNameOf, type FilePath, parentOf } from "../../model/path.js";
import { CREATE, openBeneathNow, writeBackNow } from "../native.js";
import { fillNow, lookNow, releaseNow, rightsNow, statNow, unlessCode, writeNow } from "../now.js";
import { secondsOf, toStat } from "../stat.js";
import { DurabilityError, type Inspected, type Name, type Stat } from "../volume.js";
import type { Disk, DiskFile, DiskLive } from "./disk.js";
import type { Draft } from "./jobs.js";

/** Runs a call whose failure may mean that written bytes are lost. */
function surely(call: (fd: number) => void, fd: number): void {
  try {
    call(fd);
  } catch (error) {
    throw new DurabilityError(error);
  }
}

export class DirectFile implements DiskFile {
  constructor(readonly fd: number) {}

  fill(bytes: Uint8Array, { mode, mtimeNs, owner }: Omit<Draft, "bytes">): Inspected {
    return fillNow(this.fd, { bytes, mode, owner, seconds: secondsOf(mtimeNs) });
  }

  writeBack(): void {
    surely(writeBackNow, this.fd);
  }

  stat(): Stat {
    return statNow(this.fd);
  }

  close(): void {
    surely(fs.closeSync, this.fd);
  }
}

export class DirectLive implements DiskLive {
  readonly at: string;

  constructor(
    readonly directory: number,
    name: string,
  ) {
    this.at = `/proc/self/fd/${directory}/${name}`;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    releaseNow(this.directory);
  }
}

/** A local volume by synchronous calls, for the volume's thread. */
export class DirectDisk implements Disk<DirectFile, DirectLive> {
  readonly kind = "local";

  constructor(
    private readonly root: number,
    private readonly controlDirectory: number,
  ) {}

  control(name: string): Name {
    return { at: `/proc/self/fd/${this.controlDirectory}/${name}` };
  }

  /** The error does not say what is in the way. `Volume.locate` finds that out when the call is made again. */
  locate(path: FilePath): DirectLive {
    const directory = openBeneathNow(this.root, parentOf(path) || ".");
    if (directory === undefined) throw new Error("the directory cannot be opened");
    return new DirectLive(directory, baseNameOf(path));
  }

  find(path: FilePath) {
    const live = this.locate(path);
    try {
      return { live, stat: this.stat(live) };
    } catch (error) {
      releaseNow(live.directory);
      throw error;
    }
  }

  rights(directory: FilePath | "") {
    return rightsNow(this.root, directory || ".");
  }

  create({ at }: Name, mode: number): DirectFile {
    return new DirectFile(fs.openSync(at, CREATE, mode));
  }

  createWith(name: Name, content: string): void {
    const file = this.create(name, 0o600);
    try {
      writeNow(file.fd, Buffer.from(content));
    } finally {
      file.close();
    }
  }

  rename(source: Name, target: Name): void {
    fs.renameSync(source.at, target.at);
  }

  link(source: Name, target: Name): void {
    fs.linkSync(source.at, target.at);
  }

  unlink({ at }: Name): void {
    fs.unlinkSync(at);
  }

  makeDirectory({ at }: Name): void {
    fs.mkdirSync(at, 0o700);
  }

  removeDirectory({ at }: Name): void {
    fs.rmdirSync(at);
  }

  stat({ at }: Name): Stat | undefined {
    const found = lookNow(at);
    return found && toStat(found);
  }

  list({ at }: Name): string[] | undefined {
    return unlessCode(["ENOENT"], () => fs.readdirSync(at));
  }
}
