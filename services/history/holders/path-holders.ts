import { LRUCache } from "lru-cache";
import type { RevisionId } from "../../model/delta.js";
import type { FilePath } from "../../model/paths/path.js";
import type { HistoryDependencies } from "../dependencies.js";
import { forgetMsOf } from "../manifest/deleted.js";
import { type ListedPack, type Manifest, spanning } from "../manifest/manifest.js";
import { manifestAt } from "../manifest/path-manifest.js";
import { type Policy, policyOf, surelyKeeps } from "../manifest/policy.js";
import type { StoredChange } from "../packs/stored-change.js";
import type { StoredPath } from "../packs/stored-path.js";
import type { Throttle } from "../packs/throttle.js";
import { MinorChanges } from "../retention/minor-changes.js";
import { expiredWithMove, MoveLinks, withAllTimes } from "../retention/move-links.js";
import { lifetimesOf, packedPath, type RevisionRange, revisionRangesOf, revisionsIn } from "../retention/retention.js";
import { ChangedHeads, type Head } from "./changed-heads.js";
import { firstOf, type Holder, Holders } from "./holders.js";
import type { JournalChanges } from "./journal-changes.js";

/** About how many revisions the cache of verdicts covers. A path may have revisions in every pack. */
const CACHED_MAX = 100_000;
/** How many later names of a moved file are followed. */
const NAMES_MAX = 64;

/** What holds the revisions of one path. */
interface Verdict {
  /** What holds the revisions that the policy keeps, apart from the live one. */
  readonly usual: Holder;
  /** By revision: the holders of the rest. */
  readonly others?: ReadonlyMap<number, Holder>;
}

/** A path as one pack has it. */
export interface InPack {
  readonly pack: ListedPack;
  readonly stored: StoredPath;
  /** Those of `stored`, oldest first. */
  readonly changes: readonly StoredChange[];
}

export type HolderOf = (revision: number) => Holder;

interface Question {
  /** The changes whose holders are wanted. */
  readonly asked: readonly Pick<StoredChange, "revision" | "timeMs">[];
  /** Saves a search if it has what is needed. */
  readonly known?: InPack | undefined;
  /** How many moves were followed to come to this path. */
  readonly names: number;
}

/**
 * Finds what holds each revision, by the rules of retention. A `RetentionPlan` says only what may go, and sees only
 * packs. Here the changes in the journals count, too, so that a file is deleted as soon as its caller knows it.
 */
