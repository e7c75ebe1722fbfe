/**
 * Selects the revisions that a purge removes. A path's "head" is its newest revision. The head can be removed only by
 * "forgetting" the path, which removes its whole history.
 */

import { ArgumentInvalidError, LimitExceededError } from "../../errors/index.js";
import { byText } from "../../model/async/event-loop.js";
import type { Items } from "../../model/async/sequences.js";
import type { RevisionId } from "../../model/delta.js";
import type { FilePath } from "../../model/paths/path.js";
import { changeOf, contentAt } from "../../model/record.js";
import type { Snapshot } from "../../model/snapshot.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import type { SpillList } from "../../volume/spill/spill.js";
import type { HistoryDependencies } from "../dependencies.js";
import { isNeeded } from "../manifest/deleted.js";
import type { Manifest } from "../manifest/manifest.js";
import { manifestAt } from "../manifest/path-manifest.js";
import { needsDeleted, snapshotsWith } from "../manifest/snapshot-retention.js";
import { changeIn } from "../packs/packed-change.js";
import { asKey } from "../packs/table.js";
import type { Throttle } from "../packs/throttle.js";
import { type ExpiredChange, isPinned, isProtected, lifetimesOf, packedPath } from "../retention/retention.js";
import { needsBelow } from "./live-paths.js";

/**
 * The most revisions in one purge. A purge normally spills its lists to disk, but on a full volume it must hold them in
 * memory, compressed.
 */
const REVISIONS_MAX = 1_000_000;

export interface PurgeTarget {
  readonly path: FilePath;
  /** The revision to purge, or 0 for all revisions. */
  readonly revision: number;
  readonly isRecursive: boolean;
  /** Also forget paths whose files still exist. The files themselves stay. */
  readonly keepsLive?: boolean | undefined;
  /**
   * Set to take `path` out of the snapshots that keep its revisions. It is called for each of them before any change,
   * and throws if the caller may not edit it.
   */
  readonly permitEdit?: ((snapshot: Snapshot) => void) | undefined;
}

/** A packed revision that a purge targets. The inherited fields `first` and `last` both equal `revision`. */
export interface Named extends ExpiredChange, RevisionId {
  /** The content's SHA-256. Undefined if there is no content or it is empty, so that no copies are searched for. */
  readonly digest: string | undefined;
  /** Why it must be kept; undefined if it can be removed. */
  readonly reason: "NEWEST" | "PINNED" | "SNAPSHOT" | "HELD" | undefined;
  /** The names of the snapshots that have it. */
  readonly snapshots: readonly string[];
  /** It is the path's newest revision, which can be removed only by forgetting the whole path. */
  readonly isLast: boolean;
  /** The path from which a move has brought it. */
  readonly formerPath: FilePath | undefined;
}

export type Numbered = Omit<RevisionId, "operation">;

export const byRevision = (left: Numbered, right: Numbered): number =>
  byText(left.path, right.path) || left.revision - right.revision;

/** Sorts as `byRevision` does, so that neighbours share the pages of a spilled map. */
export const sortKeyOf = ({ path, revision }: Numbered): string => `${path}\0${String(revision).padStart(16)}`;

export type PurgeHead = Pick<HeadEntry, "path" | "type" | "revision" | "operation" | "timeMs">;

/** A path whose whole history is removed. */
export interface PurgedPath extends PurgeHead {
  /** How many of its changes are left when it is forgotten. */
  readonly changes: number;
}

/** The packed heads of the paths that `target` names. */
export async function* targetHeadsOf({ archive }: HistoryDependencies, target: PurgeTarget): AsyncGenerator<PurgeHead> {
  let first: HeadEntry | undefined;
  let count = 0;
  let wasFile = false;
  for await (const head of archive.headsIn(target.path)) {
    if (head.path !== target.path && !target.isRecursive) {
      if (target.revision > 0 || first?.type === "file" || first?.type === "link") break;
      // The target is a deleted file. Paths below it that are older than its deletion date from a time when it was a
      // directory, so they do not require `recursive`.
      if (wasFile && head.timeMs <= (first?.timeMs ?? 0)) continue;
      const problem = "must be set, because paths below this one have revisions; the command has -r";
      throw new ArgumentInvalidError({ field: "recursive", problem });
    }
    assertFew(++count);
    first ??= head;
    const { path, type, revision, operation, timeMs } = head;
    yield { path, type, revision, operation, timeMs };
    if (!target.isRecursive && head.type === "nothing") {
      const record = await archive.at(head.path, head.revision);
      const change = record && changeOf(record, head.path);
      wasFile = change?.kind === "DELETE" || Boolean(change?.backupRevision);
    }
  }
}

