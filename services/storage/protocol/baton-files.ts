import type { OperationId } from "../../model/operation.js";
import type { FilePath, PathHash } from "../../model/path.js";
import type { Disk } from "../../volume/disk.js";
import { codeOf, succeeded } from "../../volume/volume.js";
import {
  type Baton,
  type BatonLocation,
  BLANK,
  batonDirectory,
  batonName,
  type ColdHead,
  coldBaton,
  type Hint,
  newestBaton,
  shardOf,
} from "./baton.js";

/** A listing that runs beside a rename may miss both names, so a look lists a few times. */
export const LISTINGS_MAX = 4;
/** Not ESTALE, which does not say that a name is gone: a baton would stay unfinished, or a hot path seem cold. */
export const GONE = ["ENOENT"];
const TAKEN = ["ENOTEMPTY", "EEXIST"];

/** What a taker writes into a baton, and the epoch that the new one must exceed beside the baton's own. */
export interface Claim extends Pick<Baton, "owner" | "last"> {
  readonly aboveEpoch?: number;
}

/** Given the baton that was seen; undefined declines. */
export type Claiming = (seen: Baton) => Claim | undefined | Promise<Claim | undefined>;

/** What a taker needs if the path is cold. */
export interface Warming {
  /** `<operation>.<number>`, which names no other blank baton of this path. */
  blankId(): `${OperationId}.${number}`;
  /** Called once a blank baton was seen. It must look at the manifest then, and not before. Undefined declines. */
  headNow(): Promise<ColdHead | undefined>;
}

/** Where the batons of a volume lie, and what it means that a path has none. The upgrade to format 3 swaps it. */
export interface BatonLayout {
  /** False if an upgrade will drop these batons. Then none may hold anything that the packs lack. */
  readonly isLasting: boolean;
  locationOf(hash: PathHash): BatonLocation;
  take(
    hash: PathHash,
    maker: () => OperationId,
    claim: Claiming,
    path: FilePath,
    hint?: Hint,
  ): Promise<Baton | undefined>;
  probe(hash: PathHash, path: FilePath, hint?: Hint): Promise<Baton | undefined>;
  /** What one listing of the baton's directory tells: "none" for a path without a history, undefined for nothing. */
  inList(hash: PathHash, names: readonly string[], path: FilePath): Promise<Baton | "none" | undefined>;
  below(shard: string): AsyncIterable<Baton>;
  /** What stands for the baton of a path that has records, where `look` finds nothing. Undefined if it is lost then. */
  absent(hash: PathHash): Baton | undefined;
  /** After a power cut: makes again what a path has lost of its files. */
  repair?(hash: PathHash, seen: Baton | undefined, maker: () => OperationId): Promise<void>;
}

export function claimed({ isCold: _, ...seen }: Baton, { owner, last, aboveEpoch = 0 }: Claim): Baton {
  return { ...seen, epoch: Math.max(seen.epoch, aboveEpoch) + 1, owner, last };
}

/**
 * The batons on the volume. Changes, the lane, client locks and redos all take a baton here, by `take` or `takeSeen`.
 * It keeps no state, so it also runs on the volume's thread. `Batons` adds what a replica remembers.
 */
export class BatonFiles {
  constructor(private readonly disk: Disk) {}

  /**
   * One try to take the baton of a path: looks, asks `claim`, and renames. Undefined when `claim` declines, or another
   * operation was first.
   *
   * A cold path first gets a blank baton, which says nothing. While that name exists the path has no other baton, so a
   * head that is read after it was seen is still the head when its rename succeeds (docs/internals/cold-paths.md).
   */
  async take(hash: PathHash, warming: Warming | undefined, claim: Claiming): Promise<Baton | undefined> {
    const names = await this.list(hash);
    const seen = newestBaton({ hash }, names ?? []);
    if (seen) {
      const wanted = await claim(seen);
      return wanted && (await this.takeSeen(seen, wanted));
    }
    if (!warming || (names?.length === 0 && !(await this.removeIfEmpty(hash)))) return undefined;
    const blank = names?.find((name) => name.startsWith(BLANK)) ?? (await this.makeBlank(hash, warming.blankId()));
    const head = blank && (await warming.headNow());
    const wanted = head && (await claim(coldBaton(hash, head)));
    if (!head || !wanted) return undefined;
    const first = claimed(coldBaton(hash, head), wanted);
    return (await this.rename(`${batonDirectory(first)}/${blank}`, batonName(first))) ? first : undefined;
  }

