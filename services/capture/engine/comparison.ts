import { setTimeout as sleep } from "node:timers/promises";
import { hotAmong } from "../../history/coordination/reservation.js";
import { entryOf } from "../../history/heads/entry.js";
import { claimAt } from "../../history/manifest/tree-claim.js";
import { BATCH } from "../../model/async/batches.js";
import { eachOf } from "../../model/async/each.js";
import { metadataOf, recordsAllOf, sameDirectoryRights, sameMetadata } from "../../model/attributes/file-metadata.js";
import { sameBytes } from "../../model/content.js";
import { hardLinkOf } from "../../model/hard-link.js";
import { sameLinkMetadata, sameTarget } from "../../model/link.js";
import { onlyPath, type PathChange } from "../../model/record.js";
import { statMember, touchMember } from "../../storage/journal/members.js";
import { etagOfHead, type Head, ignoreDamage } from "../../storage/protocol/heads.js";
import { scannerOf } from "../../volume/scan/call-scanner.js";
import { missing, readConsistently } from "../../volume/scan/consistent-read.js";
import { OldNames } from "../../volume/scan/old-names.js";
import type { ProbeRequest, ProbeResult, ScannedEntry, Scanner } from "../../volume/scan/scanner.js";
import { isProven, seemsAsPublished, typeOfHead } from "../../volume/unchanged.js";
import type { CaptureDependencies } from "./dependencies.js";
import { leftOutBy } from "./difference.js";
import { hasLostHead, type Item, leaveUnpublished, needsNoProbe } from "./item.js";
import { LostHeads } from "./lost-heads.js";
import type { CaptureScope } from "./outcome.js";
import { tripsOf } from "./pairing.js";

const PARALLEL = 16;
/**
 * How many times a path is compared while its head (newest revision) keeps changing. After that the path is skipped:
 * the service is writing it, and records those writes itself.
 */
const ROUNDS_MAX = 3;
/**
 * A ctime must be this far in the past before a later write is sure to change it. The margin is larger on a network
 * volume, where the clocks of several hosts set the times.
 */
const TICK_NS = { local: 10_000_000n, network: 2_000_000_000n };
/** The minimum size at which a file may be taken as unchanged without being read (see `isTrusted`). */
const TRUSTED_BYTES_MIN = 1024 * 1024;
/** On a network volume, the mtime of a file that the service wrote may differ this much from the recorded one. */
const NETWORK_SKEW_NS = 1_000_000_000n;
/**
 * A ctime is "settled" if it is older than the threshold `settledNs`, so that any later write must change it. Only a
 * settled ctime may be stored as proof that a file is unchanged. A comparison that stores nothing needs no such check,
 * and uses this threshold, under which every ctime is settled.
 */
const ALL_SETTLED = 2n ** 100n;

export interface ExamineOptions {
  /** The bytes of files up to this size are kept in memory. Undefined for a comparison that stores nothing. */
  readonly bytesMax?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Only a comparison that stores looks at hard links and mtimes, and takes a fuzzy read of a changing file. */
export const isStoring = ({ bytesMax }: ExamineOptions): boolean => bytesMax !== undefined;

/**
 * Compares live entries with their heads (newest revisions), and sets each item's verdict. "open" means undecided.
 *
 * Invariant: a head is read before the live entry, and is checked again afterwards, by `confirm` or at the commit.
 * Otherwise the capture could read content A, the service could replace A by B, and A would then be recorded as newer
 * than B.
 *
 * A path is "hot" if it may have revisions that are not compacted yet. The head tables may be stale for such a path.
 */
export class HeadComparison {
  readonly scanner: Scanner;
  private readonly lostHeads: LostHeads;

  constructor(private readonly dependencies: CaptureDependencies) {
    this.scanner = scannerOf(dependencies.volume);
    this.lostHeads = new LostHeads(dependencies);
  }

  /** Walks `scope`, and yields its paths with their heads, as `tripsOf` does. */
  trips(scope: CaptureScope): AsyncGenerator<Item[]> {
    return this.lostHeads.marked(scope, tripsOf(this.dependencies, this.scanner, scope));
  }

