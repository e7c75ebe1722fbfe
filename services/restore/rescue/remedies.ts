import { liveFileAt } from "../../capture/verdicts/crossing-moves.js";
import { GitPacks } from "../../capture/verdicts/git-packs.js";
import {
  type MoveCandidate,
  MoveCandidates,
  type Original,
  storedFileOf,
} from "../../capture/verdicts/move-candidates.js";
import { ContentProbe, type ProbeDependencies } from "../../capture/verdicts/probe.js";
import { damageOf, isText, SAMPLE_BYTES, verdictOf } from "../../capture/verdicts/verdict.js";
import type { AlarmScope } from "../../model/alarm-scope.js";
import { inBatches } from "../../model/async/batches.js";
import { flattened, mapped } from "../../model/async/sequences.js";
import { sameBytes } from "../../model/content.js";
import type { FileInfo } from "../../model/file-info.js";
import type { FilePath } from "../../model/paths/path.js";
import type { PastDependencies } from "../../past/dependencies.js";
import { fileOf, type SourceRevision } from "../../past/past-content.js";
import { ignoreUnknown } from "../../past/past-tree.js";
import { sampleLive } from "../../volume/scan/sample.js";
import type { Spill, SpillList, SpillMap } from "../../volume/spill/spill.js";
import { databaseOf, isDatabaseLog } from "../database-logs.js";
import { looksRandom, mayBeBrotli } from "./content-change.js";
import type { Condition, FileFate } from "./file-fate.js";
import type { Surveyed } from "./survey.js";

export type RemedyParts = PastDependencies & ProbeDependencies;

/**
 * What a rescue does with one file. For `doubt`, the user's message is `It <why>.` A restore has a `doubt` if it takes
 * back what may be work, and `isAsGood` if it brings back the content of the good state.
 */
export type Remedy =
  | { readonly is: "stay" | "delete" }
  | {
      readonly is: "restore";
      readonly source: SourceRevision;
      readonly isAsGood: boolean;
      readonly doubt?: string | undefined;
    }
  | { readonly is: "doubt"; readonly why: string };

const STAY = { is: "stay" } as const;
const doubt = (why: string): Remedy => ({ is: "doubt", why });
const SUSPECT =
  "Its change shows no sign of damage, but is like those that the alarm counts, so it is taken back. `safefile log` lists it.";
const PASSED_OVER = "A newer revision is passed over, although it may hold work. `safefile log` lists it.";
const LOG_PASSED_OVER =
  "Its log is taken back with it, although the log may hold newer commits. The history keeps that log.";
const LOOKALIKE = "is newer than the good state, and may be a moved or copied file that is encrypted behind its header";
/** Matches what programs delete when they are done with it, and must not find again. */
const SCRATCH = /(\.(pid|tmp|swp)|-(wal|shm|journal)|(^|\/|\.)git\/.*\.lock)$/;

/** A file that was damaged or deleted. `sound` is undefined if none of its contents is known to be sound. */
interface Departure {
  readonly sound: Original | undefined;
  readonly last: Original;
  readonly isGone: boolean;
}

/** A file that other programs have created since the good state. */
interface Arrival {
  /** Its first stored content, or else the live file. */
  readonly first: MoveCandidate & { readonly sha256?: Uint8Array };
  readonly sound: Original | undefined;
  /** Its last content, if it is gone. */
  readonly last: Original | undefined;
  readonly condition: Condition;
  /** Whether it has had only one content. */
  readonly isAsFirst: boolean;
}

/** Tells one live file at a path from the next. */
const markOf = (live: FileInfo | undefined): string => (live ? `${live.type} ${live.sizeBytes} ${live.mtimeNs}` : "");
const identityOf = ({ inode, sizeBytes, mtimeNs }: Omit<MoveCandidate, "isNew">): string =>
  `${inode} ${sizeBytes} ${mtimeNs}`;

