import { BlockVerifier } from "../../history/deltas/block-verifier.js";
import { WHOLE_BYTES_MAX } from "../../history/packs/chunker.js";
import { Throttle } from "../../history/packs/throttle.js";
import { Layouts } from "../../history/store/layouts.js";
import { sameBytes } from "../../model/content.js";
import type { RevisionId } from "../../model/delta.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { OperationRecord } from "../../model/record.js";
import { DedupIndex, type DedupKey } from "./dedup-index.js";
import type { CaptureDependencies } from "./dependencies.js";
import type { CaptureRequest } from "./outcome.js";
import { settle } from "./settling.js";

/**
 * Building the deduplication index reads the head tables, which list the newest revision (head) of every path. Tables
 * up to CHEAP_TABLES_BYTES are read at once. Larger tables are read only when the bytes to deduplicate reach
 * TABLES_SHARE of the tables' size.
 */
const CHEAP_TABLES_BYTES = 1024 * 1024;
const TABLES_SHARE = 1 / 16;
/**
 * Only a revision in a pack can be a delta base, and recent revisions are still in journals. Once a capture has this
 * many bytes that may be duplicates, it is worthwhile to compact the journals, so that those revisions can be used too.
 */
const PACKING_BYTES = 8 * 1024 * 1024;

/** Finds stored duplicates of a capture's files. It indexes all heads of the volume once, when that is worthwhile. */
export class DedupSearch implements Disposable {
  private readonly candidates = new DedupIndex();
  private readonly throttle: Throttle;
  private readonly soundness: BlockVerifier;
  private layouts: Layouts | undefined;
  private expectedBytes = 0;
  private hasRead = false;
  private hasPacked = false;

  constructor(
    private readonly dependencies: CaptureDependencies,
    private readonly request: CaptureRequest,
  ) {
    this.throttle = new Throttle(0, request.signal);
    this.soundness = new BlockVerifier(dependencies.archive.packs, () => this.throttle.spend(0));
  }

  /**
   * Adds `sizeBytes` to the bytes that may have a duplicate, and builds the index once that is worthwhile. Call this
   * before a search. Also call it before recording a deletion: the file may have been renamed, and the deletion removes
   * its digest from the head tables.
   */
  async expect(sizeBytes: number): Promise<void> {
    const { heads = [] } = this.dependencies.archive.manifests.known.manifest;
    this.expectedBytes += sizeBytes;
    const tablesBytes = this.hasRead ? Infinity : heads.reduce((sum, table) => sum + table.sizeBytes, 0);
    // Read the journals before the head tables. In the other order, a head that is packed in between is missed.
    const unpacked = !this.hasPacked && this.expectedBytes >= PACKING_BYTES ? await this.unpackedPaths() : [];
    if (tablesBytes <= CHEAP_TABLES_BYTES || this.expectedBytes >= TABLES_SHARE * tablesBytes) await this.readHeads();
    if (unpacked.length > 0) await this.pack(unpacked);
  }

  /** Indexes the large files that this capture has committed, since the rest of the walk may find copies of them. */
  note({ operation, timeMs, changes }: OperationRecord): void {
    for (const { path, revision, content, inode } of changes)
      if (content && content.sizeBytes > WHOLE_BYTES_MAX)
        this.candidates.add({ ...content, operation, path, revision, inode, timeMs });
  }

  find(dedupKey: DedupKey): RevisionId | undefined {
    return this.candidates.find(dedupKey);
  }

  /** Whether a packed revision has this digest, and all its blocks are sound. */
  async has(id: RevisionId, sha256: Uint8Array): Promise<boolean> {
    const { archive } = this.dependencies;
    for (;;) {
      const { generation } = archive;
      const isSound = await archive.withManifestRetry(async (manifest) => {
        if (this.layouts?.manifest.generation !== manifest.generation)
          this.layouts = new Layouts(archive.packs, manifest);
        const { layouts } = this;
        const found = await layouts.find(id);
        if (!found || found.body === "lost" || !sameBytes(found.content.sha256, sha256)) return false;
        return await this.soundness.of(await layouts.of(found.body, found.content));
      });
      if (isSound || (await archive.refresh()) === generation) return isSound;
    }
  }

  [Symbol.dispose](): void {
    this.candidates[Symbol.dispose]();
  }

  /** Fills the index. The heads of the captured tree come first, since not all may fit. */
  private async readHeads(): Promise<void> {
    const { tree } = this.request;
    this.hasRead = true;
    for (const scope of new Set([tree, ""]))
      for await (const head of this.dependencies.archive.headsIn(scope)) {
        if (this.candidates.isFull) return;
        if (head.type === "file" && (scope === tree || !isWithin(head.path, tree))) this.candidates.add(head);
        await this.throttle.spend(0);
      }
  }

  private unpackedPaths(): Promise<FilePath[]> {
    this.hasPacked = true;
    return this.dependencies.journals.unpacked.paths();
  }

  private async pack(paths: readonly FilePath[]): Promise<void> {
    const { archive } = this.dependencies;
    await settle(this.dependencies, this.request.signal);
    for (const path of this.hasRead ? paths : []) {
      const head = await archive.headOf(path);
      if (head?.type === "file") this.candidates.add(head);
      await this.throttle.spend(0);
    }
  }
}
