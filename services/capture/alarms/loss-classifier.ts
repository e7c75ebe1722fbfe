import { hotAmong } from "../../history/coordination/reservation.js";
import { isClaimed } from "../../history/manifest/tree-claim.js";
import { eachOf } from "../../model/async/each.js";
import { NO_ATTRIBUTES } from "../../model/attributes/file-metadata.js";
import { sameBytes } from "../../model/content.js";
import type { Damage } from "../../model/damage.js";
import { fingerprintOf } from "../../model/fingerprints.js";
import { linkContent } from "../../model/link.js";
import type { FilePath } from "../../model/paths/path.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { OldNames } from "../../volume/scan/old-names.js";
import { isProven, seemsUntouched } from "../../volume/unchanged.js";
import type { Captures } from "../engine/captures.js";
import type { CaptureDependencies } from "../engine/dependencies.js";
import type { Item } from "../engine/item.js";
import { isTreeGone } from "../gone.js";
import { GitPacks } from "../verdicts/git-packs.js";
import { holdsFile, type MoveCandidates } from "../verdicts/move-candidates.js";
import { ContentProbe, type ProbeDependencies } from "../verdicts/probe.js";
import { DELETION, EDITED } from "../verdicts/verdict.js";
import { addLateNames, type WalkScope } from "./late-names.js";

const PARALLEL = 8;
/**
 * To limit the reads after a mass change, only a sample is read among the files whose size and mtime have changed in
 * the same way. The first PROBED_MIN files are all read. Of the next PROBED_MIN, one in two is read, then one in three,
 * down to one in STRIDE_MAX.
 */
const PROBED_MIN = 512;
const STRIDE_MAX = 32;

/** A file or link with a revision, whose live entry may have been rewritten or deleted. */
export type Suspect = Item & { readonly head: HeadEntry };

/** What has become of the content of a suspect. If `damage` is undefined, the content still exists. */
export interface Classification {
  readonly damage?: Damage;
  /** The path that now has the content or its damaged version, if known. */
  readonly at?: FilePath | undefined;
}

export type ClassifierDependencies = ProbeDependencies &
  Pick<CaptureDependencies, "archive"> & { readonly captures: Pick<Captures, "comparison"> };

export function isSuspect(item: Item): item is Suspect {
  const { verdict, head, walked } = item;
  if (verdict !== "open" || !head || !holdsFile(head)) return false;
  const stat = walked?.stat;
  if (!stat) return !walked;
  return !isProven(head, stat) && !seemsUntouched(head, stat);
}

/**
 * Decides for each suspect of a walk whether its content still exists, perhaps moved or appended to, or how it was
 * lost. Attributes decide where they can. Otherwise the file and its possible move targets are read ("probed").
 *
 * Files whose attributes have changed in the same pattern are sampled, down to one in STRIDE_MAX, which bounds the
 * reads for a mass change. A loss is reported only if the path's head (newest revision) is unchanged afterwards, so a
 * concurrent restore is not mistaken for a loss.
 */
export class LossClassifier {
  /**
   * For each pattern of change: how many files had it, and the result of the last probe. A numeric result means that
   * the content was found, and is an index into the file's list of candidate paths.
   */
  private readonly samples = new Map<string, { count: number; last: Promise<Damage | number> }>();
  /** The manifest generation from before the walk, if it is known. */
  private readonly generation: number | undefined;
  private readonly gitPacks: GitPacks;

  constructor(
    private readonly dependencies: ClassifierDependencies,
    private readonly moveCandidates: MoveCandidates,
    private readonly scope: WalkScope,
    isWalkOver: boolean,
  ) {
    this.generation = isWalkOver ? undefined : dependencies.archive.generation;
    this.gitPacks = new GitPacks(dependencies);
  }

  /** Classifies the suspects. The result omits those that the service is changing, or has changed since the walk. */
  async of(suspects: readonly Suspect[]): Promise<Map<Suspect, Classification>> {
    const { archive, volume } = this.dependencies;
    const classifications = new Map<Suspect, Classification>();
    if (suspects.length === 0) return classifications;
    // A large transaction commits its revisions before it updates the live files. In between, those files differ from
    // their heads and would look damaged. So skip the paths that such a transaction has claimed.
    const { manifest } = await archive.manifests.current();
    const unclaimed = suspects.filter(({ path }) => !isClaimed(manifest, path));
    const missing: Suspect[] = [];
    await eachOf(await this.withoutRestored(unclaimed), PARALLEL, async (each) => {
      const found = each.walked && (await this.classify(each));
      // EDITED itself stands for a file that could not be compared. It may have been renamed since the walk.
      if (!found || (found.damage === EDITED && (await isTreeGone(volume, each.path)))) missing.push(each);
      else classifications.set(each, found);
    });
    const paths = missing.map(({ path }) => path);
    await addLateNames(this.dependencies, this.scope, paths, this.moveCandidates);
    await eachOf(missing, PARALLEL, async (each) => {
      classifications.set(each, await this.classify({ ...each, walked: undefined }));
    });
    const lost = [...classifications].flatMap(([each, { damage }]) => (damage || !each.walked ? each : []));
    if (lost.length > 0) for (const each of await this.outdated(lost)) classifications.delete(each as Suspect);
    return classifications;
  }