export class PathHolders {
  readonly holders: Holders;
  private readonly moveLinks: MoveLinks;
  private readonly cache = new LRUCache<FilePath, Verdict>({
    maxSize: CACHED_MAX,
    sizeCalculation: ({ others }) => Math.min(CACHED_MAX, 4 + (others?.size ?? 0)),
  });
  /** For a deleted path that has not lapsed: the `usual` of its verdict. */
  private readonly standings = new WeakMap<Head, Holder>();
  private readonly heads: ChangedHeads;

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly manifest: Manifest,
    private readonly unpacked: JournalChanges,
    /** `mayRead` says whether the result may depend on a path to which a file was moved. */
    private readonly view: { readonly nowMs: number; readonly throttle: Throttle; mayRead(path: string): boolean },
  ) {
    this.holders = new Holders(manifest);
    this.moveLinks = new MoveLinks(dependencies, manifest, view.throttle);
    this.heads = new ChangedHeads(dependencies.archive.tables, manifest);
  }

  /** Call this first, with the trees about which most questions will be. */
  prepare(trees: readonly string[]): Promise<void> {
    return this.heads.read(trees, this.view.throttle);
  }

  /** Returns the holder of each revision of `path`; with `known`, only of those in that pack. */
  async of(path: FilePath, known?: InPack): Promise<HolderOf> {
    const head = await this.headOf(path);
    if (!head) return this.allLive;
    const asked = known?.changes ?? [{ revision: 1, timeMs: 0 }];
    return this.by(head, await this.verdictOf(path, head, { asked, known, names: 0 }));
  }

  /** As `of` for some changes of a path, if that needs no reads. It seldom does. */
  atOnce(path: FilePath, asked: Question["asked"]): HolderOf | undefined {
    const head = this.knownHeadOf(path);
    if (!head) return this.allLive;
    if (head === "unread") return undefined;
    const usual = head.type === "nothing" ? this.standings.get(head) : this.holders.retention;
    return usual && this.keeps(policyOf(this.manifest.policies, path), head, asked)
      ? this.by(head, { usual })
      : undefined;
  }

  isSurelyLive({ path, revision }: RevisionId): boolean {
    const head = this.knownHeadOf(path);
    return head !== "unread" && revision === (head?.revision ?? 1);
  }

  private readonly allLive: HolderOf = () => this.holders.live;

  private by(head: Head, { usual, others }: Verdict): HolderOf {
    const live = head.type === "nothing" ? 0 : head.revision;
    return (revision) => (revision === live ? this.holders.live : (others?.get(revision) ?? usual));
  }

  private headOf(path: FilePath): Head | Promise<Head | undefined> {
    return this.unpacked.paths.get(path)?.head ?? this.heads.of(path);
  }

  private knownHeadOf(path: FilePath): Head | "unread" | undefined {
    return this.unpacked.paths.get(path)?.head ?? this.heads.known(path);
  }

  /** Whether `policy` keeps the changes `asked`, whatever other changes their path has. */
  private keeps(policy: Policy | undefined, head: Head, asked: Question["asked"]): boolean {
    const { nowMs } = this.view;
    if (!policy) return true;
    if (forgetMsOf(policy, head) <= nowMs) return false;
    if (this.manifest.sharing.length > 0) return true;
    return asked.every(({ revision, timeMs }) => surelyKeeps(policy, head.revision, revision, timeMs, nowMs));
  }

  /** It reads all changes of the path only if one that is asked for may have expired. */
  private async verdictOf(path: FilePath, head: Head, question: Question): Promise<Verdict> {
    const { manifest, holders } = this;
    const { nowMs } = this.view;
    const policy = policyOf(manifest.policies, path);
    if (!policy || this.keeps(policy, head, question.asked))
      return { usual: await this.standingOf(path, head, question) };
    const cached = this.cache.get(path);
    if (cached) return cached;

    const ranges = await this.rangesOf(path, question.known);
    const ofPath = await manifestAt(this.dependencies.archive.manifests, manifest, path);
    const lifetimes = lifetimesOf(ofPath, path, ranges);
    const usual =
      forgetMsOf(policy, head) <= nowMs
        ? firstOf(holders.ofDeleted(ofPath, { path, ...head }, lifetimes), await this.afterMove(path, head, question))
        : await this.standingOf(path, head, question);
    const minor = new MinorChanges(policy, withAllTimes(lifetimes, ranges), ranges, nowMs);
    const unwanted = minor.among(expiredWithMove(policy, lifetimes, ranges, nowMs));
    const links = await this.moveLinks.pinnedAmong(manifest, unwanted, ranges);
    const others = new Map<number, Holder>();
    for (const change of unwanted) {
      const holder = holders.ofChange(ofPath, change) ?? (links.has(change) ? holders.pinBeforeMove : holders.expired);
      others.set(change.first, holder).set(change.last, holder);
    }
    const verdict = { usual: usual ?? holders.expired, others };
    this.cache.set(path, verdict);
    return verdict;
  }

  private async standingOf(path: FilePath, head: Head, question: Question): Promise<Holder> {
    const { retention, deleted } = this.holders;
    if (head.type !== "nothing") return retention;
    const standing = this.standings.get(head) ?? firstOf(deleted, await this.afterMove(path, head, question))!;
    this.standings.set(head, standing);
    return standing;
  }

  private async rangesOf(path: FilePath, known: InPack | undefined): Promise<RevisionRange[]> {
    const { dependencies, manifest } = this;
    const young = this.unpacked.paths.get(path)?.ranges ?? [];
    const head = (await this.heads.of(path)) ?? (await dependencies.archive.tables.find(manifest, path));
    if (!head) return young;
    const held = known?.stored.decode();
    if (known && held && revisionsIn(held.ranges) === head.revision)
      return [...revisionRangesOf(held, known.pack), ...young];
    return [...(await packedPath(dependencies, manifest, path, head, this.view.throttle)).ranges, ...young];
  }

  /**
   * If the deletion `head` was a move: what holds the earlier revisions of the file at its new name. Those at the old
   * name stay as long (`livesOn`).
   */
  private async afterMove(path: FilePath, head: Head, { known, names }: Question): Promise<Holder | undefined> {
    const target = await this.targetOf(path, head, known);
    if (!target || names === NAMES_MAX || !this.view.mayRead(target)) return undefined;
    const next = (await this.headOf(target)) ?? (await this.dependencies.archive.tables.find(this.manifest, target));
    return next && (await this.verdictOf(target, next, { asked: [], names: names + 1 })).usual;
  }

  private async targetOf(path: FilePath, head: Head, known: InPack | undefined): Promise<FilePath | undefined> {
    const { revision, operation } = head;
    const young = this.unpacked.paths.get(path);
    if (young) return young.ranges.find(({ last }) => last === revision)?.movedTo?.path;
    const newest = known?.changes.at(-1);
    if (newest?.revision === revision) return newest.movedTo;
    const { packs } = this.dependencies.archive;
    for (const pack of packs.hints.likeliest(this.manifest.packs, path, spanning(operation))) {
      const found = await packs.findStored(pack, path, { revision });
      if (found) return found.movedTo;
    }
    return undefined;
  }
}
