import { constants } from "node:fs";
import { open, readlink, realpath, stat } from "node:fs/promises";
import path from "node:path";
import { rawTextOf } from "#services/model/paths/spelling.js";
import { unlessInterrupted } from "./interruption.js";
import { type LocalOptions, replaceLocal } from "./local-file.js";
import { onDisk } from "./names.js";

/** The destination that a local name from the command line resolves to. */
export interface LocalTarget {
  /** A file is replaced atomically. A stream (a named pipe, a device, an open descriptor) is written to. */
  readonly kind: "file" | "stream" | "stdout" | "directory";
  /** For a file, the name at the end of all symbolic links. */
  readonly path: string;
}

/** Linux's limit on symbolic links in one lookup. */
const LINKS_MAX = 40;
/** Where /dev/stdout and /dev/fd/3 lead, on Linux and on macOS. */
const DESCRIPTORS = /^\/(proc\/\d+(\/task\/\d+)?|dev)\/fd$/;

export async function targetOf(local: string): Promise<LocalTarget> {
  if (local === "-") return { kind: "stdout", path: local };
  const stats = await stat(onDisk(local)).catch((error: NodeJS.ErrnoException) => {
    if (error.code !== "ENOENT") throw error;
  });
  if (stats?.isDirectory() || local.endsWith("/")) return { kind: "directory", path: local };
  let name = local;
  for (let links = 0; links < LINKS_MAX; links++) {
    const directory = await realpath(onDisk(path.dirname(name)), "buffer").then(rawTextOf, () => undefined);
    if (directory === undefined) break;
    // A name such as /dev/fd/3 is written as a stream, even if it leads to a regular file. If that file were replaced
    // by a rename, the program that has it open would keep the old inode and never see the data.
    if (DESCRIPTORS.test(directory)) return { kind: path.basename(name) === "1" ? "stdout" : "stream", path: name };
    const link = await readlink(onDisk(name), "buffer").then(rawTextOf, () => undefined);
    if (link === undefined) break;
    // Do not use `path.join`: it removes ".." textually, which is wrong if the name before it is a symbolic link.
    name = path.isAbsolute(link) ? link : `${directory}/${link}`;
  }
  return stats && !stats.isFile() ? { kind: "stream", path: local } : { kind: "file", path: name };
}

/** Writes a file or a stream. A stream keeps its mode and its times. */
export async function writeTarget(
  target: LocalTarget,
  source: AsyncIterable<Uint8Array>,
  options: LocalOptions,
  signal: AbortSignal,
): Promise<void> {
  if (target.kind !== "stream") return await replaceLocal(target.path, source, options);
  const stats = await stat(onDisk(target.path));
  const flags = constants.O_WRONLY | constants.O_NOCTTY | (stats.isFile() ? constants.O_APPEND : 0);
  const handle = await unlessInterrupted(open(onDisk(target.path), flags), signal);
  try {
    for await (const data of source) {
      await unlessInterrupted(handle.writeFile(data), signal);
      await options.onBytes(data.length);
    }
    if (stats.isBlockDevice()) await handle.sync();
  } catch (error) {
    // Node's error for a failed write has no path, so add it for the message.
    if (error instanceof Error && "syscall" in error) Object.assign(error, { path: target.path });
    throw error;
  } finally {
    await unlessInterrupted(handle.close(), signal);
  }
}
