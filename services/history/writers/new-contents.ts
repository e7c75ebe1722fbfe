import { createHash } from "node:crypto";
import { crc32c } from "@node-rs/crc32";
import { withChecksum } from "../../model/checksummed.js";
import type { Content } from "../../model/content.js";
import { type OperationId, partsOf } from "../../model/operation.js";
import { linkOnce } from "../../volume/network/repeats.js";
import { succeeded } from "../../volume/volume.js";
import type { HistoryDependencies } from "../dependencies.js";
import { HISTORY } from "../manifest/manifests.js";
import {
  CONTENTS_DIRECTORY,
  idOfContentPack,
  piecesOfContentPack,
  placeOfContentPack,
  shardOf,
} from "../packs/content-pack.js";
import { ContentPackWriter } from "../packs/content-pack-writer.js";
import { type ContentFile, ContentMismatchError, type ContentPack, PACKS_DIRECTORY } from "../packs/pack.js";
import { readBack } from "../packs/read-back.js";
import type { Throttle } from "../packs/throttle.js";

/** The suffixes of the markers in `history/contents/`. Before them stands the operation of a pack. */
export const MARKERS = { new: ".new", old: ".old" } as const;

/** The operations of the packs for which this process is making content packs. */
export const contentsUnderWay = new Set<string>();

export interface NewContentsOptions {
  /** The operation in the name of the pack. Its file must exist before the first call. */
  readonly operation: OperationId;
  readonly volumeId: string;
  readonly throttle: Throttle;
  readonly nowMs: number;
}

/**
 * Makes the content packs of one new pack, and notes those that it gives up. Markers tell the sweep of both, so that it
 * never has to look at the others (compaction/content-sweep.ts). Disposing before `finish` removes the new files.
 */
export class NewContents implements AsyncDisposable {
  private readonly made: string[] = [];
  private isMarked = false;

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly options: NewContentsOptions,
  ) {}

  /**
   * Writes a content pack, and reads it back. `sha256` is undefined for the literal bytes of a delta. `isDigested` says
   * that `bytes` verifies it. Throws what `bytes` throws, or ContentMismatchError.
   */
  async write(
    { sha256, sizeBytes }: Pick<Content, "sizeBytes"> & { readonly sha256?: Uint8Array },
    bytes: AsyncIterable<Uint8Array> | Iterable<Uint8Array>,
    proof: "digested" | { readonly crc: number } | undefined,
  ): Promise<ContentPack> {
    const { packs } = this.dependencies.archive;
    const { volumeId, throttle } = this.options;
    const { name, operation } = await this.nextName();
    await using writer = await ContentPackWriter.create(packs, name, { volumeId, operation });
    const digest = sha256 && !proof ? createHash("sha256") : undefined;
    let [readBytes, crc] = [0, 0];
    for await (const part of bytes) {
      readBytes += part.length;
      if (readBytes > sizeBytes) throw new ContentMismatchError();
      digest?.update(part);
      if (part.length > 0) crc = crc32c(part, crc);
      await writer.write(part);
      await throttle.spend(part.length);
    }
    const matches = typeof proof === "object" ? proof.crc === crc : digest?.digest().equals(sha256!);
    if (readBytes !== sizeBytes || matches === false) throw new ContentMismatchError();
    const file = await writer.end(sha256);
    using reader = packs.fresh();
    await readBack(await reader.file(file), () => [{ crc, locations: piecesOfContentPack(file) }], throttle);
    return this.listed(file);
  }

  /** Gives a content pack that lies in `objects/` its lasting name, by a hard link. The caller has verified it. */
  async link(file: ContentFile): Promise<ContentPack> {
    const { volume } = this.dependencies;
    const { name } = await this.nextName();
    await linkOnce(volume, volume.control(file.name), volume.control(name));
    return this.listed({ ...file, name });
  }

  /** Durably notes content packs that the replaced packs refer to, and the new one does not. */
  async release(packs: readonly ContentPack[]): Promise<void> {
    if (packs.length > 0) await this.mark(MARKERS.old, withChecksum(packs.map(idOfContentPack).join("\n")));
  }

  /** Makes the names of the new files durable. From then on only the sweep removes them. */
  async finish(): Promise<void> {
    const { volume } = this.dependencies;
    if (this.made.length > 0) await volume.syncDirectory(volume.control(shardOf(this.options.operation)));
    this.made.length = 0;
    contentsUnderWay.delete(this.options.operation);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    const { volume } = this.dependencies;
    // An error from this cleanup would mask the one that ended the pack. The sweep removes a file that stays.
    for (const name of this.made.splice(0)) await volume.unlink(volume.control(name)).catch(() => undefined);
    contentsUnderWay.delete(this.options.operation);
  }

  private listed(file: ContentFile): ContentPack {
    return { ...file, writtenMs: this.options.nowMs, generation: 0 };
  }

  /** A name, and an operation id that was never used. */
  private async nextName(): Promise<{ name: string; operation: OperationId }> {
    contentsUnderWay.add(this.options.operation);
    if (!this.isMarked) await this.mark(MARKERS.new, "");
    this.isMarked = true;
    const operation = this.dependencies.incarnation.nextOperation();
    const name = placeOfContentPack(`${this.options.operation}.${partsOf(operation).sequence}`);
    this.made.push(name);
    return { name, operation };
  }

  private async mark(suffix: string, text: string): Promise<void> {
    const { volume } = this.dependencies;
    const { operation } = this.options;
    for (const directory of [CONTENTS_DIRECTORY, ...(suffix === MARKERS.new ? [shardOf(operation)] : [])])
      await succeeded(volume.makeDirectory(volume.control(directory)), ["EEXIST"]);
    // The packs of a large transaction share their operation, and so their marker.
    const marker = volume.control(`${CONTENTS_DIRECTORY}/${operation}${suffix}`);
    await succeeded(volume.createWith(marker, text, text !== ""), ["EEXIST"]);
    // The sweep takes a marker without its pack for one that is decided, so the pack's name becomes durable, too.
    for (const directory of [PACKS_DIRECTORY, HISTORY, CONTENTS_DIRECTORY])
      await volume.syncDirectory(volume.control(directory));
  }
}
