import { randomBytes } from "node:crypto";
import type { Stats } from "node:fs";
import { type FileHandle, mkdir, open, readdir, realpath, rename, rmdir, stat, unlink } from "node:fs/promises";
import path from "node:path";
import { decodeTime, isValid, ulid } from "ulid";
import type { DirectoryLocation } from "../../config/mirror-url.js";
import { spend } from "../../model/spent-buffers.js";
import { codeOf, succeeded, unless } from "../../volume/volume.js";
import {
  type Doing,
  MirrorFileMissingError,
  MirrorFileUnreadableError,
  type MirrorStore,
  MirrorStoreError,
  type StoredFile,
} from "./store.js";

const DRAFTS = "drafts";
const SPARE = "spare";
const CHUNK_BYTES = 1024 * 1024;
/** A file being written is fsynced each time it has grown by this many bytes, so that no single fsync takes long. */
const UNSYNCED_BYTES_MAX = 32 * 1024 * 1024;
/** The timeout for one file system call. A call that exceeds it counts as hung. */
const CALL_MS_MAX = 60_000;

type Call = <T>(work: () => Promise<T>) => Promise<T>;

/**
 * A mirror in a directory. The directory must already exist. If it were created on demand, a missing mount would go
 * unnoticed, and the mirror would fill the underlying disk.
 */
export class DirectoryStore implements MirrorStore {
  readonly url: string;
  private readonly root: string;
  /**
   * The number of hung calls. Each blocks a thread of the pool that the volume also uses. To keep the pool from being
   * exhausted, new calls fail at once while any call is hung.
   */
  private hung = 0;

  constructor(
    location: DirectoryLocation,
    private readonly callMsMax = CALL_MS_MAX,
    private readonly volumeRoot?: string,
  ) {
    ({ url: this.url, directory: this.root } = location);
  }

  async put(key: string, chunks: AsyncIterable<Uint8Array>, signal?: AbortSignal): Promise<void> {
    const call = this.calls("written", signal);
    const draft = this.at(`${DRAFTS}/${ulid()}`);
    const file = this.at(key);
    await call(() => this.makeParents(`${DRAFTS}/`));
    const handle = await call(() => open(draft, "wx", 0o600));
    try {
      let unsyncedBytes = 0;
      for await (const chunk of chunks) {
        await call(() => handle.writeFile(chunk));
        unsyncedBytes += chunk.length;
        if (unsyncedBytes < UNSYNCED_BYTES_MAX) continue;
        await call(() => handle.datasync());
        unsyncedBytes = 0;
      }
      await call(() => handle.sync());
      await call(() => handle.close());
      await call(() => this.makeParents(key));
      await call(() => rename(draft, file));
      await call(() => sync(path.dirname(file)));
    } catch (error) {
      release(handle);
      // If the temporary file is left behind, `removeDrafts` removes it later.
      if (!signal?.aborted) await call(() => unlink(draft)).catch(() => undefined);
      throw error;
    }
  }

