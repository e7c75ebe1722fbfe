/**
 * A baton is a path's ownership record: a file whose name holds an epoch (the fencing token), the owning operation and
 * the last committed operation. A path with a baton is hot. A cold path has none, and its head (newest revision) is
 * found in the packs that the manifest lists.
 */
import { allOf } from "../../model/async/each.js";
import type { OperationId } from "../../model/operation.js";
import type { PathHash } from "../../model/paths/path.js";
import type { Disk } from "../../volume/disk.js";
import { succeeded } from "../../volume/volume.js";
import { type Baton, BLANK, batonDirectory, batonName, type ColdHead, coldBaton, GONE, newestBaton } from "./baton.js";
import { Birth } from "./birth.js";

/**
 * How often a lookup lists a baton's directory at most. One listing is not enough: a readdir that races with a rename
 * of the baton may return neither its old nor its new name.
 */
const LISTINGS_MAX = 4;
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
  /** Called when a competitor has cancelled the birth. */
  onCancelled?(): Promise<void>;
}

function claimed({ isCold: _, ...seen }: Baton, { owner, last, aboveEpoch = 0 }: Claim): Baton {
  return { ...seen, epoch: Math.max(seen.epoch, aboveEpoch) + 1, owner, last };
}

/** The baton that `claim` wants for a cold path with this head. */
async function firstBaton(hash: PathHash, head: ColdHead | undefined, claim: Claiming): Promise<Baton | undefined> {
  const wanted = head && (await claim(coldBaton(hash, head)));
  return head && wanted && claimed(coldBaton(hash, head), wanted);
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
   * A cold path first gets a blank baton, a placeholder without epoch or owner. While the blank counts, the path has no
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
    if (!warming) return undefined;
    for (const each of this.blanksIn(hash, names)) await each.removeBlank();
    if (names && !(await this.removeIfEmpty(hash))) return undefined;
    return await this.bear(hash, new Birth(this.disk, hash, warming.blankId()), warming, claim);
  }

  private async bear(hash: PathHash, birth: Birth, warming: Warming, claim: Claiming) {
    if (!(await birth.place())) return void (await warming.onCancelled?.());
    let isTaken = false;
    try {
      const [stands, head] = await allOf([birth.stands(), warming.headNow()]);
      if (stands) {
        const first = await firstBaton(hash, head, claim);
        if (!first) return undefined;
        [isTaken] = await allOf([this.rename(birth.blank, batonName(first)), birth.removeIntent()]);
        if (isTaken) return first;
      }
    } finally {
      // A blank that stays is removed by the path's next writer, or by retirement.
      if (!isTaken) await Promise.allSettled([birth.removeBlank(), birth.removeIntent()]);
    }
    return void (await warming.onCancelled?.());
  }

  /** The births whose blanks are among `names`. */
  private blanksIn(hash: PathHash, names: readonly string[] = []): Birth[] {
    const ids = names.flatMap((name) => (name.startsWith(BLANK) ? name.slice(BLANK.length) : []));
    return ids.map((id) => new Birth(this.disk, hash, id));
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
      const baton = newestBaton({ hash }, names ?? []);
      if (baton || !names) return baton;
      const [birth] = this.blanksIn(hash, names);
      if (birth && (await birth.stands())) return undefined;
      if (attempt === 1) continue;
      // A blank without its intent says nothing: the listing may have missed a baton beside it. Nor does a file that
      // NFS has hidden. If such an entry cannot be removed, `LISTINGS_MAX` listings without a baton must do.
      const isCleared = birth
        ? await birth.removeBlank().then(
            () => true,
            () => false,
          )
        : names.length === 0;
      if (!isCleared && attempt >= LISTINGS_MAX) return undefined;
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

  private rename(source: string, target: string): Promise<boolean> {
    return succeeded(() => this.disk.rename(this.disk.control(source), this.disk.control(target)), GONE);
  }
}
