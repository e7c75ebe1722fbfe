import { NO_OPERATION, type OperationId } from "../../../services/model/operation.js";
import { type FilePath, pathHash } from "../../../services/model/paths/path.js";
import type { OperationRecord } from "../../../services/model/record.js";
import { batonDirectory, batonName, isFinished, newestBaton } from "../../../services/storage/protocol/baton.js";
import type { ColdGuess, ColdPaths } from "../../../services/storage/protocol/cold-paths.js";
import { succeeded, type Volume } from "../../../services/volume/volume.js";

const BARRIER_POLLS_MAX = 20;

/** The manifest, the head tables and the barrier, for writers whose journals are in memory too. */
export class MemoryManifest implements ColdPaths {
  readonly barrier = 0;
  /** The operations that have begun and not ended. */
  readonly open = new Set<OperationId>();
  private epochFloor = 0;
  private readonly heads = new Map<FilePath, { readonly epoch: number; readonly operation: OperationId }>();
  private readonly packed = new Set<OperationId>();
  /** The file that exists while nothing here changes. */
  private witness = "witness.0";
  private swaps = 0;

  private constructor(private readonly committed: () => readonly OperationRecord[]) {}

  static async create(volume: Volume, committed: () => readonly OperationRecord[]): Promise<MemoryManifest> {
    const manifest = new MemoryManifest(committed);
    await volume.createWith(volume.control(manifest.witness), "", false);
    return manifest;
  }

  waiting(): undefined {}

  async refresh(): Promise<void> {}

  async headOf(path: FilePath) {
    return { last: this.heads.get(path)?.operation ?? NO_OPERATION, epochFloor: this.epochFloor };
  }

  headsOf(paths: readonly FilePath[]) {
    return Promise.all(paths.map((path) => this.headOf(path)));
  }

  headForWriter(path: FilePath) {
    return this.headOf(path);
  }

  async guess(path: FilePath): Promise<ColdGuess> {
    return { witness: this.witness, ...(await this.headOf(path)) };
  }

  mayBePacked(operation: OperationId): boolean {
    return this.packed.has(operation);
  }

  /**
   * The steps of services/history/coordination/retirement.ts for one path. It gives up when earlier operations take too
   * long.
   */
  async retire(volume: Volume, path: FilePath): Promise<void> {
    const hash = pathHash(path);
    const directory = volume.control(batonDirectory({ hash }));
    const baton = newestBaton({ hash }, (await volume.list(directory)) ?? []);
    if (!baton || !isFinished(baton)) return;
    await this.swap(volume);
    this.epochFloor = Math.max(this.epochFloor, baton.epoch);
    const earlier = [...this.open];
    for (let looks = 0; earlier.some((operation) => this.open.has(operation)); looks++) {
      if (looks === BARRIER_POLLS_MAX) return;
      await volume.stat(volume.control(this.witness));
    }
    await this.compact(volume);
    if (await succeeded(volume.unlink(volume.control(batonName(baton))), ["ENOENT"]))
      await succeeded(volume.removeDirectory(directory), ["ENOENT", "ENOTEMPTY"]);
  }

  private async compact(volume: Volume): Promise<void> {
    await this.swap(volume);
    for (const { operation, changes } of this.committed()) {
      this.packed.add(operation);
      for (const { path, epoch } of changes)
        if (epoch > (this.heads.get(path)?.epoch ?? 0)) this.heads.set(path, { epoch, operation });
    }
  }

  private async swap(volume: Volume): Promise<void> {
    const next = `witness.${++this.swaps}`;
    await volume.rename(volume.control(this.witness), volume.control(next));
    this.witness = next;
  }
}