/**
 * Decides what a rescue does with each file that differs from the good state. A file is first judged alone. `relate`
 * then pairs missing files with new ones: a move of a sound file stands, and a ruined copy is deleted.
 *
 * Invariant: a file is deleted only if its content is ruined, and its original is sound after the rescue.
 */
export class Remedies {
  private readonly remedies: SpillMap<
    FilePath,
    { readonly mark: string; readonly remedy: Remedy; readonly differs: boolean }
  >;
  private readonly departures: SpillList<Departure>;
  private readonly arrivals: SpillMap<FilePath, Arrival>;
  private readonly gitPacks: GitPacks;

  constructor(
    private readonly parts: RemedyParts,
    private readonly alarm: AlarmScope,
    private readonly spill: Spill,
    /** Whether the restored path itself is gone. Then its files also come back if a caller has deleted them. */
    private readonly isGone: boolean,
  ) {
    this.remedies = spill.map();
    this.departures = spill.list();
    this.arrivals = spill.map();
    this.gitPacks = new GitPacks(parts);
  }

  /** Undefined if the path was not added, or has another file by now. */
  async at(path: FilePath, live: FileInfo | undefined): Promise<Remedy | undefined> {
    const found = await this.remedies.get(path);
    return found?.mark === markOf(live) ? found.remedy : undefined;
  }

  /** Whether the path differs from the good state, as far as is known. */
  async differsAt(path: FilePath, live: FileInfo | undefined): Promise<boolean> {
    const found = await this.remedies.get(path);
    return found?.mark !== markOf(live) || found.differs;
  }

  async ofPath(path: FilePath): Promise<Remedy | undefined> {
    return (await this.remedies.get(path))?.remedy;
  }

  /** The remedy of the file that `path` would be the log or shared memory of, unless that file comes back as a text. */
  async ofDatabaseOf(path: FilePath): Promise<Remedy | undefined> {
    const remedy = await this.ofPath(databaseOf(path));
    if (remedy?.is !== "restore") return remedy;
    const original = originalOf(
      await this.parts.revisions.find(remedy.source.path, remedy.source.revision).catch(ignoreUnknown),
    );
    const sample = original?.type === "file" ? await new ContentProbe(this.parts, original).stored(0) : undefined;
    return sample?.length && isText(sample) ? undefined : remedy;
  }

  async add(each: Surveyed): Promise<void> {
    const { path, live, fate } = each;
    await this.remedies.set(path, {
      mark: markOf(live),
      remedy: await this.alone(each),
      differs: fate?.differs ?? true,
    });
    if (isDatabaseLog(path)) await this.addLog(each);
    if (!fate || fate.isRemoved) return;
    const [sound, first, last] = [fate.sound, fate.first, fate.last].map(originalOf);
    if (last && fate.isHurt) await this.departures.push({ sound, last, isGone: !live });
    if (fate.isOld || fate.isWritten || !(live || last)) return;
    const created = first ?? (await liveFileAt(this.parts.volume, path));
    if (!created) return;
    const { inode, sizeBytes, mtimeNs } = created;
    await this.arrivals.set(path, {
      first: { path, inode, sizeBytes, mtimeNs, isNew: true, ...(first && { sha256: first.sha256 }) },
      sound,
      last: live ? undefined : last,
      condition: fate.condition,
      isAsFirst: live !== undefined && live.revision === (first?.revision ?? 0),
    });
  }

  /** A log goes back with its database, which the walk has passed already. So the database may lose commits. */
  private async addLog({ path, live, fate }: Surveyed): Promise<void> {
    const remedy = await this.ofDatabaseOf(path);
    if (remedy?.is !== "restore" || remedy.doubt) return;
    const isUncaptured = live?.revision === 0 && live.sizeBytes > 0;
    const mayHaveCommits =
      !fate ||
      fate.hasPossibleWork ||
      (isUncaptured && fate.condition !== "damaged" && fate.condition !== "touched") ||
      (!!fate.sound?.sizeBytes && !(fate.isSoundAsGood && remedy.isAsGood));
    if (mayHaveCommits) await this.set(databaseOf(path), { ...remedy, doubt: LOG_PASSED_OVER });
  }

