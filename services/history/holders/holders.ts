import type { Snapshot } from "../../model/snapshot.js";
import type { HeadEntry } from "../../storage/journal/packed.js";
import { keepingAlarmOf } from "../manifest/alarm-retention.js";
import { isNeeded } from "../manifest/deleted.js";
import type { Manifest } from "../manifest/manifest.js";
import type { PathManifest } from "../manifest/path-manifest.js";
import { isInSnapshot, snapshotsWith } from "../manifest/snapshot-retention.js";
import { type ExpiredChange, isProtected } from "../retention/retention.js";

export const HOLDER_KINDS = ["live", "retention", "deleted", "snapshot", "pin", "expired"] as const;
export type HolderKind = (typeof HOLDER_KINDS)[number];

/** A reason to keep a revision. Of several reasons, that with the lowest `rank` counts. */
export interface Holder {
  readonly kind: HolderKind;
  readonly rank: number;
  readonly snapshot?: Snapshot;
  /** The most older snapshots that also have one of the revisions which count for `snapshot`. */
  olderSnapshots: number;
  /** Revision 0 of no path stands for the holds of running restores and exports. */
  readonly pin?: Manifest["pins"][number];
}

export const firstOf = (...holders: (Holder | undefined)[]): Holder | undefined =>
  holders.reduce((first, each) => (!first || (each && each.rank < first.rank) ? each : first), undefined);

/**
 * The holders of one manifest. They rank in the order of HOLDER_KINDS. Among snapshots the newest comes first, since it
 * usually goes last.
 */
export class Holders {
  /** It gets a snapshot only when that is found to hold something. */
  readonly byRank = new Map<number, Holder>();
  readonly live = this.add("live", 0);
  readonly retention = this.add("retention", 1);
  readonly deleted = this.add("deleted", 2);
  /** Keeps a move that leads to a pinned revision under an earlier name. */
  readonly pinBeforeMove: Holder;
  readonly expired: Holder;
  private readonly hold: Holder;
  private readonly pins: ReadonlyMap<string, Holder[]>;
  /** The ranks before this one are left for the snapshots, by their ids. */
  private readonly firstPinRank: number;

  constructor({ catalog, pins }: Manifest) {
    this.firstPinRank = this.byRank.size + catalog.lastId;
    let rank = this.firstPinRank;
    const holders = pins.map((pin) => this.add("pin", rank++, { pin }));
    this.pins = Map.groupBy(holders, ({ pin }) => pin!.path);
    this.hold = this.add("pin", rank++, { pin: { path: "", revision: 0 } });
    this.pinBeforeMove = this.add("pin", rank++);
    this.expired = this.add("expired", rank);
  }

  /** What protects a change from its policy. It names the reason for `isKeptFromRetention`. */
  ofChange(manifest: PathManifest, change: ExpiredChange): Holder | undefined {
    const { path, first, last, untilFoundMs } = change;
    const pin = this.pins.get(path)?.find(({ pin }) => pin!.revision === first || pin!.revision === last);
    const alarm = this.ofSnapshot(keepingAlarmOf(manifest, untilFoundMs));
    const found = firstOf(this.newestSnapshotWith(manifest, change), alarm, pin);
    return found ?? (isProtected(manifest, change) ? this.hold : undefined);
  }

  /** What keeps a deleted path from being forgotten. It names the reason for `hasTombstoneExpired` and `needsDeleted`. */
  ofDeleted(manifest: PathManifest, head: Pick<HeadEntry, "path" | "timeMs">, changes: readonly ExpiredChange[]) {
    let found = firstOf(this.ofSnapshot(keepingAlarmOf(manifest, head.timeMs)), this.pins.get(head.path)?.[0]);
    let isHeld = isNeeded(manifest, head);
    for (const change of changes.filter(({ untilGeneration }) => Number.isFinite(untilGeneration))) {
      found = firstOf(found, this.newestSnapshotWith(manifest, change));
      isHeld ||= isInSnapshot(manifest, change);
    }
    return found ?? (isHeld ? this.hold : undefined);
  }

  private newestSnapshotWith(manifest: PathManifest, change: ExpiredChange): Holder | undefined {
    const all = snapshotsWith(manifest, change);
    const newest = this.ofSnapshot(all.at(-1));
    if (newest) newest.olderSnapshots = Math.max(newest.olderSnapshots, all.length - 1);
    return newest;
  }

  private ofSnapshot(snapshot: Snapshot | undefined): Holder | undefined {
    if (!snapshot) return undefined;
    // A snapshot from after the manifest, which a reader of a replaced table may get, ranks just before the others.
    const rank = Math.max(this.firstPinRank - snapshot.id, this.deleted.rank + 1 / snapshot.id);
    return this.byRank.get(rank) ?? this.add("snapshot", rank, { snapshot });
  }

  private add(kind: HolderKind, rank: number, name?: Pick<Holder, "snapshot" | "pin">): Holder {
    const holder = { kind, rank, olderSnapshots: 0, ...name };
    this.byRank.set(rank, holder);
    return holder;
  }
}
