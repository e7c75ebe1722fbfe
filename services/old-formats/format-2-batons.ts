/**
 * The batons of formats 1 and 2. A baton is a path's ownership file, which a writer takes by renaming it. In these
 * formats, every path that was ever changed keeps its baton, and the batons of many paths share a directory.
 */
import { isOperationId, NO_OPERATION, type OperationId } from "../model/operation.js";
import type { PathHash } from "../model/paths/path.js";
import {
  type Baton,
  type BatonLocation,
  batonDirectory,
  batonName,
  isPathHash,
  newestBaton,
  shardOf,
  shardsAmong,
} from "../storage/protocol/baton.js";
import { BatonFiles, type BatonLayout, type Claiming, claimed, LISTINGS_MAX } from "../storage/protocol/baton-files.js";
import type { Disk } from "../volume/disk.js";
import { codeOf, type Name, succeeded, unless } from "../volume/volume.js";

const directoryOf = (hash: PathHash): string => batonDirectory({ hash, isFormat2: true });
/** The marker file that records that a path's first baton was created. */
export const bornName = (hash: PathHash): string => `${directoryOf(hash)}/${hash}.born`;
/** The single-use file that becomes a path's first baton. */
const birthName = (operation: OperationId, hash: PathHash): string => `births/${operation}.${hash}`;

const firstBaton = (hash: PathHash): Baton => ({
  hash,
  epoch: 0,
  owner: NO_OPERATION,
  last: NO_OPERATION,
  isFormat2: true,
});

/** Finds, takes and creates these batons. It keeps no state, so it can also be used on the volume's I/O thread. */
export class Format2Batons implements BatonLayout {
  readonly isLasting = false;
  private readonly files: BatonFiles;

  constructor(private readonly disk: Disk) {
    this.files = new BatonFiles(disk);
  }

  locationOf(hash: PathHash): BatonLocation {
    return { hash, isFormat2: true };
  }

  /**
   * Takes the path's baton, in the state that `claim` asks for. Undefined if `claim` declines, or another writer was
   * faster. A path without a baton gets its first one, for which `maker` supplies an operation id (see `createFirst`).
   */
  async take(hash: PathHash, maker: () => OperationId, claim: Claiming): Promise<Baton | undefined> {
    const seen = await this.probe(hash);
    const wanted = await claim(seen ?? firstBaton(hash));
    if (!wanted) return undefined;
    if (seen) return await this.files.takeSeen(seen, wanted);
    const first = claimed(firstBaton(hash), wanted);
    return (await this.createFirst(maker(), hash, first)) ? first : undefined;
  }

  /** Finds the path's baton. Undefined is inconclusive: none exists yet, or the listing raced with a rename. */
  async probe(hash: PathHash): Promise<Baton | undefined> {
    for (let attempt = 1; ; attempt++) {
      const names = (await this.disk.list(this.disk.control(directoryOf(hash)))) ?? [];
      const baton = newestBaton(this.locationOf(hash), names);
      // List again if `.born` exists but no baton was seen. The listing has then most likely raced with a rename of the
      // baton.
      if (baton || attempt === LISTINGS_MAX || !names.includes(`${hash}.born`)) return baton;
    }
  }

  async inList(hash: PathHash, names: readonly string[]) {
    return newestBaton(this.locationOf(hash), names) ?? (names.includes(`${hash}.born`) ? undefined : "none");
  }

  async *below(shard: string): AsyncGenerator<Baton> {
    const list = async () => await this.disk.list(this.disk.control(shard));
    for (const directory of shardsAmong(shard, await unless(["ENOTDIR"], list())))
      yield* (await unless(["ENOTDIR"], this.allIn(directory))) ?? [];
  }

  absent(): undefined {}

  repair(hash: PathHash, seen: Baton | undefined, maker: () => OperationId): Promise<void> {
    return seen ? this.keepBorn(hash) : this.createAgain(maker(), hash);
  }

  /** The batons of all paths that share `directory`. */
  async allIn(directory: string): Promise<Baton[]> {
    const names = (await this.disk.list(this.disk.control(directory))) ?? [];
    const found: Baton[] = [];
    for (const hash of new Set(names.map((name) => name.slice(0, name.indexOf("."))).filter(isPathHash))) {
      // If the listing has no baton for this hash, it may have raced with a rename, so probe again.
      const baton = newestBaton(this.locationOf(hash), names) ?? (await this.probe(hash));
      if (baton) found.push(baton);
    }
    return found;
  }

