import { LRUCache } from "lru-cache";
import type { OperationId } from "../../model/operation.js";
import type { PathHash } from "../../model/path.js";
import { codeOf, type Name, succeeded, type Volume } from "../../volume/volume.js";
import { type Baton, batonName, firstBaton, isFinished, newestBaton } from "./baton.js";
import { KeptBatons } from "./kept-batons.js";
import { batonDirectory, birthName, bornName } from "./names.js";

export { type Baton, batonName, isFinished, parseBaton } from "./baton.js";

/** A listing that runs beside a rename may miss both names, so `look` lists a few times. */
const LOOKS_MAX = 4;

/** Finds, renames and creates batons. Its callers decide when that is allowed. */
export class Batons {
  /** Finished batons as this replica last saw them: most paths are changed by one replica for a while. */
  private readonly left: LRUCache<PathHash, Baton>;
  readonly kept: KeptBatons;

  constructor(
    private readonly volume: Volume,
    leftMax: number,
    keepMs = 0,
  ) {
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

  /**
   * The baton of a path as its directory lists it. Undefined proves nothing: none was made yet, or a rename is under
   * way.
   */
  async look(hash: PathHash): Promise<Baton | undefined> {
    // Spares the caller the work of resolving an own operation. On a volume that refuses changes, reads go on without it.
    if (this.kept.get(hash)) await this.kept.passOn(hash).catch(() => undefined);
    for (let look = 1; ; look++) {
      const names = (await this.volume.list(this.volume.control(batonDirectory(hash)))) ?? [];
      const baton = newestBaton(hash, names);
      // `.born` says that there is a baton, so this listing most likely ran beside its rename.
      if (baton || look === LOOKS_MAX || !names.includes(`${hash}.born`)) return baton;
    }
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

  /** The compare-and-swap. False when `seen` is gone: another operation has moved the baton, so look again. */
  async move(seen: Baton, next: Baton): Promise<boolean> {
    const [renamed] = await Promise.allSettled([this.rename(seen, next)]);
    return this.moved(next, renamed);
  }

  /** The rename of `move` alone, for callers that send it together with other calls. Hand its result to `moved`. */
  rename(seen: Baton, next: Baton): Promise<void> {
    this.left.delete(seen.hash);
    const renaming = this.volume.rename(this.volume.control(batonName(seen)), this.volume.control(batonName(next)));
    this.kept.follow(seen, renaming);
    return renaming;
  }

  /** Notes a baton that the lane has moved. */
  note(baton: Baton): void {
    if (isFinished(baton)) this.left.set(baton.hash, baton);
    this.kept.overtake(baton);
  }

  /** Turns the result of `rename` into that of `move`. */
  moved(next: Baton, renamed: PromiseSettledResult<void>): boolean {
    const isMoved = renamed.status === "fulfilled";
    if (!isMoved && codeOf(renamed.reason) !== "ENOENT") throw renamed.reason;
    if (isMoved && isFinished(next)) this.left.set(next.hash, next);
    return isMoved;
  }

  /**
   * Creates the first baton of a path, or completes a creation that another operation began. The baton is made of a
   * single-use file by a rename, which can succeed only once. `.born` is a hard link to that file and holds its name,
   * so all operations that meet here rename the same file.
   */
  async createFirst(operation: OperationId, hash: PathHash): Promise<void> {
    const own = this.volume.control(birthName(operation, hash));
    await this.makeDirectories(hash);
    const born = this.volume.control(bornName(hash));
    if (!(await this.volume.stat(born))) {
      const content = birthName(operation, hash);
      await this.createOnce(own, content, this.volume.kind === "network");
      const first = await succeeded(this.volume.link(own, born), ["EEXIST"]);
      // A survivor may have linked this file already. Then `.born` names it, and it must stay to become the baton.
      if (!first && (await this.volume.readSmall(born)) !== content)
        await succeeded(this.volume.unlink(own), ["ENOENT"]);
    }
    const single = await this.volume.readSmall(born);
    if (!single) return;
    const baton = firstBaton(hash);
    await succeeded(this.volume.rename(this.volume.control(single), this.volume.control(batonName(baton))), ["ENOENT"]);
  }

  /** Replaces a lost `.born` beside a baton. Without it, a listing that misses the baton would lead to a second one. */
  async keepBorn(hash: PathHash): Promise<void> {
    const born = this.volume.control(bornName(hash));
    await this.createOnce(born, `births/lost.${hash}`, true);
  }

  /**
   * Makes a small file unless it is there. An NFS server that repeats a create whose reply was lost answers EEXIST for the empty
   * file that it has just made: that one is filled.
   */
  private async createOnce(name: Name, content: string, sync: boolean): Promise<void> {
    if (await succeeded(this.volume.createWith(name, content, sync), ["EEXIST"])) return;
    if ((await this.volume.readSmall(name)) !== "") return;
    await using handle = await this.volume.openWrite(name);
    await handle.write(Buffer.from(content), 0);
    if (sync) await handle.sync();
  }

  private async makeDirectories(hash: PathHash): Promise<void> {
    const outer = this.volume.control(`batons/${hash.slice(0, 2)}`);
    const inner = this.volume.control(batonDirectory(hash));
    if (await succeeded(this.volume.makeDirectory(inner), ["EEXIST"]).catch(ignoreMissing)) return;
    if (await this.volume.stat(inner)) return;
    await succeeded(this.volume.makeDirectory(outer), ["EEXIST"]);
    await succeeded(this.volume.makeDirectory(inner), ["EEXIST"]);
  }
}

function ignoreMissing(error: unknown): false {
  if (codeOf(error) !== "ENOENT") throw error;
  return false;
}