  async *get(key: string, signal?: AbortSignal): AsyncGenerator<Uint8Array> {
    const call = this.calls("read", signal);
    const handle = await call(() => this.unlessMissing(open(this.at(key))));
    if (!handle) throw new MirrorFileMissingError(key);
    try {
      const { size } = await call(() => handle.stat());
      for (let position = 0; position < size; ) {
        const chunk = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, size - position));
        const { bytesRead } = await call(() => handle.read(chunk, 0, chunk.length, position));
        if (bytesRead === 0) return;
        position += bytesRead;
        spend(bytesRead);
        yield chunk.subarray(0, bytesRead);
      }
    } catch (error) {
      const isBadSector = error instanceof MirrorStoreError && codeOf(error.cause) === "EIO";
      throw isBadSector ? new MirrorFileUnreadableError(this.url, key, false) : error;
    } finally {
      release(handle);
    }
  }

  async stat(key: string, signal?: AbortSignal): Promise<StoredFile | undefined> {
    const stats = await this.calls("read", signal)(() => this.unlessMissing(stat(this.at(key))));
    return stats && fileOf(key, stats);
  }

  async *list(directory: string, signal?: AbortSignal, afterKey = ""): AsyncGenerator<StoredFile> {
    const call = this.calls("listed", signal);
    for (const name of (await call(() => this.unlessMissing(readdir(this.at(directory))))) ?? []) {
      const key = `${directory}/${name}`;
      if (key <= afterKey && !afterKey.startsWith(`${key}/`)) continue;
      const stats = await call(() => unless(["ENOENT", "ESTALE"], stat(this.at(key))));
      if (stats?.isDirectory()) yield* this.list(key, signal, afterKey);
      else if (stats) yield fileOf(key, stats);
    }
  }

  async remove(key: string, signal?: AbortSignal): Promise<void> {
    const call = this.calls("cleaned", signal);
    const directory = path.dirname(this.at(key));
    await call(() => this.unlessMissing(unlink(this.at(key))));
    // Make the delete durable. After a power cut, a manifest must not reappear without its files, and a purged pack
    // must not reappear at all.
    await call(() => this.unlessMissing(sync(directory)));
    if (key.split("/").length > 2) await call(() => succeeded(rmdir(directory), ["ENOENT", "ENOTEMPTY", "EEXIST"]));
  }

  async removeDrafts(beforeMs: number, signal?: AbortSignal): Promise<void> {
    for await (const { key } of this.list(DRAFTS, signal)) {
      const name = path.basename(key);
      if (isValid(name) && decodeTime(name) < beforeMs) await this.remove(key, signal);
    }
  }

  async keepSpare(sizeBytes: number, signal?: AbortSignal): Promise<void> {
    if (sizeBytes === 0) return await this.remove(SPARE, signal);
    const call = this.calls("written", signal);
    let heldBytes = (await this.stat(SPARE, signal))?.sizeBytes ?? 0;
    if (heldBytes >= sizeBytes) return;
    const handle = await call(() => open(this.at(SPARE), "a", 0o600));
    try {
      // Random bytes, since zeros would reserve no space on a compressing file system.
      for (; heldBytes < sizeBytes; heldBytes += CHUNK_BYTES)
        await call(() => handle.writeFile(randomBytes(CHUNK_BYTES)));
    } finally {
      // Wait for the close: deleting an open file would not free its space.
      await call(() => handle.close()).catch(() => release(handle));
    }
  }

  /**
   * Whether the mirror directory was never created, as opposed to being unmounted. True if its parent directory is not
   * empty, but has no entry of that name. A missing mount would leave the parent empty, or leave a dangling symlink.
   */
  async isNotMadeYet(): Promise<boolean> {
    const call = this.calls("listed", undefined);
    const beside = (await call(() => unless(["ENOENT"], readdir(path.dirname(this.root))))) ?? [];
    return beside.length > 0 && !beside.includes(path.basename(this.root));
  }

  close(): void {
    // Nothing to do: this store keeps no file open between calls.
  }

  private at(key: string): string {
    return path.join(this.root, key);
  }

  private async makeParents(key: string): Promise<void> {
    await this.assertElsewhere();
    let parent = this.root;
    for (const part of key.split("/").slice(0, -1)) {
      const directory = path.join(parent, part);
      if (await this.unlessMissing(succeeded(mkdir(directory, 0o700), ["EEXIST"]))) await sync(parent);
      parent = directory;
    }
  }

  /**
   * Throws if the mirror resolves to a path inside the volume. The validation of the settings compares only path
   * strings, and so misses symlinks. They are resolved here, because only here does a timeout guard against a hung file
   * system.
   */
  private async assertElsewhere(): Promise<void> {
    const real = this.volumeRoot && (await this.unlessMissing(realpath(this.root)));
    if (real && path.relative(await realpath(this.volumeRoot as string), real).split("/")[0] !== "..")
      throw new Error("it lies within the volume, and would be lost with it");
  }

  /** Undefined for a missing file. Throws if the mirror's root directory itself is missing. */
  private async unlessMissing<T>(call: Promise<T>): Promise<T | undefined> {
    const found = await unless(["ENOENT"], call);
    if (found === undefined && !(await unless(["ENOENT"], stat(this.root))))
      throw new Error("the directory does not exist; mount it, or make it");
    return found;
  }

  /** Returns a wrapper that gives a file system call a timeout, and converts its errors to MirrorStoreError. */
  private calls(doing: Doing, signal: AbortSignal | undefined): Call {
    const silent = (): Error => new MirrorStoreError(this.url, doing, "its file system does not answer");
    return async <T>(work: () => Promise<T>): Promise<T> => {
      signal?.throwIfAborted();
      if (this.hung > 0) throw silent();
      const { promise, resolve, reject } = Promise.withResolvers<T>();
      const onAbort = (): void => reject(signal?.reason);
      let isHung = false;
      const timer = setTimeout(() => {
        isHung = true;
        this.hung += 1;
        reject(silent());
      }, this.callMsMax).unref();
      signal?.addEventListener("abort", onAbort);
      void work()
        .then(resolve, (error: Error) => {
          // Strip the file name from the message, so that failures with the same cause are reported as one incident.
          const why = codeOf(error) ? error.message.replace(/, \w+( '.*)?$/s, "") : error.message;
          reject(new MirrorStoreError(this.url, doing, why, error));
        })
        .finally(() => {
          clearTimeout(timer);
          signal?.removeEventListener("abort", onAbort);
          if (isHung) this.hung -= 1;
        });
      return await promise;
    };
  }
}

const fileOf = (key: string, { size, mtimeMs }: Stats): StoredFile => ({
  key,
  sizeBytes: size,
  tag: `${size} ${mtimeMs}`,
  storedMs: mtimeMs,
});

/** Closes a handle without waiting for the result, because the file system may hang. */
const release = (handle: FileHandle): void => void handle.close().catch(() => undefined);

async function sync(directory: string): Promise<void> {
  await using handle = await open(directory);
  // Some network file systems do not support fsync on a directory, and do not need it. Ignore their errors.
  await unless(["EINVAL", "ENOTSUP"], handle.sync());
}
