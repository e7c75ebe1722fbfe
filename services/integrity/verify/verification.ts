import { VolumeUnavailableError } from "../../errors/index.js";
import { CATALOG_DIRECTORY } from "../../history/catalog/table-format.js";
import { ManifestLostError } from "../../history/manifest/witness.js";
import { fromPack } from "../../history/packs/failures.js";
import { PACKS_DIRECTORY, type PackRef, PackRefusedError } from "../../history/packs/pack.js";
import { Throttle } from "../../history/packs/throttle.js";
import { type FilePath, isWithin, type PathHash, pathHash } from "../../model/paths/path.js";
import { type HeadEntry, HistoryDamagedError } from "../../storage/journal/packed.js";
import { journalDirectory } from "../../storage/journal/position.js";
import { isUnreadable } from "../../volume/unreadable.js";
import { BadBlocks, FileFailingError, VolumeFailingError } from "../salvage/bad-blocks.js";
import { zeroFilled } from "../salvage/zero-filled.js";
import { BlockCheck } from "./block-check.js";
import type { VerifyCounts, VerifyProgress } from "./bookmark.js";
import { DeltaCheck, type VerifyContext } from "./delta-check.js";
import { type Finding, RUN_REPAIR } from "./finding.js";
import { checkJournal } from "./journal-check.js";
import { journalsOf } from "./journal-scan.js";
import {
  checkBatons,
  checkLivePaths,
  checkLostBatons,
  checkPackedPaths,
  checkPublished,
  hotPathsIn,
  shardsIn,
} from "./live-check.js";
import { regainRecords } from "./lost-records.js";
import { checkPack } from "./pack-check.js";
import type { VerifyDependencies, VerifyScope } from "./scope.js";
import { SeenRevisions } from "./seen-revisions.js";
import { checkCatalog, checkSnapshots, withSnapshots } from "./snapshot-check.js";
import { SoundFiles } from "./sound-files.js";
import { checkTable } from "./table-check.js";

/**
 * The number of live files checked in one step. A verification saves a checkpoint of its finished steps, and skips them
 * when it resumes.
 */
const STEP_PATHS = 5000;
/** The limit of findings in the checkpoint. A step that would exceed it is not saved, and is repeated on resume. */
const FINDINGS_KEPT_MAX = 1000;
/**
 * The size of the cache from path hash to path in a run over the whole store. A baton (a path's ownership record) has
 * only the hash, so on a cache miss the path is read from the record of the baton's last operation.
 */
const PATHS_KEPT_MAX = 200_000;

export interface VerificationOptions
  extends Pick<VerifyContext, "tree" | "dryRun" | "isUnattended" | "signal" | "recordBytesMax"> {
  readonly bytesPerSecond: number;
}

/**
 * The maximum number of paths that are looked up individually in a pack. More lookups would touch most of the pack's
 * blocks, so the pack is scanned instead.
 */
const LOOKED_UP_MAX = 10_000;
const NO_COUNTS: VerifyCounts = { bytes: 0, revisions: 0, findings: 0, repaired: 0, damaged: 0 };

/**
 * One verification run. It checks the manifest, then journals with their objects, then packs, then live files. A
 * concurrent compaction cannot make it miss a revision: compaction only moves revisions from journals to packs, which
 * are checked later, and verifies what it moves.
 */
export class Verification {
  readonly counts: VerifyCounts;
  private readonly scope: VerifyContext;
  /** The paths seen in records, by hash. A run for a subtree checks the live files of exactly these paths. */
  private readonly paths = new Map<PathHash, FilePath>();
  private expectedBytes = 0;

  constructor(
    dependencies: VerifyDependencies,
    wanted: VerificationOptions,
    /** The checkpoint to resume from. It is updated in place after each step. */
    readonly progress: VerifyProgress = { done: [], counts: { ...NO_COUNTS }, findings: [] },
  ) {
    const { tree } = wanted;
    const throttle = new Throttle(wanted.bytesPerSecond, wanted.signal);
    this.counts = { ...progress.counts };
    const badBlocks = new BadBlocks(dependencies.volume, wanted.signal);
    const scope: VerifyScope = {
      ...dependencies,
      ...wanted,
      throttle,
      badBlocks,
      sound: new SoundFiles(dependencies.volume),
      seen: new SeenRevisions(),
      zeroFilled: zeroFilled(badBlocks),
      manifest: async () => (await dependencies.history.manifests.current()).manifest,
      read: (sizeBytes) => {
        this.counts.bytes += sizeBytes;
        return throttle.spend(sizeBytes);
      },
      takes: (path, revisions, tookBaton = true) => {
        if (!isWithin(path, tree)) return false;
        if (tree !== "" || (tookBaton && this.paths.size < PATHS_KEPT_MAX)) this.paths.set(pathHash(path), path);
        this.counts.revisions += revisions;
        return true;
      },
    };
    this.scope = { ...scope, blocks: new BlockCheck(scope), deltas: new DeltaCheck(scope) };
  }

