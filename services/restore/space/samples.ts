import { hash } from "node:crypto";
import { deflateRawSync } from "node:zlib";
import { WHOLE_BYTES_MAX } from "../../history/packs/chunker.js";
import type { Content } from "../../model/content.js";
import type { FilePath } from "../../model/paths/path.js";
import type { RestoreDependencies } from "../dependencies.js";
import { type Cost, inBlocks } from "./cost.js";

const SAMPLE_BYTES = 16 * 1024;
/** A file gets one sample per this many bytes, up to `SAMPLES_MAX`. */
const STRIDE_BYTES = 512 * 1024;
const SAMPLES_MAX = 64;
/** Only files of at least this size are sampled for holes. Smaller files are assumed not to be sparse. */
const SPARSE_BYTES_MIN = 16 * 1024 * 1024;
/** A margin for sampling error: this fraction of the file's size is added to each estimate. */
const ERROR_SHARE = 1 / 32;
/** A content that shares less than this fraction with its predecessor is stored whole (docs/internals/deltas.md). */
const DELTA_SHARE_MIN = 1 / 4;

/**
 * The offsets at which to sample a file, evenly spaced. They are derived from the path and not random, so that a dry
 * run and the real job get the same estimate.
 */
function offsetsIn(path: string, sizeBytes: number): number[] {
  const count = Math.min(SAMPLES_MAX, Math.ceil(sizeBytes / STRIDE_BYTES));
  const shift = hash("sha256", path, "buffer").readUInt16BE() / 2 ** 16;
  const offsetOf = (at: number) => SAMPLE_BYTES * Math.floor((((at + shift) / count) * sizeBytes) / SAMPLE_BYTES);
  return Array.from({ length: count }, (_, at) => offsetOf(at));
}

/** Reads parts of live files and revisions, to estimate holes, compression and deltas. */
export class Samples {
  constructor(private readonly dependencies: Pick<RestoreDependencies, "volume" | "store" | "revisions">) {}

  /** A closer estimate than `costOf`. An unreadable file keeps its rough cost, and its step reports the error. */
  async refined(cost: Cost): Promise<Cost> {
    if (!cost.step.change) return cost;
    const written = await this.written(cost).catch(() => cost.written);
    const replaced = cost.freed > 0 && (await this.replaced(cost).catch(() => undefined));
    return { ...cost, written, ...replaced };
  }

  async ofRevision(content: Content, offset = 0): Promise<Buffer> {
    const chunks: Uint8Array[] = [];
    for await (const chunk of this.dependencies.store.read(content, offset, SAMPLE_BYTES)) chunks.push(chunk);
    return Buffer.concat(chunks);
  }

  async ofLive(path: FilePath, offset = 0): Promise<Buffer> {
    const { volume } = this.dependencies;
    await using live = await volume.locate(path);
    await using handle = await volume.openRead(live);
    const bytes = Buffer.allocUnsafe(SAMPLE_BYTES);
    return bytes.subarray(0, await handle.read(bytes, offset));
  }

  private async written({ step: { path, change, sourceRevision }, written }: Cost): Promise<number> {
    if (written < SPARSE_BYTES_MIN || !change?.operation) return written;
    const { content } = await this.dependencies.revisions.find(change.from ?? path, sourceRevision);
    if (!content) return written;
    const offsets = offsetsIn(path, content.sizeBytes);
    let filled = 0;
    for (const offset of offsets) filled += Number((await this.ofRevision(content, offset)).some(Boolean));
    return inBlocks(written * Math.min(1, filled / offsets.length + ERROR_SHARE));
  }

  private async replaced({ step: { path }, kept, freed }: Cost): Promise<Pick<Cost, "kept" | "freed">> {
    const { volume } = this.dependencies;
    const found = await volume.find(path);
    await using live = found.live;
    if (found.stat?.type !== "file") return { kept, freed: 0 };
    const heldBytes = Math.min(freed, (await volume.space?.().heldBytes(live)) ?? freed);
    return {
      freed: heldBytes,
      kept: kept && Math.min(heldBytes || kept, Math.ceil(kept * (await this.storedShare(path, kept)))),
    };
  }

  /**
   * Estimates the fraction of a live file's size that the history needs to store it, after compression and delta
   * encoding.
   */
  private async storedShare(path: FilePath, sizeBytes: number): Promise<number> {
    const base = (await this.dependencies.revisions.head(path))?.change.content;
    const mayBeDelta = base && Math.min(base.sizeBytes, sizeBytes) > WHOLE_BYTES_MAX;
    const all: { share: number; isSame: boolean }[] = [];
    for (const offset of offsetsIn(path, sizeBytes)) {
      const bytes = await this.ofLive(path, offset);
      const share = Math.min(1, deflateRawSync(bytes, { level: 1 }).length / bytes.length);
      all.push({ share, isSame: mayBeDelta ? (await this.ofRevision(base, offset)).equals(bytes) : false });
    }
    const changed = all.filter(({ isSame }) => !isSame);
    const stored = changed.length <= (1 - DELTA_SHARE_MIN) * all.length ? changed : all;
    return Math.min(1, stored.reduce((sum, { share }) => sum + share, 0) / all.length + ERROR_SHARE);
  }
}
