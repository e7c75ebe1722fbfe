import { ReadStream } from "node:fs";
import { stat } from "node:fs/promises";
import { Readable } from "node:stream";
import type { Pieces, UploadSource } from "./chunks.js";

/** The options that pass on the mode of a local file. Empty for any other source. */
export type SourceMode = { readonly mode?: number; readonly keepRights?: true };

/**
 * Calls `use` with the mode of the source, if that is the stream of a local file. A function must be called to learn
 * that, so its first result is kept for the first attempt that reads.
 */
export async function withSourceMode<Result>(
  source: UploadSource,
  use: (source: UploadSource, mode: SourceMode) => Promise<Result>,
): Promise<Result> {
  if (typeof source !== "function") return use(source, await modeOf(source));
  const unread: Pieces[] = [source()];
  // An early error must not end the process. The reader of the stream gets that error.
  if (unread[0] instanceof Readable) unread[0].on("error", () => undefined);
  try {
    return await use(() => unread.pop() ?? source(), await modeOf(unread[0]));
  } finally {
    if (unread[0] instanceof Readable) unread[0].destroy();
  }
}

async function modeOf(source: unknown): Promise<SourceMode> {
  // A stream that was made from a descriptor has no path. Windows has no modes.
  if (!(source instanceof ReadStream) || source.path === undefined || process.platform === "win32") return {};
  // If the file is missing, reading the stream reports so. If it was deleted after it was opened, it counts as private.
  source.on("error", () => undefined);
  const found = await stat(source.path).catch(() => undefined);
  return found && !found.isFile() ? {} : { mode: (found?.mode ?? 0o600) & 0o777, keepRights: true };
}