  /** The estimated total of bytes to verify. It includes the live files only once their check has begun. */
  get bytesTotal(): number {
    return Math.round(Math.max(this.counts.bytes, this.expectedBytes));
  }

  /** Runs the steps that the checkpoint does not list as done, and yields their findings. */
  async *findings(): AsyncGenerator<Finding> {
    const { scope } = this;
    try {
      for await (const finding of scope.blocks.heal()) yield this.counted(finding);
      // This is no step that a resumed run skips: a new bad block would fail each such run at the same place.
      for await (const finding of scope.blocks.search()) yield this.counted(finding);
      yield* this.step("history/manifests", this.checkManifest());
      if (scope.tree === "") yield* this.step(CATALOG_DIRECTORY, checkCatalog(scope));
      if (scope.tree === "") this.expectedBytes = await this.storedBytes();
      for (const id of await journalsOf(scope.volume)) yield* this.step(journalDirectory(id), checkJournal(scope, id));
      yield* this.checkPacks();
      if (this.counts.damaged > 0) scope.history.emptyCaches();
      for await (const finding of regainRecords(scope)) yield this.counted(finding);
      for (const table of scope.tree === "" ? ((await scope.manifest()).heads ?? []) : [])
        yield* this.step(`${PACKS_DIRECTORY}/${table.name}`, checkTable(scope, table));
      yield* this.step("snapshots", checkSnapshots(scope));
      yield* this.step("batons", checkLostBatons(scope));
      for await (const finding of scope.deltas.deferred()) yield this.counted(finding);
      yield* this.step("committed", checkPublished(scope));
      if (scope.tree === "") return yield* this.checkAllLive();
      for await (const finding of checkLivePaths(scope, this.paths.values())) yield this.counted(finding);
    } catch (error) {
      if (error instanceof VolumeFailingError)
        throw new VolumeUnavailableError(error, error.message, {}, "verify again when the volume works");
      if (isUnreadable(error) && scope.blocks.left.size > 0) {
        const message = "The verification cannot go on while the files named before have unreadable blocks.";
        return yield this.counted({ problem: "CORRUPT", storeName: "history", message });
      }
      if (error instanceof FileFailingError)
        return yield this.counted({ problem: "CORRUPT", storeName: "history", message: error.message });
      if (error instanceof ManifestLostError)
        return yield this.counted({ problem: "CORRUPT", storeName: "history", message: error.message });
      if (!(error instanceof HistoryDamagedError)) throw error instanceof PackRefusedError ? fromPack(error) : error;
      const message = `The verification cannot go on: ${error.message}. ${RUN_REPAIR}`;
      yield this.counted({ problem: "CORRUPT", storeName: "history", message });
    }
  }

  /**
   * Checks all packs. If compaction replaces a pack meanwhile, a run for a subtree also checks the new packs. Such a
   * run learns its paths from the records, and would otherwise miss some live files.
   */
  private async *checkPacks(): AsyncGenerator<Finding> {
    const { scope } = this;
    const seen = new Set<string>();
    for (let isDue = true; isDue; ) {
      isDue = false;
      const { packs, heads } = await scope.manifest();
      const paths = heads && scope.tree !== "" ? await this.fewPackedPaths() : undefined;
      const check = async function* (pack: PackRef): AsyncGenerator<Finding> {
        if ((yield* checkPack(scope, pack, paths)) === "replaced") isDue = scope.tree !== "";
      };
      for (const pack of packs.filter(({ name }) => !seen.has(name))) {
        seen.add(pack.name);
        yield* this.step(`${PACKS_DIRECTORY}/${pack.name}`, check(pack));
      }
    }
  }

