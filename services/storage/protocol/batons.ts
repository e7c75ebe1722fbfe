import { Cache } from "../../memory/cache.js";
import { Emitter } from "../../model/async/emitter.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import { type FilePath, type PathHash, pathHash } from "../../model/paths/path.js";
import type { Volume } from "../../volume/volume.js";
import { type Baton, type BatonLocation, batonDirectory, batonName, type Hint, isFinished } from "./baton.js";
import { BatonFiles, type Claim, type Claiming } from "./baton-files.js";
import type { ColdPaths } from "./cold-paths.js";
import type { Unseen } from "./fast-path/jobs.js";
import { Gate } from "./gate.js";
import { HotBatons } from "./hot-batons.js";
import { KeptBatons } from "./kept-batons.js";

export { type Baton, batonName, type Hint, isFinished, isWaiting } from "./baton.js";

export type Hints = (path: FilePath) => ReturnType<Hint>;

/**
 * The batons (per-path ownership records, see baton.ts) of a volume, with a cache of their last known names. Callers
 * decide when one may be taken. A path without a baton file is called cold. A baton is finished when no operation is in
 * progress on its path. A cached name is called a guess, because another replica may have renamed the baton since.
 */
export class Batons {
  /**
   * The cache of finished batons. It is usually right, because consecutive changes of a path tend to use one replica.
   */
  private readonly left: Cache<PathHash, Baton>;
  private readonly files: BatonFiles;
  private readonly hot: HotBatons;
  readonly kept: KeptBatons;
  readonly gate: Gate;
  /**
   * Emitted when a path without a baton seems to have a change that is not compacted yet. Such a path must have a
   * baton, so `LostBatons` checks it and recreates the baton.
   */
  readonly seemsLost = new Emitter<[path: FilePath, operation: OperationId], Promise<void>>();

  constructor(
    private readonly volume: Volume,
    readonly cold: ColdPaths,
    leftMax: number,
    keepMs = 0,
  ) {
    this.left = new Cache("batons", { limit: leftMax });
    this.files = new BatonFiles(volume);
    this.hot = new HotBatons(volume, cold, (path, operation) => Promise.all(this.seemsLost.emit(path, operation)));
    this.kept = new KeptBatons((seen, next) => this.move(seen, next), keepMs, volume.kind);
    this.gate = new Gate(cold);
  }

  /**
   * The cached baton of a path. Only batons whose owner has committed are cached. The result may be stale, so use it
   * only as the source of a rename, which fails harmlessly if the baton has another name by now.
   */
  guess(hash: PathHash): Baton | undefined {
    return this.kept.get(hash) ?? this.left.get(hash);
  }

  /** As `guess`, for a caller that is about to rename the baton. */
  takeGuess(hash: PathHash): Baton | undefined {
    const guessed = this.guess(hash);
    this.left.delete(hash);
    return guessed;
  }

  /**
   * Clears the cache because compaction is removing most batons. A wrong guess costs a failed rename, so it is slower
   * than a cache miss.
   */
  forgetGuesses(): void {
    this.left.clear();
  }

  /**
   * Returns a function that names each path's last known operation. If a path has no baton although that operation is
   * not compacted yet, its baton was lost (see `seemsLost`). The function prefers the cached baton's owner to
   * `indexed`, the answer of the Redis index, because the index may lag.
   */
  hintsFor(paths: readonly FilePath[], indexed: Hints): Hints {
    const guessed = new Map(paths.map((path) => [path, this.guess(pathHash(path))?.owner]));
    return (path) => guessed.get(path) ?? indexed(path);
  }

  /**
   * Prepares the input of the fast path, which takes the batons in one batch of file calls. For each path, returns the
   * cached baton. If none is cached, returns the location at which the fast path must search for it.
   */
  async forFastPath(paths: readonly FilePath[], hintOf: Hints): Promise<(Baton | Unseen)[]> {
    const known: (Baton | Unseen)[] = [];
    for (const path of paths)
      known.push(this.takeGuess(pathHash(path)) ?? (await this.unseen(path, () => hintOf(path))));
    return known;
  }

  private async unseen(path: FilePath, hint: Hint): Promise<Unseen> {
    const location = this.locationOf(path);
    const hinted = await hint();
    const isHinted = hinted !== undefined && hinted !== NO_OPERATION;
    if (isHinted && !this.cold.mayBePacked(hinted)) return location;
    const cold = await this.cold.guess(path);
    return isHinted && cold?.last !== hinted ? location : { ...location, cold };
  }

