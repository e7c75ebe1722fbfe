import { createHash, hash } from "node:crypto";
import { buffer } from "node:stream/consumers";
import { BackupError, meaningOf, RevisionCorruptError, ValidationError } from "../../errors/index.js";
import { sameBytes } from "../../model/content.js";
import type { FilePath } from "../../model/paths/path.js";
import { ContentCorruptError, readHandle, type Store } from "../../storage/objects/store.js";
import { isDamage } from "../../storage/protocol/heads.js";
import { cachedReader } from "../../volume/cached-reader.js";
import { looksAlike } from "../../volume/unchanged.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { codeOf } from "../../volume/volume.js";
import type { Files, OpenFile } from "./files.js";
import type { Revisions } from "./revisions.js";

export class ChangedDuringReadError extends ValidationError {
  constructor(path: string) {
    super(
      "PRECONDITION_FAILED",
      "ABORTED",
      `${path} was changed while it was read. Do not use what you received of it; read it again.`,
      { metadata: { path } },
    );
  }
}

/**
 * One read of an open live file. An open file is no snapshot: other programs truncate and write it, and a network
 * client caches its size and pages. So the file supplies its revision only while it has that revision's size and time,
 * and the store supplies the rest. Wrong bytes are damage only if a second read of the unchanged file confirms them.
 */
export class LiveBytes {
  private readonly path: FilePath;
  private isProven = false;

  constructor(
    private readonly on: { readonly files: Files; readonly revisions: Revisions; readonly store: Store },
    private readonly file: OpenFile,
    private position: number,
    private readonly to: number,
    /** Gets each chunk that only the caller will hold. Chunks of the store may be shared with its caches. */
    private readonly handOver = (chunk: Uint8Array): Uint8Array => chunk,
  ) {
    this.path = file.info.path as FilePath;
  }

  /** A whole revision is compared with its digest. A file that is no revision may end early. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array> {
    const { handle, info } = this.file;
    if (!info.sha256) {
      for await (const data of readHandle(cachedReader(handle), this.position, this.to)) yield this.handOver(data);
      return;
    }
    const digest = this.to - this.position === info.sizeBytes ? createHash("sha256") : undefined;
    for await (const data of this.chunks(info.sha256)) {
      if (!this.isProven) digest?.update(data);
      this.position += data.length;
      yield data;
    }
    if (this.isProven || (digest ? sameBytes(digest.digest(), info.sha256) : this.position === this.to)) return;
    await this.refuseDamaged();
    throw new ChangedDuringReadError(this.path);
  }

  private async *chunks(sha256: Uint8Array): AsyncGenerator<Uint8Array> {
    // No stat tells whether this host sees all that another one has appended.
    if (!this.file.isSharedLog) yield* this.whileUnchanged(sha256);
    if (this.position < this.to) yield* this.stored();
    // Damage in the store spares the live file (I18), which may only have grown.
    yield* readHandle(this.file.handle, this.position, this.to);
  }

  private async *whileUnchanged(sha256: Uint8Array): AsyncGenerator<Uint8Array> {
    const { handle, info } = this.file;
    try {
      for await (const data of readHandle(cachedReader(handle), this.position, this.to)) {
        if (data.length === info.sizeBytes) {
          this.isProven = sameBytes(hash("sha256", data, "buffer"), sha256);
          if (!this.isProven) return await this.refuseDamaged();
        }
        // A write sets the time before it changes a byte, so the stat has to follow the read.
        // The ctime also changes when the open file is renamed or replaced.
        if (!this.isProven && !looksAlike(info, await handle.stat())) return;
        yield this.handOver(data);
      }
    } catch (error) {
      // On a network volume, the handle goes stale if the file is replaced.
      if (meaningOf(codeOf(error) ?? "") !== "disconnected") throw error;
    }
  }

  /** Ends early if the store has lost the revision, or retention has removed it. */
  private async *stored(): AsyncGenerator<Uint8Array> {
    const { revisions, store } = this.on;
    const { revision, operation } = this.file.info;
    const from = this.position;
    try {
      const { content, record } = await revisions.find(this.path, revision);
      if (!content || record.operation !== operation) return;
      // The store checks a whole object, and one without block checksums, only after it has yielded it. Taking one
      // byte first makes the rest a range, and finds damage in the latter kind in time.
      yield await buffer(store.read(content, this.position, 1));
      if (this.position < this.to) yield* store.read(content, this.position, this.to - this.position);
    } catch (error) {
      if (error instanceof ContentCorruptError && error.isOfBytesRead && this.position > from)
        throw new RevisionCorruptError({ path: this.path, revision, where: error.where }, error);
      const isLost = error instanceof ContentCorruptError || error instanceof BackupError;
      if (!isLost && !isDamage(error) && !isUnreadable(error)) throw error;
    }
  }

  private async refuseDamaged(): Promise<void> {
    const { info } = this.file;
    if (await this.on.files.isDamaged(info))
      throw new RevisionCorruptError({ path: this.path, revision: info.revision, where: "live file" });
  }
}
