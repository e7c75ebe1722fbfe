/**
 * A baton is a path's ownership record: a file whose name holds an epoch (the fencing token), the owning operation and
 * the last committed operation. A path with a baton is hot. A cold path has none, and its head (newest revision) is
 * found in the packs that the manifest lists.
 */
import type { OperationId } from "../../model/operation.js";
import type { FilePath, PathHash } from "../../model/paths/path.js";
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

/**
 * How often a lookup lists a baton's directory at most. One listing is not enough: a readdir that races with a rename
 * of the baton may return neither its old nor its new name.
 */
export const LISTINGS_MAX = 4;
/**
 * The error codes that prove that a name is gone. ESTALE is not among them: mistaking it for a missing name could leave
 * a baton unreleased, or overlook an existing baton.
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
  /** Returns a unique id for a blank baton, the placeholder that reserves a cold path until its real baton exists. */
  blankId(): `${OperationId}.${number}`;
  /**
   * Returns the path's newest packed operation, or undefined to give up. It is called once the blank baton exists,
   * which keeps the path from changing. The path may have changed until just before that, so the result must come from
   * the current manifest, and not from an outdated cached one.
   */
  headNow(): Promise<ColdHead | undefined>;
}

/**
 * The directory layout of batons in one volume format. It also decides what a missing baton means. Formats 2 and 3 have
 * different implementations.
 */
export interface BatonLayout {
  /**
   * False in format 2, because the upgrade to format 3 discards all batons. Callers must then not use a baton as the
   * only record of something, such as a change that still has to be applied to its file.
   */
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
   * For crash recovery, when a path has journal records but `probe` finds no baton. Returns an in-memory baton from
   * which recovery can start. Undefined if this layout needs a baton file, which `repair` must then recreate.
   */
  absent(hash: PathHash): Baton | undefined;
  /** Recreates the baton files of a path that a power cut has lost. */
  repair?(hash: PathHash, seen: Baton | undefined, maker: () => OperationId): Promise<void>;
}

export function claimed({ isCold: _, ...seen }: Baton, { owner, last, aboveEpoch = 0 }: Claim): Baton {
  return { ...seen, epoch: Math.max(seen.epoch, aboveEpoch) + 1, owner, last };
}

/**
 * File operations on batons, the per-path ownership records (baton.ts). Changes, client locks and crash recovery all
 * acquire a baton here, by `take` or `takeSeen`. The class is stateless, so it also runs on the volume's I/O thread.
 * `Batons` adds caching.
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

  /** Takes the baton by renaming it from the state `seen`, and raises its epoch. Undefined if `seen` is outdated. */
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
      // An empty listing may have raced with a rename of the baton. Only a successful rmdir proves that the directory
      // is empty. If rmdir fails, as on a read-only volume, accept `LISTINGS_MAX` empty listings instead.
      if (await this.removeIfEmpty(hash).catch(() => attempt >= LISTINGS_MAX)) return undefined;
    }
  }

  /** Removes the path's baton directory if it is empty. False if it holds a baton, even one that is being renamed. */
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
   * files, creates the directory, and renames its file into it. If two creators race, at least one of them lists
   * `births/` after the other has made its file. If that file is still there, it is unlinked, and its rename fails. If
   * it was already renamed, the directory exists, and the second mkdir fails.
   *
   * Renaming a whole directory into place would be simpler, but on distributed GlusterFS the loser of that race no
   * longer sees the winner's directory.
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
      // Errors are ignored. A leftover file is removed when this path next gets a baton, or after this process has
      // ended.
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