  /** Takes a baton that was seen or guessed, and raises its epoch. Undefined when it has moved since. */
  async takeSeen(seen: Baton, claim: Claim): Promise<Baton | undefined> {
    const next = claimed(seen, claim);
    return (await this.move(seen, next)) ? next : undefined;
  }

  /** The compare-and-swap. False when `seen` is gone: another operation has moved or retired it, so look again. */
  move(seen: Baton, next: Baton): Promise<boolean> {
    return this.rename(batonName(seen), batonName(next));
  }

  /** The baton of a hot path. Undefined if the path was cold at some moment of the call. */
  async probe(hash: PathHash): Promise<Baton | undefined> {
    for (let attempt = 1; ; attempt++) {
      const names = await this.list(hash);
      if (names?.length !== 0) return newestBaton({ hash }, names ?? []);
      if (attempt === 1) continue;
      // The listing may have run beside a rename. On a volume that refuses changes, a reader can only list repeatedly.
      if (await this.removeIfEmpty(hash).catch(() => attempt >= LISTINGS_MAX)) return undefined;
    }
  }

  /** False if the directory of the path holds a baton, even one that is being renamed. */
  private removeIfEmpty(hash: PathHash): Promise<boolean> {
    const { disk } = this;
    return succeeded(
      succeeded(() => disk.removeDirectory(disk.control(batonDirectory({ hash }))), GONE),
      TAKEN,
    );
  }

  private async list(hash: PathHash): Promise<string[] | undefined> {
    return await this.disk.list(this.disk.control(batonDirectory({ hash })));
  }

  /**
   * Gives the path a directory with a blank baton, and returns that name; undefined if a rival was first.
   *
   * The baton is made of a single-use file. Its maker removes the files of all rivals, and only then makes the directory.
   * Of two makers, one lists after the other has made its file: so it removes that file, or finds the directory taken.
   * Hence a path never has two batons. To rename a whole directory into place would be simpler, but on a distributed
   * GlusterFS volume the loser of such a race no longer sees the winner's directory.
   */
  private async makeBlank(hash: PathHash, id: `${OperationId}.${number}`): Promise<string | undefined> {
    const { disk } = this;
    const own = `${id}.${hash}`;
    const remove = (name: string) => succeeded(() => disk.unlink(disk.control(`births/${name}`)), GONE);
    let isPlaced = false;
    try {
      // EEXIST answers the repetition of a call whose reply was lost.
      await succeeded(() => disk.createWith(disk.control(`births/${own}`), "", false), ["EEXIST"]);
      for (const name of (await disk.list(disk.control("births"))) ?? [])
        if (name !== own && name.endsWith(hash)) await remove(name);
      isPlaced =
        (await this.makeDirectory(hash)) &&
        (await this.rename(`births/${own}`, `${batonDirectory({ hash })}/${BLANK}${id}`));
      return isPlaced ? `${BLANK}${id}` : undefined;
    } finally {
      // What stays goes with the next birth of this path, or when the incarnation is closed.
      if (!isPlaced) await remove(own).catch(() => undefined);
    }
  }

  /** True only if this call has made the directory of the path. */
  private async makeDirectory(hash: PathHash): Promise<boolean> {
    const make = (name: string) => succeeded(() => this.disk.makeDirectory(this.disk.control(name)), ["EEXIST"]);
    for (let isFirst = true; ; isFirst = false) {
      try {
        return await make(batonDirectory({ hash }));
      } catch (error) {
        if (!GONE.includes(codeOf(error) ?? "")) throw error;
        // Retirement removes empty shards.
        if (!isFirst) return false;
        await make(shardOf(hash));
      }
    }
  }

  private rename(source: string, target: string): Promise<boolean> {
    return succeeded(() => this.disk.rename(this.disk.control(source), this.disk.control(target)), GONE);
  }
}
