import { parseMirrorUrl } from "../../config/mirror-url.js";
import { DirectoryStore } from "./directory-store.js";
import type { MirrorStore } from "./store.js";

/** Does not call the store yet. Throws the RangeError of `parseMirrorUrl`. */
export async function openStore(url: string, volumeRoot?: string): Promise<MirrorStore> {
  const location = parseMirrorUrl(url);
  if (location.kind === "directory") return new DirectoryStore(location, undefined, volumeRoot);
  // The client of S3 takes time and memory, which only its users should pay.
  const { S3Store } = await import("./s3-store.js");
  return new S3Store(location);
}
