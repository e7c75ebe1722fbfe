import type { Config } from "../../config/config.js";
import { mirrorProblem } from "../../config/mirror.js";
import { parseMirrorUrl } from "../../config/mirror-url.js";
import { NamedFileError } from "../../config/named-files.js";
import { DirectoryStore } from "./directory-store.js";
import type { MirrorStore } from "./store.js";

/** Creates the storage backend for a mirror URL, without contacting it. Throws RangeError for an invalid URL. */
export async function openStore(url: string, volumeRoot?: string): Promise<MirrorStore> {
  const location = parseMirrorUrl(url);
  if (location.kind === "directory") return new DirectoryStore(location, undefined, volumeRoot);
  // Imported lazily: the S3 client costs startup time and memory.
  const { S3Store } = await import("./s3-store.js");
  return new S3Store(location);
}

/**
 * Like `openStore`, for the setting `mirrorUrl`. Returns undefined if it is unset, and throws NamedFileError if it is
 * invalid.
 */
export async function openMirrorStore(config: Config): Promise<MirrorStore | undefined> {
  const problem = mirrorProblem(config);
  if (problem) throw new NamedFileError("mirrorUrl", problem);
  return config.mirrorUrl === undefined ? undefined : await openStore(config.mirrorUrl, config.volumeRoot);
}