  /** The remedy for a file, without regard to the others. */
  async alone({ path, live, fate }: Surveyed): Promise<Remedy> {
    if (!fate) return doubt("has a damaged history, so it could not be judged. Run `safefile verify`");
    const { condition, isOld, isInTree, isSoundAsGood: isAsGood } = fate;
    const sound = fileOf(fate.sound);
    const source = sound && { ...sound, mode: sound.mode & fate.modeAllowed };
    if (condition === "sound")
      return fate.isRemoved && this.isGone && source ? { is: "restore", source, isAsGood } : STAY;
    if (condition === "deleted" && !(isOld && isInTree) && SCRATCH.test(path)) return STAY;
    if (condition === "deleted" && !isInTree && (await this.isPacked(fate))) return STAY;
    if (!source)
      return condition === "deleted"
        ? doubt("was created and deleted after the good state, and may have been encrypted. `safefile log` has it")
        : doubt("is newer than the good state, and may be encrypted");
    const back = `\`safefile restore PATH --revision ${source.revision}\` brings back its last sound content`;
    if (condition === "doubtful") return doubt(`has a change that may be work or damage. ${back}`);
    if (live?.type === "directory" || live?.type === "other")
      return doubt(`is no file any more. Move it away; ${back}`);
    if (condition === "suspect") return { is: "restore", source, isAsGood, doubt: SUSPECT };
    return { is: "restore", source, isAsGood, doubt: fate.hasPossibleWork ? PASSED_OVER : undefined };
  }

  /** Call this once, after the last `add`. */
  async relate(stop: AbortSignal): Promise<void> {
    if (this.arrivals.size === 0) return;
    using targets = this.spill.map<string, FilePath>();
    for await (const [path, { first, last, sound, isAsFirst, condition }] of this.arrivals)
      if (first.inode > 0n && !last && (sound || isAsFirst || condition === "sound"))
        await targets.set(identityOf(first), path);
    const lost = inBatches(this.departures, async (each) => {
      stop.throwIfAborted();
      return (await this.keepMove(each, await targets.get(identityOf(each.last)))) ? undefined : each;
    });
    using originals = await this.spill.listOf(mapped(flattened(lost), (each) => (each.sound ? each : undefined)));
    using byPath = await this.spill
      .map<FilePath, Departure>()
      .setAll(mapped(originals, (each) => [each.last.path, each]));
    const pairsBy = (find: Parameters<typeof MoveCandidates.pairs>[2]) =>
      MoveCandidates.pairs(
        mapped(this.arrivals, ([, { first }]) => first),
        flattened(
          mapped(originals, ({ sound, last }) => (sound!.revision === last.revision ? [last] : [sound!, last])),
        ),
        find,
      );
    const pairs = pairsBy((candidates, original) => candidates.successorsOf(original));
    const copies = inBatches(pairs, async ([{ path }, original]) => {
      stop.throwIfAborted();
      return { path, remedy: await this.asCopy((await this.arrivals.get(path))!, (await byPath.get(original.path))!) };
    });
    for await (const { path, remedy } of flattened(copies))
      if (remedy && (await this.ofPath(path))?.is !== "delete") await this.set(path, remedy);
    const twins = pairsBy((candidates, original) => candidates.lookalikesOf(original));
    for await (const [{ path }, original] of twins) {
      stop.throwIfAborted();
      if (await this.mayBeScrambled(path, (await byPath.get(original.path))!)) await this.set(path, doubt(LOOKALIKE));
    }
  }

