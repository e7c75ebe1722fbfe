/**
 * The content store. A revision's `Content.body` says where its bytes are: inline in the journal record, in a separate
 * file called an object, or in a delta against another revision. The root of a chain of deltas is its first base that
 * can be read directly.
 */
import { createHash, hash } from "node:crypto";
import { BackupVersionError } from "../../errors/index.js";
import { ChunkSize } from "../../memory/chunk-size.js";
import { type Content, type ObjectBody, sameBytes } from "../../model/content.js";
import type { RevisionId } from "../../model/delta.js";
import { isOperationId, type OperationId } from "../../model/operation.js";
import { free, spend } from "../../model/spent-buffers.js";
import { throwIfCancelled } from "../../volume/cancellation.js";
import { linkOnce } from "../../volume/network/repeats.js";
import { sparseReader } from "../../volume/sparse-reader.js";
import { Originals, zeroBlocksIn } from "../../volume/store/originals.js";
import { codeOf, type Handle, type Name, succeeded, type Volume } from "../../volume/volume.js";
import { aroundRange, blockSumsOf, checkedBlocks } from "./block-sums.js";
import { DeltaChains, type RevisionContents, type RootReader } from "./chain.js";
import { ContentCorruptError } from "./corrupt.js";

/** The name of a sealed object ends with this. */
const SEALED = ".pack";

export { ContentCorruptError };

export type StoredBytes = Pick<Content, "sha256" | "sizeBytes" | "body">;

/**
 * Reads contents that compaction has moved into packs. A caller may hold a `Content` from before the move, whose `body`
 * names an object that is now deleted. Such a content is found, too.
 */
export interface PackedContents {
  /** Returns a number that grows when the packs change. */
  refresh(): Promise<number>;
  holds(content: Content): Promise<boolean>;
  /** Whether repeated deltas have fragmented a packed content so much that it is slow to read. */
  isScattered(content: Content): Promise<boolean>;
  /**
   * Checks each block, and the digest of a whole content unless `skipsDigest`. Throws ContentCorruptError, or
   * BACKUP_VERSION if retention has removed the revision meanwhile.
   */
  read(content: Content, from: number, to: number, skipsDigest?: boolean): AsyncIterable<Uint8Array>;
  /** The name below `.safefile/` of a file that has exactly this packed content, in the form of a sealed object. */
  fileOf(content: StoredBytes): Promise<string | undefined>;
}

/** Writes a sealed object from front to end. Disposing of it before `end` removes the file. */
export interface SealedWriter extends AsyncDisposable {
  write(bytes: Uint8Array): Promise<void>;
  /** Makes the file's bytes durable. */
  end(sha256: Uint8Array): Promise<unknown>;
}

/** Reads and writes "sealed" objects, which have the form in which the history keeps a large content for good. */
export interface Sealing {
  /** A larger content is sealed. */
  readonly plainBytesMax: number;
  create(name: string): Promise<SealedWriter>;
  /** Compares all blocks with their digests. False if the file is missing. Throws ContentCorruptError. */
  check(name: string, content: Content): Promise<boolean>;
  /** Checks each block. Returns "gone" if the file is missing, perhaps after some bytes. Throws ContentCorruptError. */
  read(name: string, content: Content, from: number, to: number): AsyncGenerator<Uint8Array, "gone" | undefined>;
}

/**
 * Stores the contents of revisions. Small ones are inline in their journal record. Larger ones are objects: files below
 * `objects/`. Compaction moves both into packs, apart from the largest objects, which are sealed and stay. A delta has only its literal bytes (`own`) in its record.
 *
 * An object is never a hard link to a live file that remains in the tree. A link would save the copy, but an in-place
 * write by another program, or a damaged block, would then corrupt the backup, too.
 */
export class Store {
  private readonly chains: DeltaChains;
  private readonly originals: Originals;

  constructor(
    private readonly volume: Volume,
    private readonly packed: PackedContents,
    private readonly contents: RevisionContents,
    readonly sealing: Sealing,
  ) {
    this.chains = new DeltaChains(contents);
    this.originals = new Originals(volume);
  }

  emptyCaches(): void {
    this.chains.clear();
  }

