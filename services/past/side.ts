import { createHash } from "node:crypto";
import { RevisionCorruptError } from "../errors/index.js";
import type { Content } from "../model/content.js";
import { linkContent } from "../model/link.js";
import type { FilePath } from "../model/paths/path.js";
import { ContentCorruptError, type Store } from "../storage/objects/store.js";
import type { PastDependencies } from "./dependencies.js";
import { OvertakenReadError } from "./errors.js";
import { liveFile } from "./live-file.js";
import type { PastEntry } from "./state.js";

/**
 * One side of a diff: the attributes and bytes of a file or link. They come from a stored revision, or from the live
 * file if it has no revision.
 */
export interface DiffSide extends Omit<Content, "sha256" | "body"> {
  sha256(): Promise<Uint8Array>;
  /** Throws OvertakenReadError or RevisionCorruptError. */
  read(): AsyncIterable<Uint8Array>;
}

export async function sideOf({ volume, revisions, store }: PastDependencies, entry: PastEntry): Promise<DiffSide> {
  const { file, stamp = "" } = entry;
  const path = entry.path as FilePath;
  if (file.revision === 0 && !file.link) {
    const live = await liveFile(volume, path, stamp, () => new OvertakenReadError(path));
    const sha256 = async (): Promise<Uint8Array> => {
      const digest = createHash("sha256");
      for await (const bytes of live.read()) digest.update(bytes);
      return digest.digest();
    };
    return { ...live, sha256 };
  }
  const content = file.link
    ? linkContent(file.link, file.owner ?? { uid: 0, gid: 0 }, { systemXattrs: undefined })
    : ((entry.revision ?? (await revisions.find(path, file.revision))).content as Content);
  return {
    ...content,
    sha256: async () => content.sha256,
    read: () => readStoredContent(store, content, path, file.revision),
  };
}

/** The bytes of a stored content. Corruption is rethrown as RevisionCorruptError, which names the revision. */
export async function* readStoredContent(
  store: Store,
  content: Content,
  path: FilePath,
  revision: number,
  skipsDigest = false,
) {
  try {
    yield* skipsDigest ? store.readUndigested(content) : store.read(content);
  } catch (error) {
    if (!(error instanceof ContentCorruptError)) throw error;
    throw new RevisionCorruptError({ path, revision, where: error.where }, error);
  }
}
