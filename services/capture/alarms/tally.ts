/**
 * Keeps count of the files that other programs have recently deleted or damaged in a tree, so that mass damage opens an
 * alarm. Each such file is a "loss". A "round" is the losses that one capture has found, with a snapshot from before
 * them.
 */
import { hash } from "node:crypto";
import { ulid } from "ulid";
import { forEachInSlices } from "../../model/async/event-loop.js";
import { type Damage, EVIDENCE_KINDS, LOSS_KINDS, type LossKind } from "../../model/damage.js";
import { Fingerprints, fingerprintOf } from "../../model/fingerprints.js";
import { openAlarmsIn, type Snapshot } from "../../model/snapshot.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { differenceKeyOf, type LossFiles } from "../engine/loss-files.js";
import { holdsFile } from "../verdicts/move-candidates.js";
import type { Suspect } from "./loss-classifier.js";
import {
  closestOf,
  endsOf,
  isLasting,
  isMany,
  isReported,
  join,
  mainKindsOf,
  noCounts,
  ROUNDS_MAX,
  type Round,
  type RoundTiming,
  STRAY_MAX,
} from "./rounds.js";

/**
 * The value of `FileLoss.round` for a loss that is too old to count towards an alarm. Such a loss stays in the table
 * until a capture has stored the change. Otherwise the next capture would find it again, and count it as new.
 */
const NO_ROUND = 15;
const SUFFIXES_MAX = 64;

/** The loss of one file. It is stored in 48 bits. */
export interface FileLoss {
  readonly kind: LossKind;
  /** One bit for each of EVIDENCE_KINDS. */
  readonly evidence: number;
  /**
   * `round` is the index of the round that found the loss. `firstRound` is the first round whose snapshot has the file.
   */
  readonly round: number;
  readonly firstRound: number;
  /**
   * Whether the running capture has seen this loss as a difference between the live tree and the history. If so, the
   * deletion or damage is not stored as a revision yet.
   */
  readonly isPending: boolean;
  /**
   * Two 16-bit hashes. `digest` identifies the lost content, to detect that the file was restored. `state` identifies
   * the damaged state (see `differenceKeyOf`), to detect that a later walk sees the same loss.
   */
  readonly digest: number;
  readonly state: number;
}

const encoded = ({ kind, evidence, round, firstRound, isPending, digest, state }: FileLoss): number =>
  (state * 2 ** 16 + digest) * 2 ** 16 +
  (LOSS_KINDS.indexOf(kind) | (evidence << 3) | (round << 7) | (firstRound << 11) | (Number(isPending) << 15));

const decoded = (bits: number): FileLoss => ({
  kind: LOSS_KINDS[bits & 7]!,
  evidence: (bits >> 3) & 15,
  round: (bits >> 7) & 15,
  firstRound: (bits >> 11) & 15,
  isPending: (bits & (1 << 15)) !== 0,
  digest: bits >>> 16,
  state: Math.floor(bits / 2 ** 32),
});

const digestOf = ({ sha256 }: HeadEntry): number => (sha256[0]! << 8) | sha256[1]!;
const stateOf = ({ head, walked }: Suspect): number => differenceKeyOf(head, walked?.stat) & 0xffff;

export const tallyNameOf = (tree: string): string => `tree.${hash("sha256", tree)}`;
export const isCreatedAfter = ({ revision, timeMs }: HeadEntry, snapshot: Snapshot): boolean =>
  revision === 1 && timeMs > snapshot.timeMs;

interface Header {
  readonly version: string;
  readonly rounds: readonly (Omit<Round, "snapshot"> & { readonly snapshot: number })[];
}

/**
 * The persistent count of the files that a tree has recently lost. Losses are grouped in rounds, each with the losses
 * of one capture (or several merged ones) and a snapshot from before them.
 *
 * A file is counted once however many captures see it, because losses are keyed by a fingerprint of the path. Whether
 * an alarm has reported a round is not stored here: it follows from the role of the round's snapshot. So a single
 * compare-and-swap of the manifest both opens an alarm and marks its losses as reported.
 */
export class LossTally {
  /** Oldest first. */
  rounds: Round[] = [];
  /** Changes with each save. Empty if no tally is stored for the tree. */
  version = "";
  /** The totals of the losses that were passed to `add`. `addRound` turns them into a round. */
  readonly fresh: Pick<Round, "counts" | "lostBytes" | "continuesMs"> = { counts: noCounts(), lostBytes: 0 };
  /** The snapshot ids of all stored rounds at load time, including rounds that have expired since. */
  readonly snapshotIds = new Set<number>();
  private readonly suffixes = new Map<string, number>();
  private losses = new Fingerprints();
  private ends: ReturnType<typeof endsOf>[] = [];

  private constructor(
    private readonly files: LossFiles,
    private readonly tree: string,
    readonly timing: RoundTiming,
  ) {}