  /**
   * Creates the first baton of a path as `first`, and returns true. If another operation has begun the creation, it
   * completes that instead, and returns false.
   *
   * A path must never get two batons. An exclusive create cannot ensure that, because a baton's name keeps changing. So
   * each creator writes a single-use file that contains its own name, and tries to hard-link it as `.born`, a name that
   * never changes. Only one link succeeds. All creators then read the winning file's name from `.born`, and try to
   * rename that file to the baton. Only one rename succeeds.
   */
  async createFirst(operation: OperationId, hash: PathHash, first = firstBaton(hash)): Promise<boolean> {
    const { disk } = this;
    const name = birthName(operation, hash);
    const own = disk.control(name);
    const born = disk.control(bornName(hash));
    await this.makeDirectories(hash);
    if (!(await disk.stat(born))) {
      await this.createOnce(own, name, disk.kind === "network");
      // ENOENT means that another replica has taken this replica for dead, and has completed the creation
      // (`helpBirth`).
      if (await succeeded(() => disk.link(own, born), ["EEXIST", "ENOENT"]))
        return await this.rename(name, batonName(first));
      // The link has failed, so remove the single-use file, unless `.born` names it. In that case another replica has
      // made the link for this one, and the file must stay to become the baton.
      if ((await disk.readSmall(born)) !== name) await succeeded(() => disk.unlink(own), ["ENOENT"]);
    }
    const single = await disk.readSmall(born);
    if (single) await this.rename(single, batonName(firstBaton(hash)));
    return false;
  }

  /**
   * Makes it possible to replace a lost baton. It first completes any interrupted creation. If there is still no baton,
   * it removes `.born`, which would keep the next writer from creating one.
   */
  private async createAgain(operation: OperationId, hash: PathHash): Promise<void> {
    const { disk } = this;
    await this.createFirst(operation, hash);
    if (await this.probe(hash)) return;
    const moved = `${birthName(operation, hash)}.lost`;
    if (!(await this.rename(bornName(hash), moved))) return;
    // Another replica may have created a baton between the probe and the rename: then `.born` is put back.
    if (await this.probe(hash))
      await succeeded(() => disk.link(disk.control(moved), disk.control(bornName(hash))), ["EEXIST"]);
    await disk.unlink(disk.control(moved));
  }

  /** Replaces a lost `.born` beside a baton. Without it, a listing that misses the baton would lead to a second one. */
  async keepBorn(hash: PathHash): Promise<void> {
    const born = this.disk.control(bornName(hash));
    if (!(await this.disk.stat(born))) await this.createOnce(born, `births/lost.${hash}`, true);
  }

  /**
   * Recovers the file `births/<name>` that an interrupted creator has left. Turns it into the path's first baton, or
   * removes it if the baton was made from another file.
   */
  async helpBirth(name: string): Promise<void> {
    const { disk } = this;
    const hash = name.slice(name.lastIndexOf(".") + 1);
    const operation = name.slice(0, name.lastIndexOf("."));
    const single = disk.control(`births/${name}`);
    if (!isPathHash(hash)) return;
    // A name without an operation id comes from the creation of a format 3 baton. Such a file is always safe to remove.
    if (!isOperationId(operation)) return void (await succeeded(() => disk.unlink(single), ["ENOENT"]));
    // Try to link the file as `.born` instead of just removing it. Its creator may only be stalled and about to link
    // it, and `.born` must never name a file that was removed before it became the baton.
    await this.completeBirth(single, `births/${name}`);
    const born = disk.control(bornName(hash));
    await succeeded(() => disk.link(single, born), ["EEXIST", "ENOENT"]);
    // If the baton exists, only remove the single-use file. Both can exist after a power cut, on a file system that
    // reorders directory updates.
    if (await this.probe(hash)) return void (await succeeded(() => disk.unlink(single), ["ENOENT"]));
    await this.createFirst(operation, hash);
    if ((await disk.readSmall(born)) !== `births/${name}`) await succeeded(() => disk.unlink(single), ["ENOENT"]);
  }

  /** Writes the file's own name into it, if its creator died first. Otherwise `.born` would stay empty forever. */
  private async completeBirth(single: Name, content: string): Promise<void> {
    const known = await this.disk.readSmall(single);
    if (known === undefined || known === content || !this.disk.openWrite) return;
    const handle = await unless(["ENOENT"], this.disk.openWrite(single));
    if (!handle) return;
    await using open = handle;
    await open.write(Buffer.from(content), 0);
    await open.sync();
  }

  private rename(source: string, target: string): Promise<boolean> {
    return succeeded(() => this.disk.rename(this.disk.control(source), this.disk.control(target)), ["ENOENT"]);
  }

  /**
   * Creates a small file unless it exists. An existing empty file is filled with `content`. That case arises on NFS: if
   * the reply to a create is lost, the retransmitted create fails with EEXIST on the file that the first has made.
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

  private async makeDirectories(hash: PathHash): Promise<void> {
    const make = (name: string) => succeeded(() => this.disk.makeDirectory(this.disk.control(name)), ["EEXIST"]);
    if (await succeeded(make(directoryOf(hash)), ["ENOENT"])) return;
    await make(shardOf(hash));
    await make(directoryOf(hash));
  }
}
