import { closeSync, fchmodSync, fsyncSync, ftruncateSync, futimesSync, openSync, rmSync, writeSync } from "node:fs";
import { secondsOf, withoutHoles } from "../local-file.js";
import { onDisk } from "../names.js";
import { stagedBeside } from "../staged-names.js";

/**
 * A local file under a temporary name. Its calls are synchronous: for a small file, a round trip to the thread pool
 * costs more than the call.
 */
export class StagedFile {
  readonly name: string;
  sizeBytes = 0;
  #writtenBytes = 0;
  #fd: number | undefined;

  constructor(into: string) {
    this.name = stagedBeside(into);
    this.#fd = openSync(onDisk(this.name), "wx", 0o600);
  }

  write(data: Uint8Array): void {
    for (const [piece, start] of withoutHoles(data, this.sizeBytes)) {
      for (let at = 0; at < piece.length; ) at += writeSync(this.#fd!, piece, at, piece.length - at, start + at);
      this.#writtenBytes = start + piece.length;
    }
    this.sizeBytes += data.length;
  }

  finish(mode: number, mtimeNs: bigint | undefined, flushes: boolean): void {
    const fd = this.#fd!;
    if (this.#writtenBytes < this.sizeBytes) ftruncateSync(fd, this.sizeBytes);
    fchmodSync(fd, mode);
    if (mtimeNs !== undefined) futimesSync(fd, secondsOf(mtimeNs), secondsOf(mtimeNs));
    if (flushes) fsyncSync(fd);
    this.#close();
  }

  discard(): void {
    try {
      this.#close();
    } catch {
      // A failed close does not matter, because the file is deleted.
    }
    rmSync(onDisk(this.name), { force: true });
  }

  #close(): void {
    const fd = this.#fd;
    this.#fd = undefined;
    if (fd !== undefined) closeSync(fd);
  }
}
