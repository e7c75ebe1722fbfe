import { isText, SAMPLE_BYTES, TRANSIENT } from "../../capture/verdicts/verdict.js";
import type { AlarmScope } from "../../model/alarm-scope.js";
import { asHint } from "../../model/async/hint.js";
import { sameBytes } from "../../model/content.js";
import type { FileInfo, RevisionInfo } from "../../model/file-info.js";
import { hasContent } from "../../model/link.js";
import { type FilePath, isWithin } from "../../model/paths/path.js";
import type { PastDependencies } from "../../past/dependencies.js";
import { ignoreUnknown } from "../../past/past-tree.js";
import { isOutside } from "../../read/query/timeline.js";
import { ContentCorruptError } from "../../storage/objects/store.js";
import { sampleLive } from "../../volume/scan/sample.js";
import { restoreIdIn } from "../job.js";
import {
  type Bytes,
  type ContentChange,
  changeBetween,
  looksRandom,
  mayBeBrotli,
  sampleOf,
  storedBytes,
} from "./content-change.js";

/** How many of a file's newest revisions are judged. The oldest of them is compared with the good state. */
const REVISIONS_MAX = 64;
const ANY_MODE = 0o7777;

/**
 * What a state of a file is, compared with its last sound content.
 *
 *     sound       it is work, or the file is absent by a deletion through the service
 *     touched     only its attributes differ, and they changed during the accident
 *     doubtful    it may be work or damage
 *     suspect     the same, but it is one of the losses of the alarm, or a change of their kind in their tree
 *     damaged     it shows evidence of damage
 *     deleted     another program has deleted it, or anybody after its damage
 */
export type Condition = "sound" | "touched" | "doubtful" | "suspect" | "damaged" | "deleted";

/** One content of the file. */
interface State {
  readonly link: Uint8Array | undefined;
  readonly bytes: Bytes;
  readonly timeMs: number;
}

/**
 * What has become of one file since the good state of an alarm. Each of its states is compared with the last sound one
 * before it, and not with its predecessor: an edit of a ruined file looks harmless.
 */
export class FileFate {
  /** The condition of the newest state. */
  condition: Condition = "sound";
  /** The last sound revision with a content. */
  sound: RevisionInfo | undefined;
  /** The first and the last content since the good state. `last` may be that of the good state itself. */
  first: RevisionInfo | undefined;
  last: RevisionInfo | undefined;
  /** The file of the good state. */
  good: RevisionInfo | undefined;
  /** Whether the file is absent by a change through the service. */
  isRemoved = false;
  /** Whether a state was not sound, and no caller has written the file since. */
  isHurt = false;
  /** Whether any state was not sound. */
  private wasHurt = false;
  /** Whether a caller has written the file. */
  isWritten = false;
  /** The mode that a caller has given the file since `sound`. A rescue grants no more than that. */
  modeAllowed = ANY_MODE;
  /** Whether a state since `sound` may hold work: it is in doubt, or somebody has added to the damaged file. */
  hasPossibleWork = false;
  /** How the newest content differs from the last sound one. Undefined if they were not compared. */
  change: ContentChange | undefined;
  /** Whether the live file has another content than the good state, or only one of them has a file. */
  differs = true;
  /** The revisions whose contents the alarm counts as ruined, oldest first. Only they make a snapshot suspect. */
  readonly ruined = new Map<number, Uint8Array>();
  /** Whether the content that was judged last is a ruined copy of another file. */
  private isCopy = false;
  private readonly conditions = new Map<number, Condition>();
  /** The contents that were not sound. They stay so if a restore brings them back. */
  private readonly unsound: { readonly sha256: Uint8Array; readonly condition: Condition }[] = [];

  private constructor(
    private readonly parts: PastDependencies,
    private readonly alarm: AlarmScope,
    readonly path: FilePath,
  ) {}

  /** Judges the revisions of `path`. `goodRevision` is the one that the good state has, if the caller knows it. */
  static async of(parts: PastDependencies, alarm: AlarmScope, path: FilePath, goodRevision?: number) {
    const { revisions } = parts;
    const fate = new FileFate(parts, alarm, path);
    const since = goodRevision ?? (await revisions.numberIn(alarm.good, path));
    const newestFirst: RevisionInfo[] = [];
    let good: RevisionInfo | undefined;
    for await (const info of revisions.back(path, await revisions.head(path))) {
      if (info.revision === since) good = info;
      if (info.revision <= since || newestFirst.push(info) === REVISIONS_MAX) break;
    }
    if (since > 0) good ??= await revisions.find(path, since).catch(ignoreUnknown);
    if (good?.content) Object.assign(fate, { good, sound: good, last: good });
    for (const info of newestFirst.reverse()) {
      await fate.addRevision(info);
      fate.conditions.set(info.revision, fate.condition);
    }
    return fate;
  }

