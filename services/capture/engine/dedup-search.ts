import { BlockVerifier } from "../../history/deltas/block-verifier.js";
import { WHOLE_BYTES_MAX } from "../../history/packs/chunker.js";
import { Throttle } from "../../history/packs/throttle.js";
import { Layouts } from "../../history/store/layouts.js";
import { sameBytes } from "../../model/content.js";
import type { RevisionId } from "../../model/delta.js";
import { type FilePath, isWithin } from "../../model/path.js";
import type { OperationRecord } from "../../model/record.js";
import { DedupIndex, type DedupKey } from "./dedup-index.js";
import type { CaptureDependencies } from "./dependencies.js";
import type { CaptureRequest } from "./outcome.js";
import { settle } from "./settling.js";

/** Larger head tables are read only once the files that may have twins are this share of their size. */
const CHEAP_TABLES_BYTES = 1024 * 1024;
const TABLES_SHARE = 1 / 16;
/** For so many bytes that may have twins, the journals are packed: a twin in a journal cannot lend. */
const PACKING_BYTES = 8 * 1024 * 1024;

/** Finds the twins of the files of one capture. It reads all heads of the volume once, when that is worth it. */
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

  /** Call this before a search, and before a deletion is recorded, since that takes the digest out of the head tables. */
  async expect(sizeBytes: number): Promise<void> {
    const { heads = [] } = this.dependencies.archive.manifests.known.manifest;
    this.expectedBytes += sizeBytes;
    const tablesBytes = this.hasRead ? Infinity : heads.reduce((sum, table) => sum + table.sizeBytes, 0);
    // First, because a head that other work packs between the two reads would be in neither.
    const unpacked = !this.hasPacked && this.expectedBytes >= PACKING_BYTES ? await this.unpackedPaths() : [];
    if (tablesBytes <= CHEAP_TABLES_BYTES || this.expectedBytes >= TABLES_SHARE * tablesBytes) await this.readHeads();
    if (unpacked.length > 0) await this.pack(unpacked);
  }

  /** A large file that this capture has packed may have a copy further on. */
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

  /** Those of the captured tree come first, since there may be no room for all. */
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