  /**
   * The length of the content's delta chain; "scattered" if the content is too fragmented or damaged to be a delta
   * base.
   */
  linksOf(content: Content): Promise<number | "scattered"> {
    return this.withChain(content, async (root, links) =>
      "object" in root.body && root.body.packed && (await this.packed.isScattered(root))
        ? ("scattered" as const)
        : links,
    ).catch((error: unknown) => {
      if (!(error instanceof ContentCorruptError || error instanceof BackupVersionError)) throw error;
      return "scattered";
    });
  }

  /**
   * Computes the block checksums for a new object that holds the bytes of `file`. `paths` is the number of paths in the
   * journal record, which share its space for checksums.
   */
  async sumsOf(file: Handle, sizeBytes: number, paths: number): Promise<Pick<ObjectBody, "sums">> {
    const chunks = readHandle(sparseReader(this.volume, file), 0, sizeBytes);
    const sums = await blockSumsOf(chunks, sizeBytes, paths);
    return sums ? { sums } : {};
  }

  /**
   * Whether the store has this content, so that it can be restored (I4). Checks only existence and size, not the bytes.
   */
  async holds(content: Content): Promise<boolean> {
    if ("inline" in content.body) return true;
    if ("own" in content.body)
      return await this.withChain(content, (root) => this.holds(root)).catch((error: unknown) => {
        if (!(error instanceof ContentCorruptError)) throw error;
        return false;
      });
    const stats = content.body.packed ? undefined : await this.volume.stat(this.objectName(content.body.object));
    if (!stats) return await this.packed.holds(content);
    return stats.type === "file" && (isSealed(content.body.object) || stats.sizeBytes === content.sizeBytes);
  }

  /** Reads all of a content, by its block checksums if it has them, which is faster. Throws ContentCorruptError. */
  async check(content: Content): Promise<void> {
    const { body, sizeBytes } = content;
    if ("object" in body && isSealed(body.object) && (await this.sealing.check(objectNameOf(body.object), content)))
      return;
    const chunks =
      "object" in body && body.sums
        ? checkedBlocks(
            this.readUnchecked(content, 0, sizeBytes),
            body.sums,
            0,
            () => new ContentCorruptError(`object ${body.object}`),
          )
        : this.read(content);
    for await (const _chunk of chunks);
  }

  /** Copies the file `source` into the store, durably, and returns the new object's name. */
  async put(operation: OperationId, suffix: string, source: Name): Promise<string> {
    const object = `${operation}.${suffix}`;
    await this.makeShard(object);
    await this.volume.copyDurably(source, this.objectName(object));
    return object;
  }

  /** Like `put` for a content above `sealing.plainBytesMax`. `fill` writes its bytes, and returns their digest. */
  async seal(operation: OperationId, suffix: string, fill: (to: SealedWriter) => Promise<Uint8Array>): Promise<string> {
    const object = `${operation}.${suffix}${SEALED}`;
    const shard = await this.makeShard(object);
    await using writer = await this.sealing.create(objectNameOf(object));
    await writer.end(await fill(writer));
    await this.volume.syncDirectory(shard);
    return object;
  }

  /** Copies the first `sizeBytes` of `file` into a sealed object. `onChunk` sees them, too, and must not keep them. */
  async copyInto(to: SealedWriter, file: Handle, sizeBytes: number, onChunk?: (chunk: Uint8Array) => void) {
    for await (const chunk of readHandle(sparseReader(this.volume, file), 0, sizeBytes)) {
      onChunk?.(chunk);
      await to.write(chunk);
      free(chunk);
    }
  }

  /**
   * Like `put`, but hard-links `source` instead of copying it, so it works on a full volume. Use it only for a file
   * that is being deleted, because a later write to `source` would also change the object.
   */
  async adopt(operation: OperationId, suffix: string, source: Name, form?: "sealed"): Promise<string> {
    const object = `${operation}.${suffix}${form ? SEALED : ""}`;
    const shard = await this.makeShard(object);
    await linkOnce(this.volume, source, this.objectName(object));
    try {
      await using file = await this.open(object);
      await file.sync();
      await this.volume.syncDirectory(shard);
    } catch (error) {
      await this.remove(object);
      throw error;
    }
    return object;
  }

