import { LimitExceededError } from "../../errors/index.js";
import type { Source } from "../../model/operation-request.js";
import { uploadName } from "../../storage/protocol/names.js";
import { appendWithHoles } from "../../volume/holes.js";
import type { WithRoom } from "../../volume/reserve/reclaimer.js";
import type { Handle, Volume } from "../../volume/volume.js";
import { WriteBehind } from "../../volume/write-behind.js";
import { ReceivedDigest } from "./received-digest.js";

export interface UploadLimits {
  readonly inlineBytesMax: number;
  readonly uploadBytesMax: number;
  readonly uploadSyncBytes: number;
}

/** The received content, in the form that the pipeline takes. */
export type ReceivedContent = Source & { readonly from: "bytes" | "upload" };

/** Refuses what is larger than the upload limit. */
export function checkUploadBytes(
  sizeBytes: number,
  { uploadBytesMax }: Pick<UploadLimits, "uploadBytesMax">,
  field = "chunk",
): void {
  if (sizeBytes > uploadBytesMax) throw new LimitExceededError({ field, limit: `${uploadBytesMax} bytes in one file` });
}

/**
 * Receives an upload before its operation begins, so that a slow client never holds a lease. Content that fits into a
 * journal record stays in memory. Larger content goes to a file below `uploads/`, which the write pipeline takes over
 * by a hard link instead of a copy.
 */
export class Upload implements AsyncDisposable {
  private readonly digest = new ReceivedDigest();
  private readonly small: Uint8Array[] = [];
  private handle: Handle | undefined;
  /** Flushes while more bytes arrive, so that the last flush, which runs while the path is locked, is short. */
  private behind: WriteBehind | undefined;
  private received = 0;

  constructor(
    private readonly volume: Volume,
    private readonly uploadId: string,
    private readonly limits: UploadLimits,
    private readonly withRoom: WithRoom = (_, write) => write(),
  ) {}

  get sizeBytes(): number {
    return this.received;
  }

  get isInFile(): boolean {
    return this.handle !== undefined;
  }

  /** `crc32c` is that of `chunk`, if the caller has verified it. */
  async write(chunk: Uint8Array, crc32c?: number): Promise<void> {
    // Drop empty chunks. They would pile up in `small` without counting towards any limit (I14).
    if (chunk.length === 0) return;
    const end = this.received + chunk.length;
    checkUploadBytes(end, this.limits);
    if (!this.handle && end > this.limits.inlineBytesMax) {
      this.handle = await this.withRoom(0, () => this.volume.create(this.volume.control(uploadName(this.uploadId))));
      // A network volume may report a full disk only at a flush, when it is too late to free space and write again.
      this.behind = new WriteBehind(this.handle, this.volume.kind === "local" ? this.limits.uploadSyncBytes : Infinity);
      await this.writeTo(this.handle, Buffer.concat(this.small.splice(0)), 0);
    }
    const { handle, behind, received } = this;
    // Another thread writes the chunk while this one digests it.
    if (handle) await behind?.begin(chunk.length, () => this.writeTo(handle, chunk, received));
    else this.small.push(chunk);
    this.digest.update(chunk, crc32c);
    await behind?.written();
    this.received = end;
  }

  private writeTo(handle: Handle, bytes: Uint8Array, position: number): Promise<void> {
    return this.withRoom(bytes.length, () => appendWithHoles(handle, bytes, position));
  }

  /** Ends the upload and returns its content. */
  async finish(): Promise<ReceivedContent> {
    const { sha256, crc32c } = this.digest.finish();
    const { handle } = this;
    if (!handle) return { from: "bytes", bytes: Buffer.concat(this.small), sha256 };
    await this.behind?.end();
    this.handle = undefined;
    await handle[Symbol.asyncDispose]();
    return { from: "upload", uploadId: this.uploadId, sizeBytes: this.received, sha256, crc32c };
  }

  /**
   * Unlinks the upload's file, which does not affect the pipeline's hard link to it. Never throws, because an error
   * would hide the outcome of the write from the caller (I5). A leftover file is cleaned up after this process has
   * ended.
   */
  async [Symbol.asyncDispose](): Promise<void> {
    await this.behind?.[Symbol.asyncDispose]();
    await this.handle?.[Symbol.asyncDispose]();
    await this.volume.unlink(this.volume.control(uploadName(this.uploadId))).catch(() => undefined);
  }
}
