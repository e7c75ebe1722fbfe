import { setTimeout as sleep } from "node:timers/promises";
import { hotAmong } from "../../history/coordination/reservation.js";
import { entryOf } from "../../history/heads/entry.js";
import { claimAt } from "../../history/manifest/tree-claim.js";
import { BATCH } from "../../model/batches.js";
import { sameBytes } from "../../model/content.js";
import { allOf, eachOf } from "../../model/each.js";
import { metadataOf, recordsAllOf, sameDirectoryRights, sameMetadata } from "../../model/file-metadata.js";
import { hardLinkOf } from "../../model/hard-link.js";
import { sameLinkMetadata, sameTarget } from "../../model/link.js";
import { onlyPath, type PathChange } from "../../model/record.js";
import { hasAnyXattr } from "../../model/xattrs.js";
import { membersOf, statMember, touchMember } from "../../storage/journal/members.js";
import { type Head, ignoreDamage } from "../../storage/protocol/heads.js";
import { identityOf } from "../../storage/protocol/incarnation.js";
import { scannerOf } from "../../volume/scan/call-scanner.js";
import { missing, readConsistently } from "../../volume/scan/consistent-read.js";
import { OldNames } from "../../volume/scan/old-names.js";
import type { ProbeRequest, ProbeResult, ScannedEntry, Scanner } from "../../volume/scan/scanner.js";
import type { CaptureDependencies } from "./dependencies.js";
import { leftOutBy } from "./difference.js";
import { type Item, isProven, leaveUnpublished, needsNoProbe, typeOfHead } from "./item.js";

const PARALLEL = 16;
/** How often a path is compared whose head changes meanwhile. After that the service is at work there, and keeps it. */
const ROUNDS_MAX = 3;
/** A change time is this much older than the volume's clock before it proves anything. Hosts of a network volume date files. */
const TICK_NS = { local: 10_000_000n, network: 2_000_000_000n };
/** A file of the service whose change time is this close to its record has not been touched since it was published. */
const PUBLISHED_MS_MAX = 1_000;
/** Smaller files are read all the same. */
const TRUSTED_BYTES_MIN = 1024 * 1024;
/** The servers of a network volume may date a file of the service this much off its record. */
const NETWORK_SKEW_NS = 1_000_000_000n;
/** For a comparison that reads no clock: a wrong digest is no revision. */
const ALL_SETTLED = 2n ** 100n;

export interface Examining {
  /** Files up to this size come with their bytes. Undefined for a comparison that stores nothing. */
  readonly bytesMax?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Decides whether live entries are what their heads have left. */
export class HeadComparison {
  readonly scanner: Scanner;
  /** A replica of version 0.4.0 runs, which drops system attributes from the records that it packs. */
  private hasOlderPeer = false;

  constructor(private readonly dependencies: CaptureDependencies) {
    this.scanner = scannerOf(dependencies.volume);
  }

  /** Call it before a capture. */
  async notePeers(): Promise<void> {
    const { volume, incarnation } = this.dependencies;
    const peers = (await membersOf(volume)).filter((member) => member !== incarnation.id);
    const identities = await allOf(peers.map((member) => identityOf(volume, member)));
    this.hasOlderPeer = identities.some((identity) => identity && !identity.keepsSystemXattrs);
  }

