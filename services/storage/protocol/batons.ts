import { LRUCache } from "lru-cache";
import type { PathHash } from "../../model/path.js";
import type { Volume } from "../../volume/volume.js";
import { type Baton, batonDirectory, batonName, isFinished, newestBaton } from "./baton.js";
import { BatonFiles } from "./baton-files.js";
import { KeptBatons } from "./kept-batons.js";

export { type Baton, batonName, isFinished, parseBaton } from "./baton.js";

/** The batons of a volume, with what this replica remembers of them. Its callers decide when one may be taken. */
export class Batons extends BatonFiles {
  /** Finished batons as this replica last saw them: most paths are changed by one replica for a while. */
  private readonly left: LRUCache<PathHash, Baton>;
  readonly kept: KeptBatons;

  constructor(
    private readonly volume: Volume,
    leftMax: number,
    keepMs = 0,
  ) {
    super(volume);
    this.left = new LRUCache({ max: leftMax });
    this.kept = new KeptBatons((seen, next) => this.move(seen, next), keepMs, volume.kind);
  }

  /**
   * Where this replica last saw the baton, finished or kept: so its owner has committed. Good for a rename only, which
   * fails if another operation has moved it.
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

  override async look(hash: PathHash): Promise<Baton | undefined> {
    // Spares the caller the work of resolving an own operation. On a volume that refuses changes, reads go on without it.
    if (this.kept.get(hash)) await this.kept.passOn(hash).catch(() => undefined);
    return await super.look(hash);
  }

  /**
   * As `look`, but on a local volume it checks one name before it lists the directory: `likely`, or the name that this
   * replica saw last. If that name is there, it is the baton.
   */
  async see(hash: PathHash, likely = this.guess(hash)): Promise<Baton | undefined> {
    // Another host's cache may show a name that is gone.
    if (this.volume.kind === "network" || this.kept.get(hash)) return this.look(hash);
    const isThere = likely && (await this.volume.stat(this.volume.control(batonName(likely))));
    const baton = isThere ? likely : await this.look(hash);
    if (baton && isFinished(baton)) this.left.set(hash, baton);
    else this.left.delete(hash);
    return baton;
  }

  /** Those batons that one trip to the volume finds finished. For the others, `see` has the answer. */
  async seeFinished(hashes: readonly PathHash[]): Promise<(Baton | undefined)[]> {
    const lists = await this.volume.listAll?.(hashes.map(batonDirectory));
    return hashes.map((hash, at) => {
      const baton = newestBaton(hash, lists?.[at] ?? []);
      if (!baton || !isFinished(baton)) return undefined;
      this.left.set(hash, baton);
      return baton;
    });
  }

  override async move(seen: Baton, next: Baton): Promise<boolean> {
    this.left.delete(seen.hash);
    const isMoved = await super.move(seen, next);
    this.kept.moved(seen);
    if (isMoved && isFinished(next)) this.left.set(next.hash, next);
    return isMoved;
  }

  /** Notes a baton that the lane has moved. */
  note(baton: Baton): void {
    if (isFinished(baton)) this.left.set(baton.hash, baton);
    this.kept.overtake(baton);
  }
}