  get isOld(): boolean {
    return this.good !== undefined;
  }

  /** Whether the last sound content is that of the good state, also if a restore has made it a newer revision. */
  get isSoundAsGood(): boolean {
    const [good, sound] = [this.good?.content, this.sound?.content];
    return !!good && !!sound && sameBytes(good.sha256, sound.sha256);
  }

  get hasDamage(): boolean {
    return [...this.conditions.keys()].some((revision) => this.hasDamageIn(revision));
  }

  get isInTree(): boolean {
    return isWithin(this.path, this.alarm.tree);
  }

  /** Whether a restore of this revision would bring back damage. A deletion elsewhere may well be work. */
  hasDamageIn(revision: number): boolean {
    const condition = this.conditions.get(revision);
    return (
      condition === "damaged" || condition === "suspect" || (condition === "deleted" && this.isOld && this.isInTree)
    );
  }

  /** Adds what is at the path now, which the history may not have yet. */
  async addLive(live: FileInfo | undefined): Promise<this> {
    if (!live || !hasContent(live.type)) {
      if (this.last && !this.isRemoved) this.set("deleted");
      this.differs = this.isOld;
      return this;
    }
    if (live.revision > 0) {
      const [good, last] = [this.good?.content, this.last?.content];
      this.differs = !(good && last && sameBytes(good.sha256, last.sha256));
      return this;
    }
    this.change = undefined;
    const timeMs = live.ctimeNs ? Number(live.ctimeNs / 1_000_000n) : Date.now();
    const judge = (bytes: Bytes) => this.judged({ link: live.link, bytes, timeMs }, false);
    const condition = live.link
      ? await judge({ sizeBytes: 0, read: async () => Buffer.alloc(0) })
      : await sampleLive(this.parts.volume, this.path, (read, sizeBytes) => judge({ read, sizeBytes }));
    this.isRemoved = false;
    this.differs = !(this.change === "same" && this.isSoundAsGood);
    this.set(condition ?? this.inDoubt("edited", timeMs));
    return this;
  }

  private set(condition: Condition): void {
    this.condition = condition;
    this.isHurt ||= condition !== "sound" && condition !== "touched";
    this.wasHurt ||= this.isHurt;
  }

  private async addRevision(info: RevisionInfo): Promise<void> {
    const { content, kind, timeMs } = info;
    if (kind === "LOST") {
      this.hasPossibleWork = true;
      return this.set("doubtful");
    }
    const isOwn = !isOutside(info);
    if (!content) {
      if (!this.last || this.isRemoved) return;
      // The undo of a restore brings the damage back, also if that was a deletion.
      const isDamageAgain = this.wasHurt && restoreIdIn(info.record.requestId) !== undefined;
      this.isRemoved = isOwn && !((this.isHurt || isDamageAgain) && this.sound);
      return this.set(this.isRemoved ? "sound" : "deleted");
    }
    if (this.isRemoved) this.sound = undefined;
    this.isRemoved = false;
    // A move or a copy passes on bytes that another program may have written.
    const isWritten = isOwn && kind !== "MOVE" && kind !== "COPY";
    const state = { link: content.link, bytes: storedBytes(this.parts.store, content), timeMs };
    const known = this.unsound.find(({ sha256 }) => sameBytes(sha256, content.sha256))?.condition;
    const isTrusted = this.condition === "sound" && (isWritten || (isOwn && this.sound !== undefined));
    Object.assign(this, { change: undefined, isCopy: false });
    const condition = known ?? (isTrusted ? "sound" : await this.judged(state, isWritten));
    if (this.isRuin(content.sha256, condition, timeMs)) this.ruined.set(info.revision, content.sha256);
    if (known && isWritten && info.mode !== this.last?.mode) this.modeAllowed = info.mode;
    this.hasPossibleWork ||= condition === "doubtful" || condition === "suspect";
    this.first ??= info;
    this.last = info;
    this.set(condition);
    if (condition === "sound") Object.assign(this, { sound: info, modeAllowed: ANY_MODE, hasPossibleWork: false });
    else if (condition !== "touched" && !known) this.unsound.push({ sha256: content.sha256, condition });
    if (condition === "sound" && isWritten && kind !== "ROLLBACK") Object.assign(this, { isHurt: false, isWritten });
  }