  /**
   * Whether a new file that looks like a moved or copied `departure` has other bytes, which are no text. A file that is
   * encrypted behind its header shows no evidence, and no capture may have seen it sound at its new path.
   */
  private async mayBeScrambled(path: FilePath, { sound }: Departure): Promise<boolean> {
    const arrival = (await this.arrivals.get(path))!;
    if (arrival.last || !arrival.isAsFirst || (await this.ofPath(path))?.is !== "stay") return false;
    if (await new ContentProbe(this.parts, sound!).isAt(path)) return false;
    const sample = await sampleLive(this.parts.volume, path, (read) => read(0, SAMPLE_BYTES));
    return sample !== undefined && !isText(sample);
  }

  private async set(path: FilePath, remedy: Remedy): Promise<void> {
    await this.remedies.update(path, (old) => old && { ...old, remedy });
  }

  private async isPacked({ last }: FileFate): Promise<boolean> {
    const original = originalOf(last);
    return original !== undefined && (await this.gitPacks.explains(original, undefined));
  }

  /** Leaves a missing file where it is, if it was moved to `to` while it was sound. */
  private async keepMove({ sound, last, isGone }: Departure, to: FilePath | undefined): Promise<boolean> {
    const arrival = to && (await this.arrivals.get(to));
    if (!arrival || !isGone || (sound && !sameBytes(sound.sha256, last.sha256))) return false;
    // Some attacks rename a file before they encrypt it.
    if (this.hasSuffix(to) || (to.startsWith(last.path) && arrival.condition === "damaged")) return false;
    const { sha256 } = arrival.first;
    const isIntact = sha256
      ? sameBytes(sha256, last.sha256)
      : last.type === "link" || (await new ContentProbe(this.parts, last).isAt(to));
    if (!isIntact) return false;
    await this.set(last.path, STAY);
    if (sound && arrival.isAsFirst) await this.set(to, STAY);
    return true;
  }

  /** The remedy for a new file that may have taken the place of `departure`. Undefined if it has not. */
  private async asCopy(arrival: Arrival, departure: Departure): Promise<Remedy | undefined> {
    const { path } = arrival.first;
    const original = departure.sound!;
    const remedy = await this.ofPath(original.path);
    if (!remedy || remedy.is === "doubt" || remedy.is === "delete") return undefined;
    const gone = arrival.last ? STAY : ({ is: "delete" } as const);
    const wasOriginal = arrival.sound && sameBytes(arrival.sound.sha256, original.sha256);
    if (wasOriginal) return departure.isGone && arrival.condition === "damaged" ? gone : undefined;
    const stored = arrival.sound ?? arrival.last;
    const before = await new ContentProbe(this.parts, original).stored(0);
    const after = stored
      ? await new ContentProbe(this.parts, stored).stored(0)
      : await sampleLive(this.parts.volume, path, (read) => read(0, SAMPLE_BYTES));
    if (!before || !after) return undefined;
    const old = { path: original.path, bytes: before };
    const copy = { path, bytes: after };
    if (damageOf(old, copy).kind !== "ruined") return undefined;
    // A readable file with a like name may be a conversion or a sidecar file, unless it has the suffix of the attack.
    // One that compresses, but is of no known format, may be an archive whatever its suffix.
    const verdict = verdictOf(copy, [old]);
    if (verdict === "ruined" ? looksRandom(after) && !mayBeBrotli(copy) : this.hasSuffix(path)) return gone;
    if (!departure.isGone || arrival.condition !== "sound") return undefined;
    return doubt("is newer than the good state, and may be a ruined copy of a file that comes back");
  }

  private hasSuffix(path: string): boolean {
    return this.alarm.suffix !== "" && path.endsWith(this.alarm.suffix);
  }
}

/** The digest is copied, since a view would keep the whole record in memory. */
function originalOf(info: FileFate["sound"]): Original | undefined {
  const file = info && storedFileOf(info);
  return file && { ...file, sha256: new Uint8Array(file.sha256) };
}