  static async load(
    files: LossFiles,
    tree: string,
    snapshots: () => Promise<readonly Snapshot[]>,
    timing: RoundTiming,
  ) {
    const tally = new LossTally(files, tree, timing);
    const found = await files.read<Header>(tallyNameOf(tree));
    if (!found) return tally;
    tally.version = found.header.version;
    tally.losses = found.table;
    // Read the snapshots after the tally file. A snapshot is created before the file refers to it, so in this order a
    // missing snapshot has really been deleted.
    const all = await snapshots();
    const alarms = openAlarmsIn(all);
    const alarmOf = (id: number) => alarms.find(({ good }) => good.id === id);
    const targets: (Round | undefined)[] = [];
    for (const stored of found.header.rounds) {
      tally.snapshotIds.add(stored.snapshot);
      const snapshot = all.find(({ id, role }) => id === stored.snapshot && (role?.is === "precaution" || alarmOf(id)));
      const reported = targets.findLast(
        (each) => each && stored.lastMs <= (alarmOf(each.snapshot.id)?.finding.timeMs ?? 0),
      );
      if (!snapshot && reported) join(reported, stored);
      targets.push(snapshot ? { ...stored, snapshot } : reported);
    }
    await tally.regroup(targets, (loss) => ({ ...loss, isPending: false }));
    await tally.expire();
    return tally;
  }

  get size(): number {
    return this.losses.size;
  }

  async save(): Promise<void> {
    const name = tallyNameOf(this.tree);
    if (this.rounds.length + this.size === 0) {
      this.version = "";
      return await this.files.remove(name);
    }
    const rounds = this.rounds.map((each) => ({ ...each, snapshot: each.snapshot.id }));
    const header: Header = { version: ulid(), rounds };
    await this.files.write(name, header, this.losses);
    this.version = header.version;
  }

  /**
   * Whether an earlier capture has already counted this same loss without storing it. If so, marks the loss as pending.
   */
  recognizes(suspect: Suspect): boolean {
    const loss = this.find(suspect.path);
    if (!loss || loss.state !== stateOf(suspect)) return false;
    this.put(suspect.path, { ...loss, isPending: true });
    return true;
  }

  /** Counts a loss. If the file is damaged already, the fresh losses continue the round of that damage. */
  add(suspect: Suspect, damage: Damage, successor: string | undefined): void {
    const { path, head } = suspect;
    const { fresh } = this;
    const seen = { isPending: true, state: stateOf(suspect) };
    let { kind } = damage;
    let evidence = damage.evidence.reduce((bits, each) => bits | (1 << EVIDENCE_KINDS.indexOf(each)), 0);
    const earlier = this.lossAt(path, head);
    const round = earlier && this.rounds[earlier.round];
    if (earlier && round) {
      const wasDamaged = this.isDamage(earlier, head);
      if (wasDamaged && kind !== "edited") fresh.continuesMs = Math.min(fresh.continuesMs ?? Infinity, round.lastMs);
      // A comparison with a ruined content finds no evidence, so the file keeps that of its first damage.
      const isWeaker = wasDamaged && kind !== "deleted" && LOSS_KINDS.indexOf(kind) < LOSS_KINDS.indexOf(earlier.kind);
      if (!isReported(round) && (isWeaker || kind === earlier.kind)) {
        this.put(path, { ...earlier, ...seen });
        return;
      }
      if (isWeaker && kind !== "edited") ({ kind, evidence } = earlier);
      round.hitAgain = (round.hitAgain ?? 0) + 1;
    }
    this.put(path, {
      ...seen,
      kind,
      evidence,
      round: this.rounds.length,
      firstRound: this.rounds.filter(({ snapshot }) => isCreatedAfter(head, snapshot)).length,
      digest: earlier?.digest ?? digestOf(head),
    });
    fresh.counts[kind] += 1;
    fresh.lostBytes += head.sizeBytes;
    const suffix = damage.evidence.includes("NEW_SUFFIX") && /\.[^./]+$/.exec(successor ?? "")?.[0];
    if (suffix && (this.suffixes.has(suffix) || this.suffixes.size < SUFFIXES_MAX))
      this.suffixes.set(suffix, (this.suffixes.get(suffix) ?? 0) + 1);
  }

  /** Returns the loss at a path. Undefined if there is none, if it has expired, or if the file has been restored. */
  lossAt(path: string, head: HeadEntry): FileLoss | undefined {
    const loss = this.find(path);
    if (!loss || !this.counts(loss)) return undefined;
    if (loss.isPending || !holdsFile(head)) return loss;
    if (loss.digest === digestOf(head)) return undefined;
    // A deleted file that exists again is only an edit: builds delete and recreate their output.
    return loss.kind === "deleted" ? { ...loss, kind: "edited" } : loss;
  }