  /**
   * The tree's paths that have revisions in packs. Undefined if they exceed LOOKED_UP_MAX, or damage prevents the
   * listing.
   */
  private async fewPackedPaths(): Promise<FilePath[] | undefined> {
    const paths: FilePath[] = [];
    try {
      for await (const { path } of this.scope.journals.packed.headsIn(this.scope.tree))
        if (paths.push(path) > LOOKED_UP_MAX) return undefined;
      return paths;
    } catch (error) {
      if (!(error instanceof HistoryDamagedError) && !isUnreadable(error)) throw error;
      return undefined;
    }
  }

  private async *checkManifest(): AsyncGenerator<Finding> {
    const repaired = !this.scope.dryRun;
    for (const storeName of await this.scope.history.manifests.check(repaired)) {
      const message = `The manifest ${storeName} is damaged or missing.${repaired ? " It was written again." : ""}`;
      yield { problem: "CORRUPT", storeName, repaired, message };
    }
  }

  private async *checkAllLive(): AsyncGenerator<Finding> {
    const shards = (await shardsIn(this.scope, "batons")).filter((name) => !this.progress.done.includes(name));
    const before = this.counts.bytes;
    for (const [at, shard] of shards.entries()) {
      yield* this.step(shard, checkBatons(this.scope, shard, this.paths));
      // Extrapolate the total from the finished shards. Paths are sharded by hash, so the shards are of similar size.
      this.expectedBytes = before + ((this.counts.bytes - before) * shards.length) / (at + 1);
    }
    yield* this.checkPackedLive();
  }

  /**
   * Checks the live files of the paths in the head tables, which list the newest packed revision of each path. This
   * must follow the scan of batons. A baton is retired only after its path is in those tables, so a path that the scan
   * misses is found here.
   */
  private async *checkPackedLive(): AsyncGenerator<Finding> {
    const { scope } = this;
    const mayBeHot = await hotPathsIn(scope);
    await scope.journals.packed.refresh();
    const headsAfter = async (after: string): Promise<HeadEntry[]> => {
      const heads: HeadEntry[] = [];
      for await (const head of scope.journals.packed.headsIn("", after)) if (heads.push(head) === STEP_PATHS) break;
      return heads;
    };
    for (let [after, next] = ["", headsAfter("")]; ; ) {
      const heads = await next;
      const last = heads.at(-1)?.path;
      if (!last) return;
      // The next heads are read while the scan threads work. An error is thrown when their turn comes.
      next = headsAfter(last);
      next.catch(() => undefined);
      const name = `heads ${pathHash(after as FilePath)} ${pathHash(last)}`;
      yield* this.step(name, checkPackedPaths(scope, heads, mayBeHot));
      after = last;
    }
  }

  private async *step(name: string, check: AsyncIterable<Finding>): AsyncGenerator<Finding> {
    const { progress, counts } = this;
    this.scope.signal.throwIfAborted();
    if (progress.done.includes(name)) return;
    const before = { ...counts };
    const found: Finding[] = [];
    for await (const each of check) {
      const finding = await withSnapshots(this.scope, each);
      if (found.length <= FINDINGS_KEPT_MAX) found.push(finding);
      yield this.counted(finding);
    }
    if (progress.findings.length + found.length > FINDINGS_KEPT_MAX) return;
    progress.done.push(name);
    progress.findings.push(...found);
    for (const key of Object.keys(counts) as (keyof VerifyCounts)[]) progress.counts[key] += counts[key] - before[key];
  }

  private counted(finding: Finding): Finding {
    this.counts.findings += 1;
    if (finding.repaired) this.counts.repaired += 1;
    else if (finding.problem !== "LIVE_DIFFERS") this.counts.damaged += 1;
    return finding;
  }

  private async storedBytes(): Promise<number> {
    const { volume, throttle } = this.scope;
    const { packs, heads = [] } = await this.scope.manifest();
    let sizeBytes = [...packs, ...heads].reduce((sum, file) => sum + file.sizeBytes, 0);
    for (const { contents } of packs) sizeBytes += contents?.sizeBytes ?? 0;
    const journals = (await journalsOf(volume)).map(journalDirectory);
    for (const directory of [...journals, ...(await shardsIn(this.scope, "objects"))])
      for (const name of (await volume.list(volume.control(directory))) ?? []) {
        sizeBytes += (await volume.stat(volume.control(`${directory}/${name}`)))?.sizeBytes ?? 0;
        await throttle.spend(0);
      }
    return sizeBytes;
  }
}
