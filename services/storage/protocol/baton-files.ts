import type { OperationId } from "../../model/operation.js";
import type { PathHash } from "../../model/path.js";
import type { Disk } from "../../volume/disk.js";
import { codeOf, type Name, succeeded } from "../../volume/volume.js";
import { type Baton, batonDirectory, batonName, birthName, bornName, firstBaton, newestBaton } from "./baton.js";

/** A listing that runs beside a rename may miss both names, so `look` lists a few times. */
const LOOKS_MAX = 4;

/** What a taker writes into a baton, and the epoch that the new one must exceed beside the baton's own. */
export interface Claim extends Pick<Baton, "owner" | "last"> {
  readonly aboveEpoch?: number;
}

const claimed = ({ hash, epoch }: Baton, { owner, last, aboveEpoch = 0 }: Claim): Baton => ({
  hash,
  epoch: Math.max(epoch, aboveEpoch) + 1,
  owner,
  last,
});

/**
 * The batons on the volume. Changes, the lane, client locks and repairs all take a baton here, by `take` or `takeSeen`.
 * It keeps no state, so it also runs on the volume's thread. `Batons` adds what a replica remembers.
 */
export class BatonFiles {
  constructor(private readonly disk: Disk) {}

  /**
   * One try to take the baton of a path: looks, asks `claim`, and renames. A path without a baton gets its first one,
   * from a file that is named after `maker`. Undefined when `claim` declines, or another operation was first.
   */
  async take(
    hash: PathHash,
    maker: () => OperationId,
    claim: (seen: Baton) => Claim | undefined | Promise<Claim | undefined>,
  ): Promise<Baton | undefined> {
    const seen = await this.look(hash);
    const wanted = await claim(seen ?? firstBaton(hash));
    if (!wanted) return undefined;
    if (seen) return await this.takeSeen(seen, wanted);
    const first = claimed(firstBaton(hash), wanted);
    return (await this.createFirst(maker(), hash, first)) ? first : undefined;
  }

  /** Takes a baton that was seen or guessed, and raises its epoch. Undefined when it has moved since. */
  async takeSeen(seen: Baton, claim: Claim): Promise<Baton | undefined> {
    const next = claimed(seen, claim);
    return (await this.move(seen, next)) ? next : undefined;
  }

  /** The compare-and-swap. False when `seen` is gone: another operation has moved the baton, so look again. */
  move(seen: Baton, next: Baton): Promise<boolean> {
    return this.rename(batonName(seen), batonName(next));
  }

  /**
   * The baton of a path as its directory lists it. Undefined proves nothing: none was made yet, or a rename is under
   * way.
   */
  async look(hash: PathHash): Promise<Baton | undefined> {
    for (let look = 1; ; look++) {
      const names = (await this.disk.list(this.disk.control(batonDirectory(hash)))) ?? [];
      const baton = newestBaton(hash, names);
      // `.born` says that there is a baton, so this listing most likely ran beside its rename.
      if (baton || look === LOOKS_MAX || !names.includes(`${hash}.born`)) return baton;
    }
  }

  /**
   * Creates the first baton of a path as `first`, and returns true; or completes a creation that another operation
   * began. The baton is made of a single-use file by a rename, which can succeed only once. `.born` is a hard link to
   * that file and holds its name, so all operations that meet here rename the same file.
   */
  async createFirst(operation: OperationId, hash: PathHash, first = firstBaton(hash)): Promise<boolean> {
    const { disk } = this;
    const name = birthName(operation, hash);
    const [own, born] = [disk.control(name), disk.control(bornName(hash))];
    await this.makeDirectories(batonDirectory(hash));
    if (!(await disk.stat(born))) {
      await this.createOnce(own, name, disk.kind === "network");
      if (await succeeded(() => disk.link(own, born), ["EEXIST"])) return await this.rename(name, batonName(first));
      // A survivor may have linked this file already. Then `.born` names it, and it must stay to become the baton.
      if ((await disk.readSmall(born)) !== name) await succeeded(() => disk.unlink(own), ["ENOENT"]);
    }
    const single = await disk.readSmall(born);
    if (single) await this.rename(single, batonName(firstBaton(hash)));
    return false;
  }

  /** Replaces a lost `.born` beside a baton. Without it, a listing that misses the baton would lead to a second one. */
  keepBorn(hash: PathHash): Promise<void> {
    return this.createOnce(this.disk.control(bornName(hash)), `births/lost.${hash}`, true);
  }

  private rename(source: string, target: string): Promise<boolean> {
    return succeeded(() => this.disk.rename(this.disk.control(source), this.disk.control(target)), ["ENOENT"]);
  }

  /**
   * Makes a small file unless it is there. An NFS server that repeats a create whose reply was lost answers EEXIST for the empty
   * file that it has just made: that one is filled.
   */
  private async createOnce(name: Name, content: string, sync: boolean): Promise<void> {
    try {
      await this.disk.createWith(name, content, sync);
    } catch (error) {
      if (codeOf(error) !== "EEXIST" || !this.disk.openWrite) throw error;
      if ((await this.disk.readSmall(name)) !== "") return;
      await using handle = await this.disk.openWrite(name);
      await handle.write(Buffer.from(content), 0);
      if (sync) await handle.sync();
    }
  }

  private async makeDirectories(inner: string): Promise<void> {
    const make = (name: string) => succeeded(() => this.disk.makeDirectory(this.disk.control(name)), ["EEXIST"]);
    if (await succeeded(make(inner), ["ENOENT"])) return;
    await make(inner.slice(0, inner.lastIndexOf("/")));
    await make(inner);
  }
}