  /** Whether a good state must not hold this loss. A stray file that was rewritten or emptied is everyday work. */
  isDamage({ kind, round, isPending }: FileLoss, head: HeadEntry): boolean {
    const isStray = this.rounds[round]!.counts[kind] <= STRAY_MAX;
    if (kind === "emptied") return (isPending || head.sizeBytes === 0) && (!isStray || this.isRecent(round));
    return kind === "ruined" || (kind === "replaced" && !isStray);
  }

  /** An upper bound of the unexpired losses that no alarm has reported. */
  get unreported(): number {
    let count = 0;
    for (const [round, each] of this.rounds.entries())
      for (const kind of isReported(each) ? [] : LOSS_KINDS)
        if (this.counts({ round, kind })) count += each.counts[kind];
    return count;
  }

  /**
   * Whether all losses of a round still count towards an alarm. Edits are among the kinds that expire first, so it is
   * enough to test those.
   */
  isRecent(round: number): boolean {
    return this.counts({ round, kind: "edited" });
  }

  /** When the snapshot `id` is no longer needed. Undefined if no round has it. */
  endMsOf(id: number): number | undefined {
    return this.ends[this.rounds.findIndex(({ snapshot }) => snapshot.id === id)]?.lastingMs;
  }

  /** Makes the fresh losses a round. `snapshot` is the state before them. */
  async addRound(snapshot: Snapshot): Promise<void> {
    const { fresh, timing } = this;
    const now = { lastMs: timing.nowMs, captures: 0 };
    for (const reported of this.rounds.filter(isReported))
      if (mainKindsOf(reported.counts).some((kind) => isMany(fresh.counts[kind], timing))) Object.assign(reported, now);
    const [suffix = "", count = 0] = [...this.suffixes].sort((left, right) => right[1] - left[1])[0] ?? [];
    this.rounds.push({ snapshot, ...fresh, ...now, suffix: count >= fresh.counts.ruined / 4 ? suffix : "" });
    const targets: (Round | undefined)[] = [...this.rounds];
    if (targets.length > ROUNDS_MAX) {
      const at = closestOf(this.rounds, timing) ?? this.rounds.findIndex(isReported);
      const round = this.rounds[at]!;
      targets[at] = isReported(round) ? undefined : targets[at - 1];
      if (targets[at]) join(targets[at], round);
    }
    await this.regroup(targets);
  }

  /** Expires all losses, because the alarm of an enclosing tree has reported them. */
  async dismiss(): Promise<void> {
    await this.regroup([], (loss) => loss);
  }

  /**
   * Records that a capture of the whole tree has ended: ages the rounds, and forgets the expired losses that the
   * capture has stored. Returns whether the tally has changed.
   */
  async endCapture(isStored: (fingerprint: number) => boolean): Promise<boolean> {
    const { size } = this;
    const young = this.rounds.filter(({ captures }) => captures < 2);
    for (const round of young) round.captures += 1;
    await this.regroup(this.rounds);
    await this.expire();
    await this.regroup(this.rounds, (loss, key) => (this.counts(loss) || !isStored(key) ? loss : undefined));
    return young.length > 0 || this.size !== size;
  }

  private counts({ round, kind }: Pick<FileLoss, "round" | "kind">): boolean {
    return (this.ends[round]?.[isLasting(kind) ? "lastingMs" : "plainMs"] ?? 0) > this.timing.nowMs;
  }

  private find(path: string): FileLoss | undefined {
    const bits = this.size > 0 ? this.losses.get(fingerprintOf(path)) : undefined;
    return bits === undefined ? undefined : decoded(bits);
  }

  private put(path: string, loss: FileLoss): void {
    this.losses.set(fingerprintOf(path), encoded(loss));
  }

  private expire(): Promise<void> {
    return this.regroup(this.rounds.map((each, round) => (this.counts({ round, kind: "ruined" }) ? each : undefined)));
  }

  /** Moves the losses of round i to `targets[i]`; undefined expires them. `change` may alter or drop each loss. */
  private async regroup(
    targets: readonly (Round | undefined)[],
    change?: (loss: FileLoss, key: number) => FileLoss | undefined,
  ) {
    const distinct = (some: typeof targets): Round[] => [...new Set(some)].filter((each) => each !== undefined);
    const rounds = distinct(targets);
    this.rounds = rounds;
    this.ends = rounds.map((_, at) => endsOf(rounds, at, this.timing));
    if (!change && rounds.length === targets.length) return;
    const indexes = targets.map((each) => each && rounds.indexOf(each));
    const firsts = targets.map((_, at) => distinct(targets.slice(0, at)).length);
    const losses = new Fingerprints();
    await forEachInSlices(this.losses, ([key, bits]) => {
      const old = decoded(bits);
      const firstRound = firsts[old.firstRound] ?? rounds.length;
      const moved = { ...old, round: indexes[old.round] ?? NO_ROUND, firstRound };
      const loss = change ? change(moved, key) : moved;
      if (loss) losses.set(key, encoded(loss));
    });
    this.losses = losses;
  }
}
