import { deserialize, serialize } from "node:v8";
import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { isRefusal } from "../../errors/errno.js";
import { isFull } from "../reserve/reserve-use.js";
import { historyOf } from "../store/history-root.js";
import { codeOf, type Volume } from "../volume.js";
import { SPILL_LIMITS } from "./limits.js";
import { IV_BYTES, TemporaryFile } from "./temporary-file.js";

const MIB = 1024 * 1024;
const ZSTD = { params: { [constants.ZSTD_c_compressionLevel]: 1, [constants.ZSTD_c_checksumFlag]: 1 } };
/** The temporary file for pages grows by this much between two checks of the volume's free space. */
const GROWTH_BYTES = 4 * MIB;
/**
 * The temporary file grows only while the free space is at least `bytes + factor * fileSize`. That space is left for
 * the real output of the job that uses the file.
 */
const LEFT_FREE = { bytes: 64 * MIB, factor: 4 };
/** A page's region in the file (its slot) is rounded up to a multiple of this, so that later pages can reuse it. */
const SLOT_BYTES = 1024;

/** A compressed value: either its bytes in memory, or its position in the temporary file. */
export type SpillPage = Uint8Array | { readonly at: number; readonly sizeBytes: number };

const slotBytesOf = (sizeBytes: number): number => SLOT_BYTES * Math.ceil((IV_BYTES + sizeBytes) / SLOT_BYTES);

/**
 * Stores compressed pages: in memory up to a limit, and then in a temporary file.
 * If the volume is nearly full or read-only, they stay in memory. Calls of `write` must not overlap.
 */
export class PageFile implements AsyncDisposable {
  memoryBytes = 0;
  fileBytes = 0;
  isVolumeFull = false;
  private allowedBytes = 0;
  private file: TemporaryFile | undefined;
  /** The positions of freed slots, by their size. */
  private readonly freeSlots = new Map<number, number[]>();

  constructor(private readonly volume: Volume) {}

  async write(value: unknown): Promise<SpillPage> {
    // A copy, since zlib returns a view of a larger buffer.
    const bytes = new Uint8Array(zstdCompressSync(serialize(value), ZSTD));
    if (this.memoryBytes + bytes.length > SPILL_LIMITS.compressedBytes && !this.isVolumeFull) {
      const at = await this.store(bytes).catch((error: unknown) =>
        isFull(error) || isRefusal(codeOf(error)) ? undefined : Promise.reject(error),
      );
      if (at !== undefined) return { at, sizeBytes: bytes.length };
      this.isVolumeFull = true;
    }
    this.memoryBytes += bytes.length;
    return bytes;
  }

  async read<Value>(page: SpillPage): Promise<Value> {
    if (page instanceof Uint8Array) return deserialize(zstdDecompressSync(page));
    return await this.read(await this.file!.read(page.sizeBytes, page.at));
  }

  free(page: SpillPage): void {
    if (page instanceof Uint8Array) this.memoryBytes -= page.length;
    else if (!this.freeSlots.get(slotBytesOf(page.sizeBytes))?.push(page.at))
      this.freeSlots.set(slotBytesOf(page.sizeBytes), [page.at]);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.file?.[Symbol.asyncDispose]();
  }

  private async store(bytes: Uint8Array): Promise<number | undefined> {
    const slotBytes = slotBytesOf(bytes.length);
    const at = this.freeSlots.get(slotBytes)?.pop() ?? (await this.grow(slotBytes));
    if (at === undefined) return undefined;
    this.file ??= await TemporaryFile.create(this.volume);
    await this.file.write(bytes, at);
    return at;
  }

  /** Returns the position of a new slot; undefined if the volume cannot spare it. */
  private async grow(slotBytes: number): Promise<number | undefined> {
    const at = this.fileBytes;
    if (at + slotBytes > this.allowedBytes) {
      const capacity = await historyOf(this.volume).space?.().capacity();
      if (capacity && capacity.freeBytes < LEFT_FREE.bytes + LEFT_FREE.factor * at) return undefined;
      this.allowedBytes = at + GROWTH_BYTES;
    }
    this.fileBytes += slotBytes;
    return at;
  }
}