  /**
   * The object that has exactly the bytes of `content`, if any. After a move or a change of attributes, that is the root
   * of the content's chain.
   */
  objectOf(content: Content): Promise<ObjectBody | undefined> {
    return this.withChain(content, async ({ body, sha256 }) =>
      "object" in body && sameBytes(sha256, content.sha256) ? body : undefined,
    ).catch((error: unknown) => {
      if (!(error instanceof ContentCorruptError || error instanceof BackupVersionError)) throw error;
      return undefined;
    });
  }

  /** Whether one file has exactly the bytes of `content`, so that `share` can link it. */
  async hasFile(content: Content): Promise<boolean> {
    const body = await this.objectOf(content);
    if (body && !body.packed && (await this.volume.stat(this.objectName(body.object)))) return true;
    return body !== undefined && (await this.packed.fileOf({ ...content, body })) !== undefined;
  }

  /**
   * Lets `operation` reuse the existing file of `content`, by durably hard-linking it under a new name. The old name
   * cannot be reused, because compaction deletes it when it packs the record of the operation that created it (H10).
   * Returns the new name, or undefined if the content has to be copied instead.
   */
  async share(operation: OperationId, suffix: string, content: StoredBytes): Promise<string | undefined> {
    const { body } = content;
    if (!("object" in body)) return undefined;
    const link = async (source: string | undefined, hasSeal: boolean): Promise<string | undefined> => {
      if (!source) return undefined;
      const object = `${operation}.${suffix}${hasSeal ? SEALED : ""}`;
      const shard = await this.makeShard(object);
      const linked = linkOnce(this.volume, this.volume.control(source), this.objectName(object));
      if (!(await succeeded(linked, ["ENOENT", "EMLINK", "EPERM"]))) return undefined;
      await this.volume.syncDirectory(shard);
      return object;
    };
    // A cached record still names its object after compaction has removed that.
    const own = body.packed ? undefined : await link(objectNameOf(body.object), isSealed(body.object));
    return own ?? (await link(await this.packed.fileOf(content), true));
  }

  private async makeShard(object: string): Promise<Name> {
    const shard = this.volume.control(`objects/${shardOf(object)}`);
    if (await succeeded(this.volume.makeDirectory(shard), ["EEXIST"]))
      await this.volume.syncDirectory(this.volume.control("objects"));
    return shard;
  }

  /** Opens an object for reading. Throws ENOENT when it is gone. */
  open(object: string): Promise<Handle> {
    return this.volume.openRead(this.objectName(object));
  }

  /** Removes an object that no record names. */
  async remove(object: string): Promise<void> {
    await succeeded(this.volume.unlink(this.objectName(object)), ["ENOENT"]);
  }

  /**
   * The bytes of `content` from `offset` on, `limit` at most. A read of all bytes compares the digest, and a range is
   * checked block by block. Throws ContentCorruptError, at the latest after the last chunk.
   */
  async *read(content: Content, offset = 0, limit = Number.POSITIVE_INFINITY): AsyncGenerator<Uint8Array> {
    const { body, sizeBytes } = content;
    const to = Math.min(sizeBytes, offset + limit);
    const from = Math.min(offset, to);
    if ("inline" in body) {
      if (!sameBytes(hash("sha256", body.inline, "buffer"), content.sha256))
        throw new ContentCorruptError("journal record");
      if (to > from) yield body.inline.subarray(from, to);
      return;
    }
    const isWhole = to - from === sizeBytes;
    if ("own" in body) {
      const chunks = this.readDelta(content, body.of, from, to);
      return yield* isWhole ? digested(chunks, content, "the revisions that it is a delta of") : chunks;
    }
    const where = `object ${body.object}`;
    if (body.packed) return yield* this.packed.read(content, from, to);
    if (isWhole) return yield* digested(this.readUnchecked(content, from, to), content, where);
    if (isSealed(body.object)) return yield* this.readUnchecked(content, from, to);
    // This object has no block checksums, so read all of it to verify its digest, and yield only the range (I9).
    if (!body.sums) return yield* partOf(this.read(content), from, to);
    const [start, end] = aroundRange(body.sums, from, to, sizeBytes);
    const damaged = () => new ContentCorruptError(where);
    const blocks = checkedBlocks(this.readUnchecked(content, start, end), body.sums, start, damaged);
    yield* partOf(blocks, from - start, to - start);
  }