  /** Gives each open item its verdict, by the head that it has. That may be out of date by then. */
  async examine(items: readonly Item[], examining: Examining): Promise<void> {
    const open = items.filter(({ verdict }) => verdict === "open");
    // A large transaction has its heads before its live files. Reading the head as that of a hot path publishes it.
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

  /** Gives the hot ones their heads. */
  async readHeads(items: readonly Item[]): Promise<void> {
    const hot = items.filter(({ isHot }) => isHot);
    for (let from = 0; from < hot.length; from += BATCH) {
      const some = hot.slice(from, from + BATCH);
      const found = await this.dependencies.revisions.headsOf(some.map(({ path }) => path));
      await eachOf([...some.entries()], PARALLEL, ([at, item]) => this.readHead(item, found[at]));
    }
  }

  /** Examines those of `items` again whose heads have changed since they were read, unless they are the same. */
  async confirm(items: readonly Item[], examining: Examining): Promise<void> {
    let open = items.filter(({ verdict, path }) => path !== "" && (verdict === "differs" || verdict === "left out"));
    for (let round = 1; open.length > 0; round++) {
      open = await this.outdated(open);
      for (const item of open) Object.assign(item, { isHot: true, verdict: round < ROUNDS_MAX ? "open" : "same" });
      await this.examine(open, examining);
      open = open.filter(({ verdict }) => verdict === "differs" || verdict === "left out");
    }
  }

  /** Gives an item its verdict by a later look. */
  async judgeBy(item: Item, probed: ProbeResult, settledNs: bigint, examining: Examining): Promise<void> {
    if (this.judge(item, probed, settledNs, examining) === "open") await this.compare(item, settledNs, examining);
  }

  /** Whether it stores hard links, new times and files that keep changing. */
  isExact({ bytesMax }: Examining): boolean {
    return bytesMax !== undefined && this.dependencies.archive.allows("exactTrees");
  }

  /** The change time from which on a file may change again without getting a later one. */
  async settledNs(): Promise<bigint> {
    const { volume, incarnation } = this.dependencies;
    await touchMember(volume, incarnation.id);
    return ((await statMember(volume, incarnation.id))?.ctimeNs ?? 0n) - TICK_NS[volume.kind];
  }

  private judge(item: Item, probed: ProbeResult, settledNs: bigint, examining: Examining): Item["verdict"] {
    const verdict = judge(item, probed, settledNs, this.isExact(examining));
    // Without a change time in its head, each capture checks that the record still has the attributes.
    if (this.hasOlderPeer && probed.is === "entry" && hasAnyXattr((probed.rights ?? probed.extended).systemXattrs))
      item.isSettled = false;
    return verdict;
  }

  /** The paths of large transactions whose publication has failed. */
  private unpublishedAmong(items: readonly Item[]): Item[] {
    const { manifest } = this.dependencies.archive.manifests.known;
    return items.filter(({ path, head }) => {
      const claim = claimAt(manifest, path);
      return claim?.state === "committed" && claim.operation === head?.operation;
    });
  }

  /** Those of `items` whose heads have changed since they were read. */
  async outdated(items: readonly Item[]): Promise<Item[]> {
    const { volume, archive, revisions, batons } = this.dependencies;
    const hot = await hotAmong(
      volume,
      items.map(({ path }) => path),
    );
    // Afterwards: a baton is retired only when the manifest has its head.
    await archive.refresh();
    const changed = new Set<Item>();
    await eachOf(items, PARALLEL, async (item) => {
      const isCold = batons.cold.isOn && !hot.has(item.path);
      const now = isCold ? await archive.headOf(item.path) : (await revisions.head(item.path))?.record;
      if (now?.operation !== item.head?.operation) changed.add(item);
    });
    return items.filter((item) => changed.has(item));
  }

  private async readHead(item: Item, found: Head | undefined): Promise<void> {
    const head = found ?? (await this.dependencies.revisions.head(item.path));
    item.record = head;
    item.head = head && entryOf(onlyPath(head.record, item.path));
    if (needsNoProbe(item.head, item.walked?.stat) && !item.probed) item.verdict = "same";
  }

  private async probe(items: readonly Item[], examining: Examining): Promise<void> {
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
      if (this.judge(item, isOldName ? await missing(volume, item.path) : probed[at]!, settledNs, examining) === "open")
        doubtful.push(item);
    }
    await eachOf(doubtful, PARALLEL, (item) => this.compare(item, settledNs, examining));
  }