  /**
   * For a deleted file, returns the new file that seems to be its replacement, such as `a.doc.locked` for `a.doc`.
   */
  successorOf({ head, walked }: Suspect): FilePath | undefined {
    return walked ? undefined : this.moveCandidates.successorsOf(head)[0]?.path;
  }

  /**
   * Returns the suspects whose head has changed since the walk. A write either leaves a baton for its path or advances
   * the manifest generation. So if the generation is unchanged, only the paths with a baton need a check.
   */
  private async outdated(suspects: readonly Suspect[]): Promise<Item[]> {
    const { volume, archive, captures } = this.dependencies;
    const paths = suspects.map(({ path }) => path);
    const hot = await hotAmong(volume, paths);
    const isSame = (await archive.refresh()) === this.generation;
    return await captures.comparison.outdated(isSame ? suspects.filter(({ path }) => hot.has(path)) : suspects);
  }

  /**
   * Stats some suspects again, and drops those that turn out to be intact. Two kinds are checked: symbolic links, and
   * missing files that the service may have created after the walk listed their directory.
   */
  private async withoutRestored(suspects: readonly Suspect[]): Promise<Suspect[]> {
    const doubtful = suspects.filter(({ head, walked }) =>
      walked ? head.type === "link" : head.ctimeNs === 0n || head.timeMs >= this.scope.beganMs,
    );
    const wanted = doubtful.map(({ path }) => ({ path, bytesMax: -1, digestAt: -1, sizeBytes: 0, hasHistory: true }));
    const probes = wanted.length > 0 ? await this.dependencies.captures.comparison.scanner.probe(wanted, 0n) : [];
    const isThere = ({ head, walked }: Suspect, at: number): boolean => {
      const probed = probes[at];
      if (probed?.is !== "entry") return false;
      const { stat, bytes } = probed;
      if (stat.type === "symlink" && bytes)
        return sameBytes(linkContent(bytes, stat.owner, NO_ATTRIBUTES).sha256, head.sha256);
      return !walked && stat.sizeBytes === head.sizeBytes;
    };
    const there = new Set(doubtful.filter(isThere));
    // After a rename on another host, `stat` on GlusterFS may still succeed for the old name. `OldNames` detects such
    // stale names. The file is really gone from that path, so it stays a suspect.
    const oldNames = new OldNames(this.dependencies.volume);
    for (const each of there) if (!each.walked && (await oldNames.has(each.path))) there.delete(each);
    return suspects.filter((each) => !there.has(each));
  }

  private async classify(suspect: Suspect): Promise<Classification> {
    const { moveCandidates } = this;
    const { head, path, walked } = suspect;
    const stat = walked?.stat;
    const renamed = moveCandidates.withInodeOf(head);
    // Accept a move without reading the file if its ctime is unchanged, as after the rename of a parent directory. A
    // moved file with a new ctime may also have been encrypted, so it is probed below.
    if (
      stat?.inode !== head.inode &&
      moveCandidates.hasIdentityOf(head) &&
      (!renamed || renamed.ctimeNs === head.ctimeNs)
    )
      return { at: renamed?.path };
    if (await this.gitPacks.explains(head, stat)) return {};
    const isInPlace = head.type === "file" && stat?.type === "file";
    const isGrown = renamed && head.sizeBytes > 0 && renamed.sizeBytes >= head.sizeBytes;
    const moved = renamed && (isGrown || moveCandidates.hasIdentityOf(head)) ? [renamed] : [];
    const others = [moved, moveCandidates.copiesOf(head), moveCandidates.namesakesOf(head)];
    const candidates = [...new Set([...(isInPlace ? [path] : []), ...others.flat().map((each) => each.path)])];
    if (candidates.length === 0) return { damage: stat && stat.type !== "directory" ? EDITED : DELETION };
    const change = stat && [Math.sign(stat.sizeBytes - head.sizeBytes), !stat.sizeBytes, stat.mtimeNs === head.mtimeNs];
    const shape = `${change} ${others.map(({ length }) => length > 0)}`;
    const found = await this.sampled(shape, path, () => this.probe(suspect, candidates));
    return typeof found === "number" ? { at: candidates[found] } : { damage: found, at: this.successorOf(suspect) };
  }

  /** Probes a sample of the files with the same `shape` (pattern of change). The other files reuse the last result. */
  private sampled(shape: string, path: string, probe: () => Promise<Damage | number>): Promise<Damage | number> {
    const { count = 0, last: before } = this.samples.get(shape) ?? {};
    const stride = Math.min(STRIDE_MAX, 1 + Math.floor(count / PROBED_MIN));
    const last = before && fingerprintOf(path) % stride > 0 ? before : probe();
    this.samples.set(shape, { count: count + 1, last });
    return last;
  }

  private async probe(suspect: Suspect, candidates: readonly FilePath[]): Promise<Damage | number> {
    const { head, path, walked } = suspect;
    const probe = new ContentProbe(this.dependencies, head);
    // A file that has become unreadable, as by `chmod`, counts as intact if its mtime and size are unchanged.
    const seemsSame = walked?.stat?.mtimeNs === head.mtimeNs && walked.stat.sizeBytes === head.sizeBytes;
    for (const [at, each] of candidates.entries())
      if ((await probe.isAt(each)) ?? (each === path && seemsSame)) return at;
    if (candidates[0] === path) return await probe.damageAt(path);
    const successor = this.successorOf(suspect);
    return successor ? await probe.damageAt(successor) : DELETION;
  }
}