  /**
   * Like `read` for a whole content, but skips the SHA-256 check of a packed content, to avoid hashing it twice. The
   * caller must verify the SHA-256 of the copy that it writes. Each block of a pack is still checked (I9).
   */
  readUndigested(content: Content): AsyncIterable<Uint8Array> {
    const { body, sizeBytes } = content;
    return "object" in body && body.packed ? this.packed.read(content, 0, sizeBytes, true) : this.read(content);
  }

  /** A whole content, with no check that would cost a pass over it. The caller must verify the SHA-256 of its copy. */
  readUnverified(content: Content): AsyncIterable<Uint8Array> {
    const { body, sizeBytes } = content;
    return "own" in body ? this.readDelta(content, body.of, 0, sizeBytes) : this.readUnchecked(content, 0, sizeBytes);
  }

  /** Reads a range without verifying an object's bytes. The caller must verify them. */
  private readUnchecked(content: Content, from: number, to: number): AsyncIterable<Uint8Array> {
    const { body } = content;
    if (!("object" in body)) return this.read(content, from, to - from);
    if (body.packed) return this.packed.read(content, from, to, true);
    const { object } = body;
    return isSealed(object) ? this.readSealed(content, object, from, to) : this.readObject(content, object, from, to);
  }

  /** Continues from the packs if compaction has removed the object's name. */
  private async *readSealed(content: Content, object: string, from: number, to: number): AsyncGenerator<Uint8Array> {
    await using chunks = this.sealing.read(objectNameOf(object), content, from, to);
    for (let position = from; ; ) {
      const { done, value } = await chunks.next();
      if (done) return value === "gone" ? yield* this.packed.read(content, position, to) : undefined;
      position += value.length;
      yield value;
    }
  }

  private async *readDelta(content: Content, id: RevisionId, from: number, to: number): AsyncGenerator<Uint8Array> {
    const readRoot: RootReader = (root, start, end) =>
      to - from === content.sizeBytes ? this.readUnchecked(root, start, end) : this.read(root, start, end - start);
    for (let position = from; ; ) {
      const generation = await this.packed.refresh();
      try {
        const chain = await this.chains.follow(id, content.sha256, generation);
        for await (const chunk of chain.read(position, to, readRoot)) {
          position += chunk.length;
          yield chunk;
        }
        return;
      } catch (error) {
        // A retry continues from `position`, so it requires that the bytes yielded so far are correct. They may not be
        // if the damage was detected only by the digest at the end of the root.
        if (error instanceof ContentCorruptError && error.isOfBytesRead) throw error;
        await this.throwUnlessOutdated(error, id, generation);
      }
    }
  }

  /** Runs `use` on the delta chain of a content, and retries if compaction has invalidated the chain. */
  private async withChain<T>(content: Content, use: (root: Content, links: number) => Promise<T>): Promise<T> {
    if (!("own" in content.body)) return await use(content, 0);
    for (const id = content.body.of; ; ) {
      const generation = await this.packed.refresh();
      try {
        const { root, links } = await this.chains.follow(id, content.sha256, generation);
        const result = await use(root, links);
        if (result !== false || (await this.packed.refresh()) === generation) return result;
      } catch (error) {
        await this.throwUnlessOutdated(error, id, generation);
      }
    }
  }

  /** Returns, so that the caller retries, if the packs have changed since `generation` (H6). Otherwise throws. */
  private async throwUnlessOutdated(error: unknown, id: RevisionId, generation: number): Promise<void> {
    if (!(error instanceof ContentCorruptError || error instanceof BackupVersionError)) throw error;
    if ((await this.packed.refresh()) !== generation) return;
    if (await this.contents.isRemoved(id)) throw new BackupVersionError({ path: id.path, revision: id.revision });
    throw error instanceof ContentCorruptError ? error : new ContentCorruptError("the base of a delta was removed");
  }

