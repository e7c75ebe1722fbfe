import { Cache } from "../../memory/cache.js";
import { Emitter } from "../../model/emitter.js";
import { NO_OPERATION, type OperationId } from "../../model/operation.js";
import { type FilePath, type PathHash, pathHash } from "../../model/path.js";
import { Format2Batons } from "../../old-formats/format-2-batons.js";
import type { Volume } from "../../volume/volume.js";
import { type Baton, batonDirectory, batonName, coldBaton, isFinished, newestBaton, type Place } from "./baton.js";
import { BatonFiles, type Claim, type Claiming } from "./baton-files.js";
import type { ColdPaths } from "./cold-paths.js";
import { Gate } from "./gate.js";
import { KeptBatons } from "./kept-batons.js";
import type { Unseen } from "./lane/jobs.js";

export { type Baton, batonName, isFinished, isWaiting } from "./baton.js";

/** An operation that has changed the path, as far as the index or a record tells. It is asked for only if that is cold. */
export type Hint = () => OperationId | undefined | Promise<OperationId | undefined>;
export type Hints = (path: FilePath) => ReturnType<Hint>;

/** The batons of a volume, with what this replica remembers of them. Its callers decide when one may be taken. */
export class Batons {
  /** Finished batons as this replica last saw them: most paths are changed by one replica for a while. */
  private readonly left: Cache<PathHash, Baton>;
  private readonly files: BatonFiles;
  private blanks = 0;
  readonly format2: Format2Batons;
  readonly kept: KeptBatons;
  readonly gate: Gate;
  /** A cold path seems to have a change beyond its head. `LostBatons` then makes its baton anew. */
  readonly seemsLost = new Emitter<[path: FilePath, operation: OperationId], Promise<void>>();

  constructor(
    private readonly volume: Volume,
    readonly cold: ColdPaths,
    leftMax: number,
    keepMs = 0,
  ) {
    this.left = new Cache("batons", { limit: leftMax });
    this.files = new BatonFiles(volume);
    this.format2 = new Format2Batons(volume);
    this.kept = new KeptBatons((seen, next) => this.move(seen, next), keepMs, volume.kind);
    this.gate = new Gate(cold);
  }

  /**
   * Where this replica last saw the baton, finished or kept: so its owner has committed. Good for a rename only, which
   * fails if another operation has moved it.
   */
  guess(hash: PathHash): Baton | undefined {
    const guessed = this.kept.get(hash) ?? this.left.get(hash);
    // The upgrade removes the old batons only later.
    return guessed?.isFormat2 && this.cold.isOn ? undefined : guessed;
  }

  /** As `guess`, for a caller that is about to rename the baton. */
  takeGuess(hash: PathHash): Baton | undefined {
    const guessed = this.guess(hash);
    this.left.delete(hash);
    return guessed;
  }

  /** After a barrier most of the remembered batons are retired, and a wrong guess costs more than none. */
  forgetGuesses(): void {
    this.left.clear();
  }

  /** `indexed`, but for paths that this replica has seen last: the index may not have heard of that yet. */
  hintsFor(paths: readonly FilePath[], indexed: Hints): Hints {
    const guessed = new Map(paths.map((path) => [path, this.guess(pathHash(path))?.owner]));
    return (path) => guessed.get(path) ?? indexed(path);
  }

  /** What the lane needs to take the batons of `paths`. */
  async forLane(paths: readonly FilePath[], hintOf: Hints): Promise<(Baton | Unseen)[]> {
    const known: (Baton | Unseen)[] = [];
    for (const path of paths)
      known.push(this.takeGuess(pathHash(path)) ?? (await this.unseen(path, () => hintOf(path))));
    return known;
  }

  private async unseen(path: FilePath, hint: Hint): Promise<Unseen> {
    const place = this.placeOf(path);
    // On a network volume the lane takes only guessed batons.
    if (place.isFormat2 || this.volume.kind === "network") return place;
    const hinted = await hint();
    const isHinted = hinted !== undefined && hinted !== NO_OPERATION;
    if (isHinted && !this.cold.mayBePacked(hinted)) return place;
    const cold = await this.cold.guess(path);
    return isHinted && cold?.last !== hinted ? place : { ...place, cold };
  }

  placeOf(path: FilePath): Place {
    return this.cold.isOn ? { hash: pathHash(path) } : { hash: pathHash(path), isFormat2: true };
  }

  /** One try, as `BatonFiles.take`. `maker` gives an operation of this incarnation, to name a new baton after. */
  async take(path: FilePath, maker: () => OperationId, claim: Claiming, hint?: Hint): Promise<Baton | undefined> {
    const { hash, isFormat2 } = this.placeOf(path);
    const warming = {
      // The lane's blank batons have the number 0.
      blankId: () => `${maker()}.${++this.blanks}` as const,
      headNow: async () => {
        const head = await this.cold.headForWriter(path);
        // A baton that is made anew takes the place of the blank one, whose rename then fails.
        await this.mendIfLost(path, head.last, hint);
        return head;
      },
    };
    const taken = await (isFormat2 ? this.format2.take(hash, maker, claim) : this.files.take(hash, warming, claim));
    if (taken) this.note(taken);
    return taken;
  }