  /** A network volume may show for a while what was there before a recent head. That must not become its successor. */
  private async probeUncached(items: readonly Item[], examining: Examining): Promise<void> {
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

  /** For an entry that has the type and the size of its head. */
  private async compare(item: Item, settledNs: bigint, examining: Examining): Promise<void> {
    const entry = item.probed as ScannedEntry;
    // A record that is lost protects nothing, so the entry gets a new revision.
    const head = await this.recordOf(item);
    item.verdict = "differs";
    if (!head || head.change.isLost || !hasAttributesOf(head.change, entry)) return;
    const isCompared = entry.stat.type !== "file" || entry.sha256 !== undefined;
    if (this.isExact(examining) && !this.hasDetailsOf(head.change, item, entry)) {
      // Of a large file, the copy tells whether the bytes are new, too.
      item.isMinor = isCompared;
      // The same bytes are as steady as they were.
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
   * Whether a change has the time, the hard links and all system attributes of an entry. A file that has lost its other
   * names needs no revision.
   */
  private hasDetailsOf(change: PathChange, { hardLink }: Item, { stat, rights, extended }: ScannedEntry): boolean {
    const { content, directoryRights, mtimeNs, captured } = change;
    if (!recordsAllOf(content ?? directoryRights, rights ?? extended)) return false;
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

function wantedOf(item: Item, examining: Examining): ProbeRequest {
  const { path, head, walked } = item;
  const isKnown = head?.wasChanging || isProven(head, walked?.stat) || isTrusted(item, examining);
  const digestAt = head?.type === "file" && !isKnown ? head.sizeBytes : -1;
  const { bytesMax = -1 } = examining;
  return { path, bytesMax, digestAt, sizeBytes: walked?.stat?.sizeBytes ?? 0, hasHistory: head !== undefined };
}

/** A comparison that stores nothing cannot remember what it has read. So it takes a large file as the service left it. */
function isTrusted({ head, walked, probed }: Item, { bytesMax }: Examining): boolean {
  const stat = probed?.is === "entry" ? probed.stat : walked?.stat;
  if (bytesMax !== undefined || head?.ctimeNs !== 0n || !stat || stat.sizeBytes < TRUSTED_BYTES_MIN) return false;
  const sinceMs = Number(stat.ctimeNs / 1_000_000n) - head.timeMs;
  return head.inode === stat.inode && head.mtimeNs === stat.mtimeNs && Math.abs(sinceMs) <= PUBLISHED_MS_MAX;
}

/** Notes a look, and what follows from it without the record of the head. */
function judge(item: Item, probed: ProbeResult, settledNs: bigint, isExact: boolean): Item["verdict"] {
  const { head } = item;
  item.probed = probed;
  item.isMinor = false;
  if (probed.is === "missing") item.verdict = typeOfHead(head) ? "differs" : "same";
  // The walk reports it, since it cannot be listed either.
  else if (probed.is === "unreadable" && probed.code === "EACCES" && item.walked?.stat?.type === "directory")
    item.verdict = "same";
  else if (probed.is !== "entry") {
    item.verdict = "left out";
    item.leftOut = leftOutBy(probed, item.path, item.key);
  } else {
    const { stat, sha256 } = probed;
    item.isSettled = stat.ctimeNs < settledNs && !probed.isUnsteady;
    item.hardLink = isExact ? hardLinkOf(stat)?.hardLink : undefined;
    // Even with the same bytes, a file that has come to rest gets a revision without the mark.
    const isAlike =
      head !== undefined &&
      !head.wasChanging &&
      typeOfHead(head) === stat.type &&
      (stat.type !== "file" || (head.sizeBytes === stat.sizeBytes && (!sha256 || sameBytes(sha256, head.sha256))));
    item.verdict = needsNoProbe(head, stat) ? "same" : isAlike ? "open" : "differs";
  }
  return item.verdict;
}

function hasAttributesOf({ content, directoryMode, directoryRights }: PathChange, entry: ScannedEntry): boolean {
  const { stat, rights, extended, bytes } = entry;
  if (!content)
    return stat.mode === directoryMode && !!rights && !!directoryRights && sameDirectoryRights(rights, directoryRights);
  if (content.link) return sameLinkMetadata(content, stat.owner, extended) && sameTarget(content.link, bytes);
  return sameMetadata(content, metadataOf(stat, extended));
}