  /** Decides each undecided item against its `head`, which may be stale by the time this returns. */
  async examine(items: readonly Item[], examining: ExamineOptions): Promise<void> {
    const open = items.filter(({ verdict }) => verdict === "open");
    // A large transaction commits before it updates the live files, so those files may be out of date. Mark its paths
    // as hot, because reading the head of a hot path first completes the pending update.
    const { manifest } = await this.dependencies.archive.manifests.current();
    for (const item of open) item.isHot ||= claimAt(manifest, item.path)?.state === "committed";
    await this.readHeads(open);
    const unpublished = this.unpublishedAmong(open);
    await this.probe(open, examining);
    await this.probeUncached(open, examining);
    for (const item of unpublished)
      if (item.verdict === "differs")
        leaveUnpublished(item, this.dependencies.batons.cold.claims?.obstacleOf(item.head!.operation));
      else if (item.verdict === "touched") item.verdict = "same";
  }

  /** Reads the heads of the hot items, for which the head tables may be stale. */
  async readHeads(items: readonly Item[]): Promise<void> {
    const hot = items.filter(({ isHot }) => isHot);
    for (let from = 0; from < hot.length; from += BATCH) {
      const some = hot.slice(from, from + BATCH);
      const found = await this.dependencies.revisions.headsOf(some.map(({ path }) => path));
      await eachOf([...some.entries()], PARALLEL, ([at, item]) => this.readHead(item, found[at]));
    }
  }

  /**
   * Checks that the items which differ or cannot be captured were compared with their current heads. An item whose head
   * has changed meanwhile is examined again.
   */
  async confirm(items: readonly Item[], examining: ExamineOptions): Promise<void> {
    let open = items.filter(({ verdict, path }) => path !== "" && (verdict === "differs" || verdict === "left out"));
    for (let round = 1; open.length > 0; round++) {
      open = await this.outdated(open);
      for (const item of open) Object.assign(item, { isHot: true, verdict: round < ROUNDS_MAX ? "open" : "same" });
      await this.examine(open, examining);
      open = open.filter(({ verdict }) => verdict === "differs" || verdict === "left out");
    }
  }

  /** Sets an item's verdict from a newer read of its live entry. */
  async judgeBy(item: Item, probed: ProbeResult, settledNs: bigint, examining: ExamineOptions): Promise<void> {
    if (judge(item, probed, settledNs, examining) === "open") await this.compare(item, settledNs, examining);
    if (hasBytesOfHead(item)) await this.noteEtag(item);
  }

  /**
   * The threshold for racy ctimes: a file with this ctime or a later one may be written again without getting a new
   * one. It reads the volume's clock by touching this replica's member file.
   */
  async settledNs(): Promise<bigint> {
    const { volume, incarnation } = this.dependencies;
    await touchMember(volume, incarnation.id);
    return ((await statMember(volume, incarnation.id))?.ctimeNs ?? 0n) - TICK_NS[volume.kind];
  }

  /** Returns the items that a large transaction has committed, but whose live files it has failed to update. */
  private unpublishedAmong(items: readonly Item[]): Item[] {
    const { manifest } = this.dependencies.archive.manifests.known;
    return items.filter(({ path, head }) => {
      const claim = claimAt(manifest, path);
      return claim?.state === "committed" && claim.operation === head?.operation;
    });
  }

  /** Those of `items` whose heads have changed since they were read. */
  async outdated(items: readonly Item[]): Promise<Item[]> {
    const { volume, archive, revisions } = this.dependencies;
    const hot = await hotAmong(
      volume,
      items.map(({ path }) => path),
    );
    // Refresh the manifest after checking the batons (the ownership records of hot paths). A baton is removed only once
    // the manifest has its path's head, so the refreshed manifest is current for every path found without a baton.
    await archive.refresh();
    const changed = new Set<Item>();
    await eachOf(items, PARALLEL, async (item) => {
      const isCold = !hot.has(item.path);
      const now = isCold ? await archive.headOf(item.path) : (await revisions.head(item.path))?.record;
      if (now?.operation !== item.head?.operation) changed.add(item);
    });
    return items.filter((item) => changed.has(item));
  }

  private async readHead(item: Item, found: Head | undefined): Promise<void> {
    const head = found ?? (await this.dependencies.revisions.head(item.path));
    item.record = head;
    item.head = head && entryOf(onlyPath(head.record, item.path));
    if (needsNoProbe(item.head, item.walked?.stat) && !item.probed && !hasLostHead(item)) item.verdict = "same";
  }