  locationOf(path: FilePath): BatonLocation {
    return { hash: pathHash(path) };
  }

  /** The batons in the directory `shard`. */
  below(shard: string): AsyncIterable<Baton> {
    return this.hot.below(shard);
  }

  /**
   * Makes one attempt to take the baton (see `BatonFiles.take`). If a baton has to be created, `maker` supplies an
   * operation id of this process for its temporary name.
   */
  async take(path: FilePath, maker: () => OperationId, claim: Claiming, hint?: Hint): Promise<Baton | undefined> {
    await this.kept.late.at(pathHash(path));
    const taken = await this.hot.take(pathHash(path), maker, claim, path, hint);
    if (taken) this.note(taken);
    return taken;
  }

  /** Takes the baton by renaming it from the state `seen`, and raises its epoch. Undefined if `seen` is outdated. */
  async takeSeen(seen: Baton, claim: Claim): Promise<Baton | undefined> {
    this.left.delete(seen.hash);
    const taken = await this.files.takeSeen(seen, claim);
    this.kept.moved(seen);
    if (taken) this.note(taken);
    return taken;
  }

  /** Compare-and-swap by rename. False if `seen` no longer exists; the caller must then read the baton again. */
  async move(seen: Baton, next: Baton): Promise<boolean> {
    this.left.delete(seen.hash);
    const isMoved = await this.files.move(seen, next);
    this.kept.moved(seen);
    if (isMoved && isFinished(next)) this.left.set(next.hash, next);
    return isMoved;
  }

  /**
   * Reads the baton of a path. For a cold path, derives a stand-in from its compacted history. Undefined for a path
   * without a history.
   */
  async probe(path: FilePath, hint?: Hint): Promise<Baton | undefined> {
    const hash = pathHash(path);
    // This replica may have deferred the baton's release after a commit (`KeptBatons`). Release it now, or the caller
    // would see an operation in progress and have to find out whether it has committed. Errors are ignored, so that
    // reads work on a read-only volume.
    if (this.kept.get(hash)) await this.kept.passOn(hash).catch(() => undefined);
    await this.kept.late.at(hash);
    return await this.hot.probe(hash, path, hint);
  }

  /**
   * As `probe`, but on a local volume it first stats one candidate name: `likely`, or else the cached name. If that
   * file exists, it is the baton, and the directory need not be listed.
   */
  async see(path: FilePath, likely?: Pick<Baton, "epoch" | "owner" | "last">, hint?: Hint): Promise<Baton | undefined> {
    const location = this.locationOf(path);
    // On a network volume a stat proves nothing: the client cache may show a name that another host has renamed.
    if (this.volume.kind === "network" || this.kept.get(location.hash)) return this.probe(path, hint);
    const guessed = likely ? { ...location, ...likely } : this.guess(location.hash);
    const isThere = guessed && (await this.volume.stat(this.volume.control(batonName(guessed))));
    const baton = isThere ? guessed : await this.probe(path, hint);
    this.remember(location.hash, baton);
    return baton;
  }

  /** Reads the batons of `paths` in one batch, and returns the finished ones. Call `see` for the undefined entries. */
  async seeFinished(paths: readonly FilePath[]): Promise<(Baton | undefined)[]> {
    const locations = paths.map((path) => this.locationOf(path));
    const lists = (await this.volume.listAll?.(locations.map(batonDirectory))) ?? [];
    return (await this.inLists(paths, locations, lists)).map((baton, at) => {
      if (typeof baton !== "object" || !isFinished(baton)) return undefined;
      this.remember((locations[at] as BatonLocation).hash, baton);
      return baton;
    });
  }

  /**
   * Finds the batons in listings of their directories on a local volume. "none" means a path without a history. Call
   * `probe` for the undefined entries.
   */
  async inLists(...given: Parameters<HotBatons["inLists"]>) {
    await this.cold.refresh();
    return await this.hot.inLists(...given);
  }

  /** Updates the caches after this replica has renamed a baton to the state `baton`. */
  note(baton: Baton): void {
    this.remember(baton.hash, baton);
    this.kept.overtake(baton);
  }

  private remember(hash: PathHash, baton: Baton | undefined): void {
    if (baton && !baton.isCold && isFinished(baton)) this.left.set(hash, baton);
    else this.left.delete(hash);
  }
}
