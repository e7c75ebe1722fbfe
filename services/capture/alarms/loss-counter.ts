import { EVIDENCE_KINDS, type Evidence, type EvidenceKind, type LossKind } from "../../model/damage.js";
import { ancestorsOf, commonTreeOf, type FilePath, isBelow } from "../../model/paths/path.js";
import { noCounts, totalOf } from "./rounds.js";
import type { FileLoss } from "./tally.js";

/** A directory is reported as lost if it has lost at least this percentage of its files. */
const DIRECTORY_PERCENT = 90;
/** How many directories an alarm names. */
const DIRECTORIES_MAX = 5;

export interface AlarmLimits {
  readonly alarmPercent: number;
  readonly alarmFilesMin: number;
}

/** Counts the files of one snapshot, and those lost since. It streams paths, and keeps only a stack of directories. */
export class LossCounter {
  files = 0;
  /** The number of lost files whose path no longer exists. */
  deleted = 0;
  readonly counts = noCounts();
  /** The losses that the first capture after the snapshot has found. */
  readonly first = noCounts();
  /** The number of losses in each round, by its index. */
  readonly ofRound = new Map<number, number>();
  /** The number of lost files that were created after the snapshot. No other count has them. */
  newer = 0;
  /**
   * The outermost directories that have lost nearly all their files, those with the most losses first. An edited file
   * does not count as lost for this purpose.
   */
  directories: Evidence[] = [];
  /** For each kind, the smallest tree with the losses of that capture, also of files that the snapshot lacks. */
  readonly trees: Partial<Record<LossKind, string>> = {};
  private readonly found = new Map<EvidenceKind, Evidence>();
  /** The ancestors of the last file, each with the counters' values when it was entered. */
  private readonly open: { path: string; files: number; severe: number }[] = [];
  private severe = 0;

  constructor(
    private readonly tree: string,
    private readonly limits: AlarmLimits,
  ) {}

  get lost(): number {
    return totalOf(this.counts);
  }

  get hasLostShare(): boolean {
    return this.lost >= Math.max(this.limits.alarmFilesMin, (this.files * this.limits.alarmPercent) / 100);
  }

  get evidence(): Evidence[] {
    return [...EVIDENCE_KINDS.flatMap((kind) => this.found.get(kind) ?? []), ...this.directories];
  }

  /** Counts one file. Files must be added in the byte order of their paths. */
  add(path: FilePath, loss: FileLoss | undefined, isFirst: boolean): void {
    this.enter(path);
    this.files += 1;
    if (!loss) return;
    this.counts[loss.kind] += 1;
    this.ofRound.set(loss.round, (this.ofRound.get(loss.round) ?? 0) + 1);
    if (isFirst) this.first[loss.kind] += 1;
    if (loss.kind !== "edited") this.severe += 1;
    if (loss.kind === "deleted") this.deleted += 1;
    if (loss.evidence > 0)
      for (const [bit, kind] of EVIDENCE_KINDS.entries()) if (loss.evidence & (1 << bit)) this.note(kind, path);
  }

  end(): void {
    while (this.open.length > 0) this.leave();
  }

  private note(kind: EvidenceKind, file: FilePath): void {
    if (kind === "NEW_SUFFIX") this.deleted += 1;
    const evidence = this.found.get(kind) ?? { kind, files: 0, path: file as string, example: file, suffix: "" };
    this.found.set(kind, { ...evidence, files: evidence.files + 1, path: commonTreeOf(evidence.path, file) });
  }

  private enter(file: FilePath): void {
    const { open, files, severe } = this;
    while (open.length > 0 && !isBelow(file, open.at(-1)!.path)) this.leave();
    const top = open.at(-1)?.path ?? this.tree;
    if (file.lastIndexOf("/") <= top.length) return;
    for (const path of ancestorsOf(file).reverse()) if (path.length > top.length) open.push({ path, files, severe });
  }

  private leave(): void {
    const { path, ...before } = this.open.pop()!;
    const { alarmFilesMin, alarmPercent } = this.limits;
    const lost = this.severe - before.severe;
    const share = Math.max(DIRECTORY_PERCENT, alarmPercent) / 100;
    if (lost < Math.max(alarmFilesMin, share * (this.files - before.files))) return;
    if (this.directories.some((each) => isBelow(each.path, path) && each.files === lost)) return;
    const others = this.directories.filter((each) => !isBelow(each.path, path));
    this.directories = [...others, { kind: "DIRECTORY_LOST" as const, files: lost, path, example: "", suffix: "" }]
      .sort((left, right) => right.files - left.files)
      .slice(0, DIRECTORIES_MAX);
  }
}