  private async probe(items: readonly Item[], examining: ExamineOptions): Promise<void> {
    const open = items.filter(({ verdict }) => verdict === "open");
    if (open.length === 0) return;
    examining.signal?.throwIfAborted();
    const settledNs = examining.bytesMax === undefined ? ALL_SETTLED : await this.settledNs();
    const probed = await this.scanner.probe(
      open.map((item) => wantedOf(item, examining)),
      settledNs,
    );
    const { volume } = this.dependencies;
    const oldNames = new OldNames(volume);
    const doubtful: Item[] = [];
    for (const [at, item] of open.entries()) {
      const isOldName = !item.walked && probed[at]?.is === "entry" && (await oldNames.has(item.path));
      if (judge(item, isOldName ? await missing(volume, item.path) : probed[at]!, settledNs, examining) === "open")
        doubtful.push(item);
    }
    await eachOf(doubtful, PARALLEL, (item) => this.compare(item, settledNs, examining));
    await eachOf(open.filter(hasBytesOfHead), PARALLEL, (item) => this.noteEtag(item));
  }

  private async noteEtag(item: Item): Promise<void> {
    const head = await this.recordOf(item);
    if (head?.change.content && hasAttributesOf(head.change, item.probed as ScannedEntry))
      item.etagOfHead = etagOfHead(head);
  }

  /**
   * A network volume's cache may still show the file from before a recent head. This waits and reads such files again,
   * so that the stale file is not recorded as a new revision.
   */
  private async probeUncached(items: readonly Item[], examining: ExamineOptions): Promise<void> {
    const { volume, heads, limits } = this.dependencies;
    if (volume.kind === "local") return;
    const doubtful: Item[] = [];
    let waitMs = 0;
    for (const item of items) {
      const leftMs = (item.head?.timeMs ?? 0) + limits.baseSettleMs - Date.now();
      const head = item.verdict === "differs" && leftMs > 0 && (await this.recordOf(item));
      if (!head || !(await heads.isFromBefore(head, item.probed?.is === "entry" ? item.probed.stat : undefined)))
        continue;
      item.verdict = "open";
      doubtful.push(item);
      waitMs = Math.max(waitMs, Math.min(leftMs, limits.baseSettleMs));
    }
    if (doubtful.length > 0) await sleep(waitMs, undefined, { signal: examining.signal });
    await this.probe(doubtful, examining);
  }

  /** Compares attributes and, if needed, bytes, for an entry that has the type and size of its head. */
  private async compare(item: Item, settledNs: bigint, examining: ExamineOptions): Promise<void> {
    const entry = item.probed as ScannedEntry;
    // If the head's record is lost, the entry cannot be restored from it. So the entry gets a new revision.
    const head = await this.recordOf(item);
    item.verdict = "differs";
    if (!head || head.change.isLost || !hasAttributesOf(head.change, entry)) return;
    const isCompared = entry.stat.type !== "file" || entry.sha256 !== undefined;
    if (isStoring(examining) && !this.hasDetailsOf(head.change, item, entry)) {
      // The entry needs a revision for its mtime, hard links or system attributes. That revision is "minor" if the
      // bytes are known to be unchanged. A large file has not been hashed yet, so it is classified later, when it is
      // copied.
      item.isMinor = isCompared;
      // The new revision has the same bytes as the head. If those bytes came from a fuzzy read (`isUnsteady`), the new
      // revision must carry that flag too.
      if (isCompared) item.probed = { ...entry, isUnsteady: head.change.content?.isUnsteady };
    } else if (isProven(item.head, entry.stat)) item.verdict = item.head?.mayLackXattrs ? "touched" : "same";
    else if (isCompared) item.verdict = "touched";
    else if (isTrusted(item, examining) || (item.isHot && this.dependencies.heads.hasSeen(head, entry.stat)))
      item.verdict = "same";
    else {
      const reading = { reads: (sizeBytes: number) => sizeBytes === entry.stat.sizeBytes, settledNs, refreshes: false };
      const probed = await readConsistently(this.dependencies.volume, item.path, {
        ...reading,
        signal: examining.signal,
      });
      await this.judgeBy(item, probed, settledNs, examining);
    }
  }

