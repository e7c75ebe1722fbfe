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

/** A readdir concurrent with a rename may miss both names, so a lookup lists up to this many times. */
export const LISTINGS_MAX = 4;
/**
 * Errors that prove that a name is gone. ESTALE does not: treating it so would leave a baton unreleased, or overlook an
 * existing one.
 */
export const GONE = ["ENOENT"];
const TAKEN = ["ENOTEMPTY", "EEXIST"];

/** The fields to write into a baton when taking it. The new epoch exceeds both the old one and `aboveEpoch`. */
export interface Claim extends Pick<Baton, "owner" | "last"> {
  readonly aboveEpoch?: number;
}

/** Computes the claim from the current baton. Returns undefined to leave the baton alone. */
export type Claiming = (seen: Baton) => Claim | undefined | Promise<Claim | undefined>;

/** What is needed to create a baton for a cold path, which has no baton and whose history is all in packs. */
export interface Warming {
  /** `<operation>.<number>`, which names no other blank baton of this path. */
  blankId(): `${OperationId}.${number}`;
  /**
   * Returns the path's newest packed operation, or undefined to give up. It must check the manifest during this call,
   * which comes after a blank (placeholder) baton was seen.
   */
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
  /**
   * Finds the baton in a listing of its directory. "none": the path has no history. Undefined: the listing is
   * inconclusive.
   */
  inList(hash: PathHash, names: readonly string[], path: FilePath): Promise<Baton | "none" | undefined>;
  below(shard: string): AsyncIterable<Baton>;
  /**
   * The substitute baton for a path that has records although `probe` finds nothing. Undefined if, in this layout, that
   * means a lost baton.
   */
  absent(hash: PathHash): Baton | undefined;
  /** Recreates the baton files of a path that a power cut has lost. */
  repair?(hash: PathHash, seen: Baton | undefined, maker: () => OperationId): Promise<void>;
}

export function claimed({ isCold: _, ...seen }: Baton, { owner, last, aboveEpoch = 0 }: Claim): Baton {
  return { ...seen, epoch: Math.max(seen.epoch, aboveEpoch) + 1, owner, last };
}

/**
 * File operations on batons, the per-path ownership records (baton.ts). Changes, client locks and redos all acquire a
 * baton here, by `take` or `takeSeen`. The class is stateless, so it also runs on the volume's I/O thread. `Batons`
 * adds caching.
 */
export class BatonFiles {
  constructor(private readonly disk: Disk) {}

  /**
   * One attempt to take the baton of a path: lists it, calls `claim`, and renames it. Undefined if `claim` declines or
   * another operation wins the race.
   *
   * A cold path first gets a blank baton, a placeholder without epoch or owner. While the blank exists, the path has no
   * other baton and cannot change. So a head that is read after the blank was seen is still current if the rename of
   * the blank succeeds (docs/internals/cold-paths.md).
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

  /** Compare-and-swap by rename. False if `seen` no longer exists; the caller must then read the baton again. */
  move(seen: Baton, next: Baton): Promise<boolean> {
    return this.rename(batonName(seen), batonName(next));
  }

  /** The baton of a hot path. Undefined if the path was cold at some moment of the call. */
  async probe(hash: PathHash): Promise<Baton | undefined> {
    for (let attempt = 1; ; attempt++) {
      const names = await this.list(hash);
      if (names?.length !== 0) return newestBaton({ hash }, names ?? []);
      if (attempt === 1) continue;
      // The listing may have raced with a rename; only rmdir proves the directory empty. If the volume refuses that,
      // list repeatedly.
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
   * Creates the path's directory with a blank baton, and returns the blank's name; undefined if a competitor wins.
   *
   * A path must never have two batons. So each creator makes a single-use file in `births/`, unlinks its competitors'
   * files, creates the directory, and renames its file into it. Of two creators, one lists after the other has made its
   * file, so it either removes that file or finds the directory taken. Renaming a whole directory into place would be
   * simpler, but on distributed GlusterFS the loser of that race no longer sees the winner's directory.
   */
  private async makeBlank(hash: PathHash, id: `${OperationId}.${number}`): Promise<string | undefined> {
    const { disk } = this;
    const own = `${id}.${hash}`;
    const remove = (name: string) => succeeded(() => disk.unlink(disk.control(`births/${name}`)), GONE);
    let isPlaced = false;
    try {
      // EEXIST means that a network file system retransmitted a call that had already succeeded.
      await succeeded(() => disk.createWith(disk.control(`births/${own}`), "", false), ["EEXIST"]);
      for (const name of (await disk.list(disk.control("births"))) ?? [])
        if (name !== own && name.endsWith(hash)) await remove(name);
      isPlaced =
        (await this.makeDirectory(hash)) &&
        (await this.rename(`births/${own}`, `${batonDirectory({ hash })}/${BLANK}${id}`));
      return isPlaced ? `${BLANK}${id}` : undefined;
    } finally {
      // A leftover file is removed when this path next gets a baton, or when the incarnation is closed.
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
        // The shard directory is missing: the cleanup of idle batons removes empty ones.
        if (!isFirst) return false;
        await make(shardOf(hash));
      }
    }
  }

  private rename(source: string, target: string): Promise<boolean> {
    return succeeded(() => this.disk.rename(this.disk.control(source), this.disk.control(target)), GONE);
  }
}