  /**
   * Reads an object, and continues from the pack if compaction has removed it. On a network volume even an open file
   * can vanish.
   */
  private async *readObject(
    content: Content,
    object: string,
    from: number,
    to: number,
    isHealed = false,
  ): AsyncGenerator<Uint8Array> {
    let position = from;
    try {
      await using open = await this.open(object);
      if ((await open.stat()).sizeBytes !== content.sizeBytes) throw new ContentCorruptError(`object ${object}`);
      let mayHeal = !isHealed;
      for await (const chunk of readHandle(sparseReader(this.volume, open), from, to)) {
        // Zeros may be those of a salvage. The digest would tell only after they were passed on.
        if (mayHeal && !zeroBlocksIn(chunk, position).next().done) {
          mayHeal = false;
          if (await this.originals.heal(objectNameOf(object), position, to))
            return yield* this.readObject(content, object, position, to, true);
        }
        position += chunk.length;
        yield chunk;
      }
    } catch (error) {
      if (codeOf(error) !== "ENOENT") throw error;
      yield* this.packed.read(content, position, to);
    }
  }

  private objectName(object: string): Name {
    return this.volume.control(objectNameOf(object));
  }
}

/** Passes `chunks` on, and compares them with the digest of `content` at their end. */
export async function* digested(
  chunks: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
  { sha256 }: Pick<Content, "sha256">,
  where: string,
): AsyncGenerator<Uint8Array> {
  const digest = createHash("sha256");
  for await (const chunk of chunks) {
    digest.update(chunk);
    yield chunk;
  }
  if (!sameBytes(digest.digest(), sha256)) throw new ContentCorruptError(where, true);
}

/** The bytes of `source` from `from` to `to`. Reads `source` to its end, because it may report damage only there. */
async function* partOf(source: AsyncIterable<Uint8Array>, from: number, to: number): AsyncGenerator<Uint8Array> {
  let position = 0;
  for await (const data of source) {
    const part = data.subarray(Math.max(0, from - position), Math.max(0, to - position));
    if (part.length > 0) yield part;
    position += data.length;
  }
}

export const isSealed = (object: string): boolean => object.endsWith(SEALED);

/** Whether a range of an object can be verified without reading all of it. */
export const hasBlockChecks = (body: ObjectBody): boolean => !!(body.packed ?? body.sums) || isSealed(body.object);

export const objectNameOf = (object: string): string => `objects/${shardOf(object)}/${object}`;

/**
 * Parses an object's name into the operation that created it and the index of the change in that operation's record.
 * Undefined for any other name.
 */
export function ownerOf(object: string): { operation: OperationId; part: number } | undefined {
  const [, operation = "", part] = /^(.+)\.([0-9]+)(?:x[0-9]+)?(?:\.pack)?$/.exec(object) ?? [];
  return isOperationId(operation) ? { operation, part: Number(part) } : undefined;
}

// An object's subdirectory: the last two digits of its operation's sequence number, which spread objects evenly.
const shardOf = (object: string): string => (object.split(".")[1] ?? "").slice(-2).padStart(2, "0");

/** The bytes of an open file from `from` to `to`, each chunk in a buffer of its own. It reads one chunk ahead. */
export async function* readHandle(handle: Pick<Handle, "read">, from: number, to: number): AsyncGenerator<Uint8Array> {
  using size = new ChunkSize();
  const readAt = async (position: number): Promise<Uint8Array> => {
    const chunk = Buffer.allocUnsafe(size.next(to - position));
    spend(chunk.length);
    throwIfCancelled(position - from);
    return chunk.subarray(0, await handle.read(chunk, position));
  };
  let ahead = from < to ? readAt(from) : undefined;
  try {
    for (let position = from; ahead; ) {
      const chunk = await ahead;
      ahead = undefined;
      if (chunk.length === 0) return;
      position += chunk.length;
      if (position < to) ahead = readAt(position);
      // The next iteration awaits `ahead` and throws its error. Prevent an unhandled rejection until then.
      ahead?.catch(() => undefined);
      yield chunk;
    }
  } finally {
    // Wait for the read-ahead. A consumer that stops early closes the file, and a pending read could then hit a reused
    // descriptor.
    await ahead?.catch(() => undefined);
  }
}

/** SHA-256 of the first `sizeBytes` bytes of an open file. */
export async function digestOf(handle: Handle, sizeBytes: number, signal?: AbortSignal): Promise<Buffer> {
  const digest = createHash("sha256");
  for await (const chunk of readHandle(handle, 0, sizeBytes)) {
    signal?.throwIfAborted();
    digest.update(chunk);
  }
  return digest.digest();
}