  /**
   * Whether `change` records the entry's mtime, hard links and system attributes. A file whose other hard links were
   * removed still matches.
   */
  private hasDetailsOf(change: PathChange, { hardLink }: Item, { stat, rights, extended }: ScannedEntry): boolean {
    const { content, directoryRights, mtimeNs, captured } = change;
    if (!recordsAllOf(content ?? directoryRights, rights ?? extended)) return false;
    // A revision that the service made of a directory may lack the mtime, so a capture records it.
    if (!content && !captured) return false;
    const slackNs = content && !captured && this.dependencies.volume.kind === "network" ? NETWORK_SKEW_NS : 0n;
    if (stat.mtimeNs > mtimeNs + slackNs || stat.mtimeNs < mtimeNs - slackNs) return false;
    return content?.hardLink === undefined ? hardLink === undefined : content.hardLink === stat.inode;
  }

  private async recordOf(item: Item) {
    const { path, head } = item;
    item.record ??=
      head && (await this.dependencies.heads.headAt(path, head.operation, head.revision).catch(ignoreDamage));
    return item.record;
  }
}

function wantedOf(item: Item, examining: ExamineOptions): ProbeRequest {
  const { path, head, walked } = item;
  const isKnown = head?.wasChanging || isProven(head, walked?.stat) || isTrusted(item, examining);
  const digestAt = head?.type === "file" && !isKnown ? head.sizeBytes : -1;
  const { bytesMax = -1 } = examining;
  return { path, bytesMax, digestAt, sizeBytes: walked?.stat?.sizeBytes ?? 0, hasHistory: head !== undefined };
}

/**
 * Whether to skip reading a large file that the service wrote and that seems untouched. This applies only to a
 * comparison that stores nothing, which would otherwise read the file on every run.
 */
function isTrusted({ head, walked, probed }: Item, { bytesMax }: ExamineOptions): boolean {
  const stat = probed?.is === "entry" ? probed.stat : walked?.stat;
  if (bytesMax !== undefined || !head || !stat) return false;
  return stat.sizeBytes >= TRUSTED_BYTES_MIN && seemsAsPublished(head, stat);
}

/**
 * Stores the result of reading the live entry in the item, and compares type, size and digest with the head. Returns
 * "open" if they match but the attributes remain to be compared, which needs the head's full record.
 */
function judge(item: Item, probed: ProbeResult, settledNs: bigint, examining: ExamineOptions): Item["verdict"] {
  const { head } = item;
  item.probed = probed;
  item.isMinor = false;
  item.etagOfHead = undefined;
  if (probed.is === "missing") item.verdict = typeOfHead(head) ? "differs" : "same";
  // The walk reports this directory when it fails to list it. Use "same" here to avoid a second report.
  else if (probed.is === "unreadable" && probed.code === "EACCES" && item.walked?.stat?.type === "directory")
    item.verdict = "same";
  else if (probed.is !== "entry") {
    item.verdict = "left out";
    item.leftOut = leftOutBy(probed, item.path, item.key);
  } else {
    const { stat, sha256 } = probed;
    item.isSettled = stat.ctimeNs < settledNs && !probed.isUnsteady;
    item.hardLink = isStoring(examining) ? hardLinkOf(stat)?.hardLink : undefined;
    // If the head was read while the file changed (`wasChanging`), even identical bytes get a new revision. The new
    // revision records that the content is consistent.
    const isAlike =
      head !== undefined &&
      !head.wasChanging &&
      typeOfHead(head) === stat.type &&
      (stat.type !== "file" || (head.sizeBytes === stat.sizeBytes && (!sha256 || sameBytes(sha256, head.sha256))));
    if (hasLostHead(item)) item.verdict = "differs";
    else item.verdict = needsNoProbe(head, stat) ? "same" : isAlike ? "open" : "differs";
  }
  return item.verdict;
}

/** Whether an entry that needs a revision has the bytes of its head. The target of a link counts as an attribute here. */
function hasBytesOfHead({ verdict, head, probed }: Item): boolean {
  if (verdict !== "differs" || !head || probed?.is !== "entry") return false;
  if (probed.stat.type === "symlink") return head.type === "link";
  return head.type === "file" && probed.sha256 !== undefined && sameBytes(probed.sha256, head.sha256);
}

function hasAttributesOf({ content, directoryMode, directoryRights }: PathChange, entry: ScannedEntry): boolean {
  const { stat, rights, extended, bytes } = entry;
  if (!content)
    return stat.mode === directoryMode && !!rights && !!directoryRights && sameDirectoryRights(rights, directoryRights);
  if (content.link) return sameLinkMetadata(content, stat.owner, extended) && sameTarget(content.link, bytes);
  return sameMetadata(content, metadataOf(stat, extended));
}