  /**
   * Whether the alarm counts the content that was just judged as ruined. Without evidence, that needs a change that the
   * alarm has seen: a later one may well be work.
   */
  private isRuin(sha256: Uint8Array, condition: Condition, timeMs: number): boolean {
    const { alarm, change } = this;
    if (!alarm.isRuinous) return false;
    if (this.isCopy || [...this.ruined.values()].some((each) => sameBytes(each, sha256))) return true;
    if (condition !== "damaged") return false;
    const hasEvidence = change === "ruined" || (change === "emptied" && alarm.kinds.includes(change));
    return hasEvidence || timeMs <= alarm.timeMs || this.ruined.has(this.last?.revision ?? 0);
  }

  /** The condition of a file that another program has created. */
  private async judgedAsNew({ bytes, timeMs }: State): Promise<Condition> {
    const { suffix, hasCopies = false } = this.alarm;
    const sample = await sampleOf(this.path, bytes);
    const isRandom = looksRandom(sample.bytes);
    const isSeen = timeMs <= this.alarm.timeMs && this.isInTree;
    this.isCopy =
      suffix && this.path.endsWith(suffix)
        ? isRandom || isSeen
        : hasCopies && !suffix && isRandom && isSeen && !mayBeBrotli(sample);
    return isRandom ? "doubtful" : "sound";
  }

  private async judged({ link, bytes, timeMs }: State, isWritten: boolean): Promise<Condition> {
    const before = this.isRemoved ? undefined : this.sound?.content;
    try {
      if (!before) return link || isWritten ? "sound" : await this.judgedAsNew({ link, bytes, timeMs });
      const change =
        link || before.link
          ? changeOfLink(before.link, link)
          : await changeBetween(this.path, storedBytes(this.parts.store, before), bytes);
      this.change = change;
      if (change === "ruined") this.hasPossibleWork ||= isWritten || (await this.addsToDamage(bytes));
      // A text may be somebody's rewrite: one in place of another format, and a later one even if the alarm is about
      // such changes.
      if ((change === "ruined" || (change === "replaced" && timeMs > this.alarm.timeMs)) && bytes.sizeBytes > 0)
        this.hasPossibleWork ||= isText((await sampleOf(this.path, bytes)).bytes);
      // A caller's append to a ruined file does not mend it, but any other content of a caller does.
      if (isWritten) return change === "ruined" ? "damaged" : "sound";
      return this.conditionOf(change, bytes, timeMs);
    } catch (error) {
      if (!(error instanceof ContentCorruptError)) ignoreUnknown(error);
      return this.inDoubt("edited", timeMs);
    }
  }

  /** Whether `bytes` are the damaged content with something readable at its end, as when a log goes on. */
  private async addsToDamage(bytes: Bytes): Promise<boolean> {
    const damaged = this.condition === "damaged" && this.last?.content;
    if (!damaged || damaged.link || bytes.sizeBytes <= damaged.sizeBytes) return false;
    if (!isText(await bytes.read(damaged.sizeBytes, SAMPLE_BYTES))) return false;
    // The damage is certain by now, so it must not matter if the damaged content cannot be read.
    return (await asHint(changeBetween(this.path, storedBytes(this.parts.store, damaged), bytes))) === "appended";
  }

  private conditionOf(change: ContentChange, bytes: Bytes, timeMs: number): Condition {
    const { kinds } = this.alarm;
    switch (change) {
      case "same":
        return this.isInTree && timeMs <= this.alarm.timeMs ? "touched" : "sound";
      case "appended":
        return "sound";
      case "by git":
        // A checkout or a reset may be the accident itself, but git ruins no contents.
        return this.alarm.isRuinous ? "sound" : this.conditionOf("text edited", bytes, timeMs);
      case "text edited":
        return kinds.includes("edited") ? this.inDoubt("edited", timeMs) : "sound";
      case "edited":
        return this.inDoubt(change, timeMs);
      case "replaced":
        if (!this.isInTree && bytes.sizeBytes === 0 && TRANSIENT.test(this.path)) return "sound";
        return kinds.includes(change) ? "damaged" : this.inDoubt(change, timeMs);
      case "emptied":
      case "ruined":
        return "damaged";
    }
  }

  private inDoubt(kind: "edited" | "replaced", timeMs: number): Condition {
    const isCounted = timeMs <= this.alarm.timeMs || this.alarm.kinds.includes(kind);
    return this.isOld && this.isInTree && isCounted ? "suspect" : "doubtful";
  }
}

const changeOfLink = (before: Uint8Array | undefined, after: Uint8Array | undefined): ContentChange =>
  before && after && sameBytes(before, after) ? "same" : "edited";