  /** Takes a baton of the volume that was seen or guessed, and raises its epoch. Undefined when it has moved since. */
  async takeSeen(seen: Baton, claim: Claim): Promise<Baton | undefined> {
    this.left.delete(seen.hash);
    const taken = await this.files.takeSeen(seen, claim);
    this.kept.moved(seen);
    if (taken) this.note(taken);
    return taken;
  }

  /** The compare-and-swap. False when `seen` is gone: another operation has moved the baton, so look again. */
  async move(seen: Baton, next: Baton): Promise<boolean> {
    this.left.delete(seen.hash);
    const isMoved = await this.files.move(seen, next);
    this.kept.moved(seen);
    if (isMoved && isFinished(next)) this.left.set(next.hash, next);
    return isMoved;
  }

  /** The baton of a path, or what stands for it while the path is cold. Undefined for a path without a history. */
  async look(path: FilePath, hint?: Hint): Promise<Baton | undefined> {
    const place = this.placeOf(path);
    const { hash } = place;
    // Spares the caller the work of resolving an own operation. On a volume that refuses changes, reads go on without it.
    if (this.kept.get(hash)) await this.kept.passOn(hash).catch(() => undefined);
    const baton = await (place.isFormat2 ? this.format2 : this.files).look(hash);
    if (baton && !place.isFormat2) return baton;
    // The manifest comes second: a baton is retired only after the manifest has its head.
    await this.cold.refresh();
    if (place.isFormat2) return this.cold.isOn ? await this.look(path, hint) : baton;
    const cold = await this.coldOf(path);
    return (await this.mendIfLost(path, cold?.last ?? NO_OPERATION, hint)) ? await this.look(path) : cold;
  }

  /**
   * As `look`, but on a local volume it checks one name before it lists the directory: `likely`, or the name that this
   * replica saw last. If that name is there, it is the baton.
   */
  async see(path: FilePath, likely?: Pick<Baton, "epoch" | "owner" | "last">, hint?: Hint): Promise<Baton | undefined> {
    const place = this.placeOf(path);
    // Another host's cache may show a name that is gone.
    if (this.volume.kind === "network" || this.kept.get(place.hash)) return this.look(path, hint);
    const guessed = likely ? { ...place, ...likely } : this.guess(place.hash);
    const isThere = guessed && (await this.volume.stat(this.volume.control(batonName(guessed))));
    const baton = isThere && (await this.counts(place)) ? guessed : await this.look(path, hint);
    this.remember(place.hash, baton);
    return baton;
  }

  /** Those batons that one trip to the volume finds finished. For the others, `see` has the answer. */
  async seeFinished(paths: readonly FilePath[]): Promise<(Baton | undefined)[]> {
    const places = paths.map((path) => this.placeOf(path));
    const lists = (await this.volume.listAll?.(places.map(batonDirectory))) ?? [];
    return (await this.inLists(paths, places, lists)).map((baton, at) => {
      if (typeof baton !== "object" || !isFinished(baton)) return undefined;
      this.remember((places[at] as Place).hash, baton);
      return baton;
    });
  }

  /**
   * What listings of the directories of `places` on a local volume tell: a baton, or "none" for a path without a
   * history. Where an answer is missing, `look` has it.
   */
  async inLists(
    paths: readonly FilePath[],
    places: readonly Place[],
    lists: readonly (readonly string[] | undefined)[],
  ) {
    await this.cold.refresh();
    const found = places.map(async (place, at): Promise<Baton | "none" | undefined> => {
      const names = lists[at];
      if (!names || (place.isFormat2 && this.cold.isOn)) return undefined;
      const baton = newestBaton(place, names);
      if (baton || names.includes(`${place.hash}.born`)) return baton;
      if (place.isFormat2) return "none";
      return await this.coldOf(paths[at] as FilePath).then(
        (cold) => cold ?? "none",
        () => undefined,
      );
    });
    return await Promise.all(found);
  }

  /** Notes a baton that this replica has taken or moved. */
  note(baton: Baton): void {
    this.remember(baton.hash, baton);
    this.kept.overtake(baton);
  }

  private remember(hash: PathHash, baton: Baton | undefined): void {
    if (baton && !baton.isCold && isFinished(baton)) this.left.set(hash, baton);
    else this.left.delete(hash);
  }

  /** Whether a baton that was just seen at `place` says anything. One of format 2 does not after the upgrade. */
  private async counts({ isFormat2 }: Place): Promise<boolean> {
    if (isFormat2) await this.cold.refresh();
    return !isFormat2 || !this.cold.isOn;
  }

  private async coldOf(path: FilePath): Promise<Baton | undefined> {
    const head = await this.cold.headOf(path);
    return head.last === NO_OPERATION ? undefined : coldBaton(pathHash(path), head);
  }

  /** A baton is retired only when all changes of its path are packed. So a later change shows a lost baton. */
  private async mendIfLost(path: FilePath, head: OperationId, hint: Hint | undefined): Promise<boolean> {
    const hinted = await hint?.();
    if (!hinted || hinted === head || hinted === NO_OPERATION) return false;
    await Promise.all(this.seemsLost.emit(path, hinted));
    return true;
  }
}
