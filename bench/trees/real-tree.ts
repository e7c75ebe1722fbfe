import { mkdirSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import path from "node:path";
import { fileURLToPath } from "node:url";

/**
 * A larger tree consists of several copies of so many files, and a smaller one of a sample. So all sizes have one mix.
 */
export const FILES_USUAL = 8_000;
/** A few larger files would decide the result. */
const BYTES_MAX = 4 * 1024 * 1024;
/** A sample takes so many neighbours at a time, so that its directories are as full as those of the whole. */
const NEIGHBOURS = 25;

/** A sample of the installed packages: most are small, and so are their directories. */
export class RealTree {
  private readonly files: readonly (readonly [name: string, bytes: Buffer])[];
  private copies = 0;

  constructor() {
    const packages = fileURLToPath(new URL("../../../node_modules", import.meta.url));
    const names = readdirSync(packages, { recursive: true, withFileTypes: true })
      .flatMap((entry) => (entry.isFile() ? path.join(entry.parentPath, entry.name) : []))
      .filter((name) => statSync(name).size <= BYTES_MAX)
      .sort();
    this.files = sampleOf(names, FILES_USUAL).map((name) => [path.relative(packages, name), readFileSync(name)]);
  }

  /** Writes `count` files below `root`. Returns their size, and the path of one. */
  write(root: string, count: number): { sizeBytes: number; file: string } {
    const written = { sizeBytes: 0, file: "" };
    for (let done = 0; done < count; done += this.files.length) {
      // Each copy swaps the values of bytes in its own way. It then compresses as well as the original, and a store
      // finds none of it again.
      const mask = this.copies++ % 256;
      for (const [name, bytes] of sampleOf(this.files, count - done)) {
        written.file = path.join(root, `${done}`, name);
        written.sizeBytes += bytes.length;
        mkdirSync(path.dirname(written.file), { recursive: true });
        writeFileSync(written.file, masked(bytes, mask));
      }
    }
    return written;
  }
}

function sampleOf<Each>(all: readonly Each[], count: number): readonly Each[] {
  if (count >= all.length) return all;
  const runs = Math.ceil(count / NEIGHBOURS);
  const startOf = (run: number): number => Math.floor((run * all.length) / runs);
  return Array.from({ length: runs }, (_, run) => all.slice(startOf(run), startOf(run + 1)).slice(0, NEIGHBOURS))
    .flat()
    .slice(0, count);
}

function masked(bytes: Buffer, mask: number): Buffer {
  const copy = Buffer.allocUnsafe(bytes.length);
  for (let at = 0; at < bytes.length; at++) copy[at] = (bytes[at] as number) ^ mask;
  return copy;
}
