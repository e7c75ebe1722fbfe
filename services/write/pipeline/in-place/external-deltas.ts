import { createHash, type Hash } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { metadataOf } from "../../../model/attributes/file-metadata.js";
import { type Content, sameBytes } from "../../../model/content.js";
import { addRun, baseRange, DELTA_CONTENT_BYTES_MIN, type Run } from "../../../model/delta.js";
import type { Operation } from "../../../model/operation-request.js";
import { ContentCorruptError, readHandle, type Store } from "../../../storage/objects/store.js";
import type { Head } from "../../../storage/protocol/heads.js";
import type { Outside } from "../../../volume/scan/consistent-read.js";
import { isUnchangedOrGrown } from "../../../volume/unchanged.js";
import { ignoreNotPlain, type LiveName, type Stat, unless, type Volume } from "../../../volume/volume.js";
import type { LogDigests } from "./log-digests.js";

/** A log as another program has left it. The store can read its content only once the record is in the journal. */
export interface ExternalDelta {
  readonly found: Outside;
  /** The state of SHA-256 at the end of that content. */
  readonly hash: Hash;
}

/**
 * Backs up a log to which another program has added lines, as a delta against the head. It reads all of it, because
 * only the digest proves that the older lines are unchanged.
 */
export class ExternalDeltas {
  constructor(
    private readonly volume: Volume,
    private readonly store: Store,
    private readonly digests: LogDigests,
    private readonly limits: { readonly recordBytesMax: number },
  ) {}

  /** The first `stat.sizeBytes` of the file, which may go on growing. Undefined if it has to be stored whole. */
  async of({ id, signal }: Operation, head: Head, live: LiveName, stat: Stat): Promise<ExternalDelta | undefined> {
    const { volume, limits } = this;
    const { path, revision, content, inPlace } = head.change;
    const { sizeBytes, mtimeNs } = stat;
    if (!content || content.link || stat.type !== "file" || stat.links > 1) return undefined;
    // The other program's lines may lie before those of the last append.
    const offset = inPlace?.offset ?? content.sizeBytes;
    if (sizeBytes < content.sizeBytes || sizeBytes - content.sizeBytes > limits.recordBytesMax / 4) return undefined;

    await using file = await unless(["ENOENT", "EACCES"], volume.openFollowed(live)).catch(ignoreNotPlain);
    if (!file) return undefined;
    const metadata = metadataOf(stat, await volume.extended(live));
    // The end is read first: a truncation before this read then shows in the digest of the older lines.
    const end = await buffer(readHandle(file, offset, sizeBytes));
    const hash = createHash("sha256");
    for await (const chunk of readHandle(file, 0, offset)) {
      signal.throwIfAborted();
      hash.update(chunk);
    }
    if (offset + end.length !== sizeBytes || !isUnchangedOrGrown(stat, await file.stat())) return undefined;
    const sharedBytes = await this.sharedBytesOf(content, hash, offset, end);
    if (sharedBytes < DELTA_CONTENT_BYTES_MIN || sizeBytes - sharedBytes > limits.recordBytesMax / 4) return undefined;
    if (!(await this.digests.of({ live, content, revision }, signal))) return undefined;

    const own = end.subarray(sharedBytes - offset);
    const runs: Run<"own">[] = baseRange(0, sharedBytes);
    addRun(runs, { source: "own", offset: 0, length: own.length });
    const delta = { deltaBase: { operation: head.record.operation, path, revision }, baseSha256: content.sha256, runs };
    const body = { own, delta, of: { operation: id, path, revision: revision + 1 } };
    const sha256 = hash.update(end).copy().digest();
    this.digests.advance(path, hash, sizeBytes);
    return { found: { content: { sha256, sizeBytes, ...metadata, body }, mtimeNs }, hash };
  }

  /** How much of `content` a file is proven to begin with. `hash` covers it up to `offset`, and `end` is the rest. */
  private async sharedBytesOf(content: Content, hash: Hash, offset: number, end: Uint8Array): Promise<number> {
    const completes = (bytes: Uint8Array) => sameBytes(hash.copy().update(bytes).digest(), content.sha256);
    if (completes(end.subarray(0, content.sizeBytes - offset))) return content.sizeBytes;
    try {
      return offset < content.sizeBytes && completes(await buffer(this.store.read(content, offset))) ? offset : 0;
    } catch (error) {
      if (error instanceof ContentCorruptError) return 0;
      throw error;
    }
  }
}
