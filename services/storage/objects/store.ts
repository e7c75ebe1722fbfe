import { createHash } from "node:crypto";
import { type Content, sameBytes } from "../../model/content.js";
import { isOperationId, type OperationId } from "../../model/operation.js";
import { codeOf, type Handle, type Name, succeeded, type Volume } from "../../volume/volume.js";

const CHUNK_BYTES = 256 * 1024;

/** A stored content is missing, or does not read back as it was written (I9). */
export class ContentCorruptError extends Error {
  constructor(readonly where: string) {
    super(`the stored content does not read back as it was written: ${where}`);
    this.name = "ContentCorruptError";
  }
}

/** The contents that compaction has moved into packs, also those whose body still names an object. */
export interface PackedContents {
  holds(content: Content): Promise<boolean>;
  /** Throws ContentCorruptError, or BACKUP_VERSION if retention has removed the revision meanwhile. */
  read(content: Content, from: number, to: number): AsyncIterable<Uint8Array>;
}

/**
 * Keeps the contents of revisions. Small ones are in their journal record. Larger ones are objects: files below
 * `objects/`, never linked to a live file that stays, so that a program that writes into one cannot change them.
 * Compaction moves both into packs.
 */
export class Store {
  constructor(
    private readonly volume: Volume,
    private readonly packed: PackedContents,
  ) {}

  /** Whether a revision with this content can be restored, as far as the name and size of its object tell (I4). */
  async holds(content: Content): Promise<boolean> {
    if ("inline" in content.body) return true;
    const stats = content.body.packed ? undefined : await this.volume.stat(this.objectName(content.body.object));
    if (!stats) return await this.packed.holds(content);
    return stats.type === "file" && stats.sizeBytes === content.sizeBytes;
  }

  /** Copies the file `source` into the store, durably, and returns the new object's name. */
  async put(operation: OperationId, suffix: string, source: Name): Promise<string> {
    const object = `${operation}.${suffix}`;
    await this.makeShard(object);
    await this.volume.copyDurably(source, this.objectName(object));
    return object;
  }

  /** Gives the file `source` a durable name in the store, which takes no room. Only for a file that is being deleted. */
  async adopt(operation: OperationId, suffix: string, source: Name): Promise<string> {
    const object = `${operation}.${suffix}`;
    const shard = await this.makeShard(object);
    await this.volume.link(source, this.objectName(object));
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
   * Gives the object of `body` a second, durable name that belongs to `operation`: compaction removes an object with
   * the record of the operation in its name (H10). Undefined when the content has to be copied instead.
   */
  async share(operation: OperationId, suffix: string, body: Content["body"]): Promise<string | undefined> {
    if ("inline" in body || body.packed) return undefined;
    const object = `${operation}.${suffix}`;
    const shard = await this.makeShard(object);
    const linked = this.volume.link(this.objectName(body.object), this.objectName(object));
    if (!(await succeeded(linked, ["ENOENT", "ESTALE", "EMLINK", "EPERM"]))) return undefined;
    await this.volume.syncDirectory(shard);
    return object;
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
   * The bytes of `content` from `offset` on, `limit` at most. Only a read of all bytes compares the digest. Throws
   * ContentCorruptError after the last chunk, or before the first when the object is missing or has another size.
   */
  async *read(content: Content, offset = 0, limit = Number.POSITIVE_INFINITY): AsyncGenerator<Uint8Array> {
    const end = Math.min(content.sizeBytes, offset + limit);
    const digest = createHash("sha256");
    if ("inline" in content.body) {
      const bytes = content.body.inline;
      if (!sameBytes(digest.update(bytes).digest(), content.sha256)) throw new ContentCorruptError("journal record");
      if (end > offset) yield bytes.subarray(offset, end);
      return;
    }
    const { object, packed } = content.body;
    const from = Math.min(offset, end);
    for await (const chunk of packed
      ? this.packed.read(content, from, end)
      : this.readObject(content, object, from, end)) {
      digest.update(chunk);
      yield chunk;
    }
    const whole = offset === 0 && end === content.sizeBytes;
    if (whole && !sameBytes(digest.digest(), content.sha256)) throw new ContentCorruptError(`object ${object}`);
  }

  /** Goes on in the pack when the object is gone, which on a network volume also happens to one that is open. */
  private async *readObject(content: Content, object: string, from: number, to: number): AsyncGenerator<Uint8Array> {
    let position = from;
    try {
      await using open = await this.open(object);
      if ((await open.stat()).sizeBytes !== content.sizeBytes) throw new ContentCorruptError(`object ${object}`);
      for await (const chunk of readHandle(open, from, to)) {
        position += chunk.length;
        yield chunk;
      }
    } catch (error) {
      const code = codeOf(error);
      if (code !== "ENOENT" && !(code === "ESTALE" && (await this.packed.holds(content)))) throw error;
      yield* this.packed.read(content, position, to);
    }
  }

  private objectName(object: string): Name {
    return this.volume.control(objectNameOf(object));
  }
}

export const objectNameOf = (object: string): string => `objects/${shardOf(object)}/${object}`;

/** The operation that made an object, and the index of its change in the record; undefined for other names. */
export function ownerOf(object: string): { operation: OperationId; part: number } | undefined {
  const [, operation = "", part] = /^(.+)\.([0-9]+)(?:x[0-9]+)?$/.exec(object) ?? [];
  return isOperationId(operation) ? { operation, part: Number(part) } : undefined;
}

// The last two digits of the sequence spread the objects of one incarnation evenly.
const shardOf = (object: string): string => (object.split(".")[1] ?? "").slice(-2).padStart(2, "0");

/** The bytes of an open file from `from` to `to`, each chunk in a buffer of its own. It reads one chunk ahead. */
export async function* readHandle(handle: Handle, from: number, to: number): AsyncGenerator<Uint8Array> {
  const readAt = async (position: number): Promise<Uint8Array> => {
    const chunk = Buffer.allocUnsafe(Math.min(CHUNK_BYTES, to - position));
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
      // The `await` above reports a failure. Until then it must not count as an unhandled rejection.
      ahead?.catch(() => undefined);
      yield chunk;
    }
  } finally {
    // A consumer that stops early closes the file. Its descriptor must not be used again while a read is under way.
    await ahead?.catch(() => undefined);
  }
}

/** SHA-256 of the first `sizeBytes` bytes of an open file. */
export async function digestOf(handle: Handle, sizeBytes: number): Promise<Buffer> {
  const digest = createHash("sha256");
  for await (const chunk of readHandle(handle, 0, sizeBytes)) digest.update(chunk);
  return digest.digest();
}
