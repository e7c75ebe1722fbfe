import { ArgumentInvalidError, LimitExceededError } from "../../errors/index.js";
import type { RevisionId } from "../../model/loan.js";
import type { FilePath } from "../../model/path.js";
import { changeOf, contentAt } from "../../model/record.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { HistoryDependencies } from "../dependencies.js";
import { needOf } from "../manifest/deleted.js";
import { needsDeleted, snapshotsWith } from "../manifest/keeping.js";
import type { Manifest } from "../manifest/manifest.js";
import { changeIn } from "../packs/packed-change.js";
import { asKey } from "../packs/table.js";
import type { Throttle } from "../packs/throttle.js";
import { type Expired, packedPath, protectionOf, tenuresOf } from "../retention/retention.js";
import { needsBelow } from "./live-paths.js";

/** A purge has all that it names in memory. */
const REVISIONS_MAX = 1_000_000;

export interface PurgeTarget {
  readonly path: FilePath;
  /** 0 for all. */
  readonly revision: number;
  readonly isRecursive: boolean;
  /** Live paths are forgotten like deleted ones. */
  readonly keepsLive?: boolean | undefined;
}

/** A packed revision that a purge names. `first` and `last` are its number. */
export interface Named extends Expired, RevisionId {
  /** Undefined without content, and for an empty file, which holds nothing. */
  readonly digest: string | undefined;
  /** Why it stays; undefined if it goes. */
  readonly reason: "NEWEST" | "PINNED" | "SNAPSHOT" | "HELD" | undefined;
  /** The names of the snapshots that have it. */
  readonly snapshots: readonly string[];
  /** It is the deletion of a path, and goes by forgetting that. */
  readonly isLast: boolean;
  /** The path from which a move has brought it. */
  readonly formerPath: FilePath | undefined;
}

export interface Selection {
  readonly named: readonly Named[];
  /** The paths that go altogether. */
  readonly deleted: readonly HeadEntry[];
  /** Whether a pack that may have more is damaged. */
  readonly isDoubtful: boolean;
  /** Whether any revision that the target names is removed already. */
  readonly hasGaps: boolean;
}

/** The packed heads of the paths that `target` names. */
export async function headsOf({ archive }: HistoryDependencies, target: PurgeTarget): Promise<HeadEntry[]> {
  const heads: HeadEntry[] = [];
  let wasFile = false;
  for await (const head of archive.headsIn(target.path)) {
    if (head.path !== target.path && !target.isRecursive) {
      if (target.revision > 0 || heads[0]?.type === "file" || heads[0]?.type === "link") break;
      // A deleted file has taken the place of a directory, and nothing below it has changed since.
      if (wasFile && head.timeMs <= (heads[0]?.timeMs ?? 0)) continue;
      const problem = "must be set, because paths below this one have revisions; the command has -r";
      throw new ArgumentInvalidError({ field: "recursive", problem });
    }
    assertFew(heads.push(head));
    if (!target.isRecursive && head.type === "nothing") {
      const record = await archive.at(head.path, head.revision);
      const change = record && changeOf(record, head.path);
      wasFile = change?.kind === "DELETE" || Boolean(change?.backupRevision);
    }
  }
  return heads;
}

/** What `manifest` has of the revisions up to `heads`. Later ones came after the purge began. */
export async function select(
  dependencies: HistoryDependencies,
  manifest: Manifest,
  { path: top, revision: only, keepsLive }: PurgeTarget,
  heads: readonly HeadEntry[],
  throttle: Throttle,
  onSize?: (revisions: number) => void,
): Promise<Selection> {
  const { packs, tables } = dependencies.archive;
  const [isProtected, isPinned] = [protectionOf(manifest), protectionOf({ ...manifest, holds: [], snapshots: [] })];
  const isNeeded = needOf(manifest);
  const needs = keepsLive ? await needsBelow(manifest, top) : needsDeleted;
  const named: Named[] = [];
  const deleted: HeadEntry[] = [];
  let [isDoubtful, hasGaps] = [false, false];
  for (const head of heads) {
    const { path } = head;
    const newest = await tables.find(manifest, path);
    // The path is forgotten by now, and may have a new file. Without a head, every pack would be asked for it.
    if (!newest || newest.revision < head.revision) continue;
    const { stretches, holders, isWhole } = await packedPath(dependencies, manifest, path, newest, throttle);
    isDoubtful ||= !isWhole;
    const tenures = new Map(tenuresOf(manifest, path, stretches).map((each) => [each.last, each]));
    const same = newest.revision === head.revision ? newest : await dependencies.archive.at(path, head.revision);
    if (same && same.operation !== head.operation) continue;
    hasGaps ||= stretches.some(({ pack, first, last }) => !pack && (only === 0 || (first <= only && only <= last)));
    const isDeleted = only === 0 && (keepsLive || head.type === "nothing");
    const isGoing = isDeleted && !isNeeded(head) && !needs(manifest, [...tenures.values()]);
    if (isGoing) deleted.push(head);
    for (const pack of holders)
      for (const { record } of (await packs.path(pack, path))?.changes ?? []) {
        const change = changeIn({ record });
        const tenure = tenures.get(change.revision);
        if (!tenure) continue;
        for (let revision = tenure.first; revision <= Math.min(tenure.last, head.revision); revision++) {
          const content = contentAt(change, revision);
          const isHead = revision === head.revision;
          // A directory, or a deletion that a pin or a snapshot needs, holds nothing.
          if ((only > 0 && revision !== only) || ((isHead || keepsLive) && !content && !isGoing)) continue;
          const one = { ...tenure, first: revision, last: revision, sizeBytes: content?.sizeBytes ?? 0 };
          // The change that found one from outside has ended that.
          const held =
            revision < tenure.last ? { ...one, untilMs: record.timeMs, untilGeneration: one.generation } : one;
          const snapshots = snapshotsWith(manifest, held).map(({ name }) => name);
          const protection = isPinned(held)
            ? "PINNED"
            : snapshots[0]
              ? "SNAPSHOT"
              : isProtected(held)
                ? "HELD"
                : undefined;
          // The newest revision of a live path that stays waits for whatever keeps an older one.
          const ofHead = keepsLive ? (protection ?? "NEWEST") : content && "NEWEST";
          const reason = isGoing && keepsLive ? undefined : isHead ? ofHead : protection;
          const digest = content?.sizeBytes ? asKey(content.sha256) : undefined;
          const facts = {
            revision,
            digest,
            reason,
            snapshots,
            isLast: isHead,
            formerPath: change.movedFrom?.path,
          } as const;
          assertFew(named.push({ ...held, operation: record.operation, ...facts }));
          onSize?.(named.length);
        }
      }
  }
  return { named, deleted, isDoubtful, hasGaps };
}

function assertFew(count: number): void {
  if (count > REVISIONS_MAX)
    throw new LimitExceededError({ field: "path", limit: `${REVISIONS_MAX} revisions in one purge` });
}
