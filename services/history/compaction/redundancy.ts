import type { IncarnationId, OperationId } from "../../model/operation.js";
import type { OperationRecord, PathChange } from "../../model/record.js";
import { FrameType } from "../../storage/journal/frame.js";
import { gapAt } from "../../storage/journal/packed.js";
import { JournalReader } from "../../storage/journal/reader.js";
import { decodeOperation } from "../../storage/journal/record-decoder.js";
import { isDamage } from "../../storage/protocol/heads.js";
import type { Volume } from "../../volume/volume.js";
import type { HistoryDependencies } from "../dependencies.js";
import { type ListedPack, type Manifest, packsOf } from "../manifest/manifest.js";
import { ignorePackDamage } from "../packs/failures.js";
import { PACKS_DIRECTORY, PackDamagedError, PackMissingError, PackRefusedError } from "../packs/pack.js";
import { refOf } from "../packs/pack-file.js";
import { changeIn } from "../packs/packed-change.js";
import { markerOf } from "../writers/tentative.js";

/**
 * The record size limit for reading journal segments: the highest value that the setting `recordBytesMax` can have had.
 */
const RECORD_BYTES_MAX = 2 ** 30;

/**
 * Decides whether a file that the manifest does not reference is redundant, and so safe to delete (I19). Leftovers of a
 * crash are redundant. But a file that was restored from a backup, or whose replacement is lost, may be the last copy
 * of a revision.
 *
 * A pack or journal segment is redundant if each of its committed changes exists elsewhere, or was removed by
 * retention. An object (a content file) is redundant unless a pack that may hold its operation is missing, or
 * one of the content packs of that pack. A partly
 * written pack is redundant unless any pack that the manifest lists is missing.
 */
export class Redundancy {
  /**
   * The journals that have a non-redundant segment. Their objects must be kept, since the segment may refer to them.
   */
  readonly doubted = new Set<string>();
  private readonly whole = new Map<ListedPack, Promise<boolean | undefined>>();
  private missing: Promise<ListedPack[]> | undefined;

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly manifest: Manifest,
  ) {}

  async ofPack(name: string): Promise<boolean> {
    const { volume, archive } = this.dependencies;
    // A capture puts a marker file beside its pack until the pack is committed. An unlisted pack with a marker was
    // therefore never part of the history.
    if (await volume.isThere(volume.control(`${PACKS_DIRECTORY}/${markerOf(name)}`))) return true;
    // This pack holds paths whose whole history was removed on purpose, so do not look for its changes elsewhere.
    if (this.manifest.forgottenPacks?.includes(name)) return (await this.missingPacks()).length === 0;
    // Read past damage without reporting it: a power cut may have torn a pack that was never committed.
    using packs = archive.packs.fresh(() => undefined);
    try {
      for await (const { changes } of packs.paths(await refOf(volume, name)))
        for (const each of changes) if (!(await this.isHeld(each.record, changeIn(each)))) return false;
      return true;
    } catch (error) {
      if (error instanceof PackMissingError) return true;
      // An unreadable pack is normally one whose writer died before committing it. The data that the writer was copying
      // then still exists at its source, unless a listed pack is missing.
      if (error instanceof PackDamagedError) return (await this.missingPacks()).length === 0;
      if (error instanceof PackRefusedError || isDamage(error)) return false;
      throw error;
    }
  }

  async ofSegment(incarnation: IncarnationId, segment: number): Promise<boolean> {
    const isRedundant = await this.holdsAllOf(incarnation, segment);
    if (!isRedundant) this.doubted.add(incarnation);
    return isRedundant;
  }

  private async holdsAllOf(incarnation: IncarnationId, segment: number): Promise<boolean> {
    try {
      for await (const record of recordsIn(this.dependencies.volume, incarnation, segment))
        for (const change of record.changes)
          if (!(await this.isHeld(record, change)) && !(await this.hasFailed(record, change))) return false;
      return true;
    } catch (error) {
      if (isDamage(error)) return false;
      throw error;
    }
  }

  /** True if all listed packs that may hold data of `operation` exist. */
  async ofOperation(operation: OperationId): Promise<boolean> {
    return packsOf({ ...this.manifest, packs: await this.missingPacks() }, operation).length === 0;
  }

  /** True if all content packs exist that those packs refer to. */
  async hasContentPacksOf(operation: OperationId): Promise<boolean> {
    const { volume, archive } = this.dependencies;
    const isWhole = async (pack: ListedPack): Promise<boolean> => {
      for await (const { name, sizeBytes } of archive.packs.contentPacks(pack))
        if ((await volume.stat(volume.control(name)))?.sizeBytes !== sizeBytes) return false;
      return true;
    };
    for (const pack of packsOf(this.manifest, operation).filter(({ contents }) => contents)) {
      if (!this.whole.has(pack)) this.whole.set(pack, isWhole(pack).catch(ignorePackDamage));
      // Another replica may have replaced the pack, and removed some of them.
      if (!(await this.whole.get(pack)) && (await archive.refresh()) === this.manifest.generation) return false;
    }
    return true;
  }

  /** Whether a listed pack or a journal has the change, or retention has removed it. */
  private async isHeld({ operation }: OperationRecord, { path, revision }: PathChange): Promise<boolean> {
    const { journals, archive } = this.dependencies;
    // Check for missing packs first, because the lookups below may be answered from the cache of a pack that is gone.
    if (!(await this.ofOperation(operation))) return false;
    if (await journals.find(operation, path, revision)) return true;
    return gapAt(await archive.gapsOf(path), revision) !== undefined;
  }

  /** Whether the change has not committed: the path has stayed at its base, or another operation made the revision. */
  private async hasFailed({ operation }: OperationRecord, change: PathChange): Promise<boolean> {
    const { batons, heads } = this.dependencies;
    const { path, revision, baseOperation } = change;
    const baton = await batons.probe(path);
    if (!baton || baton.last === baseOperation) return baton !== undefined;
    let head = await heads.headAt(path, baton.last);
    while (head && head.change.baseRevision >= revision) head = await heads.before(head.change);
    return head !== undefined && !head.change.isLost && head.record.operation !== operation;
  }

  /** The listed packs that are gone or cut short, unless another replica has replaced them meanwhile. */
  private missingPacks(): Promise<ListedPack[]> {
    const { volume, archive } = this.dependencies;
    const search = async (): Promise<ListedPack[]> => {
      const gone = new Set<string>();
      for (const { name, sizeBytes } of this.manifest.packs)
        if ((await volume.stat(volume.control(`${PACKS_DIRECTORY}/${name}`)))?.sizeBytes !== sizeBytes) gone.add(name);
      return (await archive.manifests.current()).manifest.packs.filter(({ name }) => gone.has(name));
    };
    this.missing ??= search();
    return this.missing;
  }
}

/** The intact records of one journal segment, including those that are already packed. */
export async function* recordsIn(
  volume: Volume,
  incarnation: IncarnationId,
  segment: number,
): AsyncGenerator<OperationRecord> {
  const span = { from: { sequence: undefined, segment, offset: 0 }, isOneSegment: true };
  const reader = new JournalReader(volume, incarnation, RECORD_BYTES_MAX, "salvaging", span);
  for await (const frames of reader.readOn())
    for (const { type, payload } of frames) if (type === FrameType.operation) yield decodeOperation(payload);
}