/** Reads the revisions that a purge names from the packs of one manifest. */
export class PurgeSelection {
  /** Whether a damaged pack may hide more revisions. */
  isDoubtful = false;
  /** Whether any revision that the target names is removed already. */
  hasGaps = false;
  /** By id, the snapshots that keep a revision from being removed, and whether any such revision has a content. */
  readonly obstacles = new Map<number, { readonly snapshot: Snapshot; readonly hasContent: boolean }>();

  constructor(
    private readonly dependencies: HistoryDependencies,
    private readonly manifest: Manifest,
    private readonly throttle: Throttle,
  ) {}

  /** The revisions up to `heads`. Later ones came after the purge began. */
  async *of(
    { path: top, revision: only, keepsLive }: PurgeTarget,
    heads: Items<PurgeHead>,
    deleted?: SpillList<PurgedPath>,
  ): AsyncGenerator<Named> {
    const { dependencies, throttle } = this;
    const { packs, tables, manifests } = dependencies.archive;
    const needs = keepsLive ? await needsBelow(dependencies, this.manifest, top) : needsDeleted;
    let count = 0;
    for await (const head of heads) {
      const { path } = head;
      const newest = await tables.find(this.manifest, path);
      // Skip a path that was forgotten since `heads` were read, and perhaps recreated. This also saves time: without a
      // head, `packedPath` would search every pack.
      if (!newest || newest.revision < head.revision) continue;
      const { ranges, holders, isWhole } = await packedPath(dependencies, this.manifest, path, newest, throttle);
      const manifest = await manifestAt(manifests, this.manifest, path);
      this.isDoubtful ||= !isWhole;
      const lifetimes = new Map(lifetimesOf(manifest, path, ranges).map((each) => [each.last, each]));
      const same = newest.revision === head.revision ? newest : await dependencies.archive.at(path, head.revision);
      if (same && same.operation !== head.operation) continue;
      this.hasGaps ||= ranges.some(({ pack, first, last }) => !pack && (only === 0 || (first <= only && only <= last)));
      const isDeleted = only === 0 && (keepsLive || head.type === "nothing");
      const isGoing = isDeleted && !isNeeded(manifest, head) && !needs(manifest, [...lifetimes.values()]);
      if (isGoing) await deleted?.push({ ...head, changes: keepsLive ? lifetimes.size : 1 });
      for (const pack of holders)
        for (const { record } of (await packs.path(pack, path))?.changes ?? []) {
          const change = changeIn({ record });
          const lifetime = lifetimes.get(change.revision);
          if (!lifetime) continue;
          for (let revision = lifetime.first; revision <= Math.min(lifetime.last, head.revision); revision++) {
            const content = contentAt(change, revision);
            const isHead = revision === head.revision;
            if (only > 0 && revision !== only) continue;
            const one = { ...lifetime, first: revision, last: revision, sizeBytes: content?.sizeBytes ?? 0 };
            // If a change has two revisions, the first is the state that an external program had left. The change
            // itself superseded that state, so the first revision's lifetime ends at the time of the change.
            const held =
              revision < lifetime.last ? { ...one, untilMs: record.timeMs, untilGeneration: one.generation } : one;
            const keepers = snapshotsWith(manifest, held);
            for (const each of !isGoing && (keepsLive || !isHead) ? keepers : [])
              if (!this.obstacles.get(each.id)?.hasContent)
                this.obstacles.set(each.id, { snapshot: each, hasContent: content !== undefined });
            // Skip a retained directory or tombstone: it has no content to report.
            if ((isHead || keepsLive) && !content && !isGoing) continue;
            const snapshots = keepers.map(({ name }) => name);
            const protection = isPinned(manifest, held)
              ? "PINNED"
              : snapshots[0]
                ? "SNAPSHOT"
                : isProtected(manifest, held)
                  ? "HELD"
                  : undefined;
            // The reason to report for a head that stays. Normally that is NEWEST. With `keepsLive` the head would have
            // been removed too, had not some revision of the path been protected. So report the head's own protection
            // if it has one.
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
            assertFew(++count);
            yield { ...held, operation: record.operation, ...facts };
          }
        }
    }
  }
}

function assertFew(count: number): void {
  if (count > REVISIONS_MAX)
    throw new LimitExceededError({ field: "path", limit: `${REVISIONS_MAX} revisions in one purge` });
}
