import { execFileSync } from "node:child_process";
import { createReadStream, createWriteStream } from "node:fs";
import path from "node:path";
import { pipeline } from "node:stream/promises";
import { createGzip } from "node:zlib";

/** The time that npm gives each packed file. */
const MTIME = "1985-10-26T08:15:00Z";

/**
 * Packs a directory under its own name, and after it the entries `beside` it. The bytes depend on no clock, user, umask
 * or order of entries.
 */
export async function writeTarball(directory: string, file: string, ...beside: string[]): Promise<void> {
  const tar = `${directory}.tar`;
  const fixed = ["--format=gnu", "--sort=name", `--mtime=${MTIME}`, "--mode=u=rwX,go=rX,a-s"];
  const owner = ["--owner=0", "--group=0", "--numeric-owner"];
  execFileSync("tar", [
    "-cf",
    tar,
    ...fixed,
    ...owner,
    "-C",
    path.dirname(directory),
    path.basename(directory),
    ...beside,
  ]);
  // The lockfile pins Node and so its zlib; the host's gzip may be any version.
  await pipeline(createReadStream(tar), createGzip({ chunkSize: 1 << 20 }), createWriteStream(file));
}
