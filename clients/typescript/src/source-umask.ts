import { ReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { Readable } from "node:stream";
import type { Pieces, UploadSource } from "./chunks.js";

/**
 * Calls `upload` with the umask that shuts out those who may not read the source, if that is a local file. A function
 * must be called to learn that, so its first result is kept for the first attempt that reads.
 */
export async function withSourceUmask<Result>(
  source: UploadSource,
  upload: (source: UploadSource, umask: number) => Promise<Result>,
): Promise<Result> {
  if (typeof source !== "function") return upload(source, await umaskOf(source));
  const unread: Pieces[] = [source()];
  // An early error must not end the process. The upload gets that error when it reads the stream.
  if (unread[0] instanceof Readable) unread[0].on("error", () => undefined);
  try {
    return await upload(() => unread.pop() ?? source(), await umaskOf(unread[0]));
  } finally {
    if (unread[0] instanceof Readable) unread[0].destroy();
  }
}

async function umaskOf(source: unknown): Promise<number> {
  // A stream that was made from a descriptor has no path.
  if (!(source instanceof ReadStream) || source.path === undefined) return 0;
  // If the file is missing, reading the stream reports so.
  source.on("error", () => undefined);
  const found = await stat(source.path).catch(() => undefined);
  if (found && !found.isFile()) return 0;
  const mode = found?.mode ?? 0;
  return (mode & 0o040 ? 0 : 0o070) | (mode & 0o004 ? 0 : 0o007);
}
