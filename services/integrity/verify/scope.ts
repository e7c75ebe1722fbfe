import { createHash } from "node:crypto";
import type { History } from "../../history/history.js";
import type { Manifest } from "../../history/manifest/manifest.js";
import { Packs } from "../../history/packs/packs.js";
import { readContentFile } from "../../history/packs/sealed-objects.js";
import type { Throttle } from "../../history/packs/throttle.js";
import type { Digested } from "../../model/content.js";
import type { FilePath } from "../../model/paths/path.js";
import type { Revisions } from "../../read/query/revisions.js";
import type { Journals } from "../../storage/journal/journals.js";
import type { JournalWriter } from "../../storage/journal/writer.js";
import { isSealed, readHandle, type Store } from "../../storage/objects/store.js";
import type { Batons } from "../../storage/protocol/batons.js";
import type { Incarnation } from "../../storage/protocol/incarnation.js";
import type { Resolver } from "../../storage/protocol/resolver.js";
import type { LostBatons } from "../../storage/recovery/lost-batons.js";
import type { Name, Volume } from "../../volume/volume.js";
import type { BadBlocks } from "../salvage/bad-blocks.js";
import type { SeenRevisions } from "./seen-revisions.js";
import type { SoundFiles } from "./sound-files.js";

/** What a verification works on. */
export interface VerifyDependencies {
  readonly volume: Volume;
  readonly incarnation: Incarnation;
  readonly writer: JournalWriter;
  readonly journals: Journals;
  readonly batons: Batons;
  readonly lostBatons: LostBatons;
  readonly resolver: Resolver;
  readonly revisions: Revisions;
  readonly history: History;
  readonly store: Store;
}

/** What one verification reads, and at which rate. */
export interface VerifyScope extends VerifyDependencies {
  readonly recordBytesMax: number;
  /** The path of the file or directory whose history is verified; "" for the whole store. */
  readonly tree: FilePath | "";
  readonly dryRun: boolean;
  /** Whether the replica has begun the run by itself. Such a run gives up no unreadable block. */
  readonly isUnattended?: boolean;
  readonly signal: AbortSignal;
  readonly throttle: Throttle;
  readonly badBlocks: BadBlocks;
  readonly sound: SoundFiles;
  readonly seen: SeenRevisions;
  /** The volume with zeros for the bad blocks of the store. Reads through it add them to `badBlocks`. */
  readonly zeroFilled: Volume;
  manifest(): Promise<Manifest>;
  /** Adds `sizeBytes` to the bytes read, and sleeps as needed to keep to the rate limit. */
  read(sizeBytes: number): Promise<void>;
  /**
   * Whether `path` lies in the verified tree. If so, `revisions` is added to the counts. `tookBaton` is false for a
   * change of a capture or of a large transaction.
   */
  takes(path: FilePath, revisions: number, tookBaton?: boolean): boolean;
}

/**
 * The error codes for a file that no longer exists. ESTALE means that the file was replaced while it was being read.
 */
export const GONE_OR_STALE = ["ENOENT", "ENOTDIR", "ESTALE"];

/** A reader of packs that has empty caches, and takes bad blocks for wrong bytes. */
export const freshPacks = ({ zeroFilled, history }: VerifyScope): Packs => new Packs(zeroFilled, history.packs);

export async function* readChunks(volume: Volume, name: Name, from = 0): AsyncGenerator<Uint8Array> {
  await using handle = await volume.openRead(name);
  yield* readHandle(handle, from, (await handle.stat()).sizeBytes);
}

/** The content in the object file `name`, which may be sealed. Throws the errors of the volume, and pack errors. */
export async function* readObject(packs: Packs, name: string, content: Digested, from = 0): AsyncGenerator<Uint8Array> {
  if (!isSealed(name)) return yield* readChunks(packs.volume, packs.volume.control(name), from);
  using reader = packs.fresh();
  yield* readContentFile(reader, name, content, from);
}

/** Whether `bytes` are those of `content`. */
export async function matches(
  scope: VerifyScope,
  content: Digested,
  bytes: AsyncIterable<Uint8Array>,
): Promise<boolean> {
  const digest = createHash("sha256");
  let sizeBytes = 0;
  for await (const part of bytes) {
    digest.update(part);
    sizeBytes += part.length;
    await scope.read(part.length);
    if (sizeBytes > content.sizeBytes) return false;
  }
  return digest.digest().equals(content.sha256);
}
