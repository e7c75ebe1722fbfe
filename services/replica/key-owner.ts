import { setTimeout as sleep } from "node:timers/promises";
import type { Config } from "../config/config.js";
import type { Index } from "../index/redis/index.js";
import type { IncarnationId } from "../model/operation.js";
import { beatMs, membersOf } from "../storage/journal/members.js";
import { journalDirectory, segmentOf } from "../storage/journal/position.js";
import { JournalReader } from "../storage/journal/reader.js";
import { ignoreDamage } from "../storage/protocol/heads.js";
import { identityOf } from "../storage/protocol/incarnation.js";
import { RebuildMark } from "../storage/recovery/rebuild-mark.js";
import { thisHost } from "../volume/process.js";
import type { Volume } from "../volume/volume.js";

/**
 * To find out whether another replica is running, it is watched for `BEATS` heartbeat intervals, and polled
 * `POLLS_PER_BEAT` times in each.
 */
const BEATS = 3;
const POLLS_PER_BEAT = 20;
/**
 * Extra time to watch on a network volume, where a heartbeat may show up late. GlusterFS, for example, caches file
 * times for up to a second.
 */
const CACHED_MS = 3_000;

/**
 * A copy of a volume has the same id as the original, and so would use the same keys in Redis. This class decides
 * whether those keys belong to this directory or to another copy (I19). No identifier can prove that: a file system
 * snapshot keeps every inode, and a remount changes the device number. So it uses two rules:
 *
 * - If a replica is sending heartbeats to Redis, the keys are ours exactly if its heartbeats also appear in this
 *   directory.
 * - Otherwise the keys belong to another copy if they mention something that does not exist here: an incarnation (one
 *   run of a replica), a journal record, or another inode of `.safefile`. This is a heuristic, and a wrong guess costs
 *   a rebuild of the index.
 */
export class KeyOwner {
  /** Incarnations that an earlier check has accepted, and that need no second check. */
  private readonly cleared = new Set<IncarnationId>();

  constructor(
    private readonly volume: Volume,
    /** `<boot id> <device> <inode>` of `.safefile`. */
    private readonly mount: string,
    private readonly limits: Pick<Config, "heartbeatMs" | "recordBytesMax">,
  ) {}

  /**
   * Whether the keys in `index` belong to this directory. `own` is the caller's incarnation. Throws INDEX_UNAVAILABLE.
   */
  async isThisVolume(index: Index, own?: IncarnationId): Promise<boolean> {
    // Read Redis before the volume. A starting incarnation registers on the volume first, and in Redis second. So if an
    // incarnation of this volume is found in Redis, the later read of the volume is sure to find it, too.
    const { mounts, watermarks } = await index.membership.read();
    const isNew = (id: IncarnationId): boolean => id !== own && !this.cleared.has(id);
    const open = (await membersOf(this.volume)).filter(isNew);
    const known = new Set<string>([...open, ...((await this.volume.list(this.volume.control("closed"))) ?? [])]);
    const rebuilt = await new RebuildMark(this.volume).newest();
    const { users = [], earlier = [] } = Object.groupBy(
      [...new Set([...mounts.keys(), ...watermarks.keys()])].filter(isNew),
      (id) => (id < rebuilt ? "earlier" : "users"),
    );
    // This volume may have been rebuilt from a mirror, to replace an original that was believed lost. `earlier` are the
    // incarnations from before the rebuild. If one still runs on another directory, the original is alive and owns the
    // keys.
    if ((await this.runsHere(index, earlier)) === false) return false;
    const isSuspect = async (): Promise<boolean> =>
      users.some((id) => !known.has(id) || inodeOf(mounts.get(id) ?? this.mount) !== inodeOf(this.mount)) ||
      (await this.lacksRecords(open, watermarks));
    const { near = [], far = [] } = Object.groupBy(open, (id) => (mounts.get(id) === this.mount ? "near" : "far"));
    const isOwn = (await this.runsHere(index, far)) ?? (!(await isSuspect()) || (await this.runsHere(index, near)));
    if (isOwn) for (const id of [...users, ...earlier]) this.cleared.add(id);
    return isOwn === true;
  }

  /**
   * True if one of these incarnations runs on this directory, false if one runs on another copy, undefined if none
   * runs.
   */
  private async runsHere(index: Index, incarnations: readonly IncarnationId[]): Promise<boolean | undefined> {
    const watched = [];
    for (const id of incarnations) {
      const touchedMs = await beatMs(this.volume, id);
      const beat = await index.lastBeat(id);
      if (beat !== undefined) watched.push({ id, touchedMs, beats: new Set([beat]) });
    }
    const shownMs = performance.now() + (this.volume.kind === "network" ? CACHED_MS : 0);
    for (let attempt = 0; attempt < BEATS * POLLS_PER_BEAT && watched.length > 0; ) {
      const mayBeCached = performance.now() < shownMs;
      if (!mayBeCached) attempt += 1;
      await sleep(this.limits.heartbeatMs / POLLS_PER_BEAT);
      for (const { id, touchedMs, beats } of watched) {
        const beat = await index.lastBeat(id);
        if (beat !== undefined) beats.add(beat);
        if ((await beatMs(this.volume, id)) !== touchedMs) return true;
      }
      // A replica alternates between a heartbeat on its volume and one in Redis. So between two new heartbeats in
      // Redis, it must have touched its heartbeat file. The file here is unchanged, so the replica serves another copy.
      if (!mayBeCached && watched.some(({ beats }) => beats.size > 2)) return false;
    }
    return undefined;
  }

  /**
   * Whether Redis knows of records that the journals here lack. `watermarks` has the sequence number up to which each
   * journal is indexed. A shorter journal means that this directory is an older copy, such as a restored snapshot.
   */
  private async lacksRecords(open: readonly IncarnationId[], watermarks: ReadonlyMap<IncarnationId, number>) {
    const { volume } = this;
    for (const id of open.filter((each) => watermarks.has(each))) {
      const identity = await identityOf(volume, id);
      if (identity && thisHost(volume.bootId).isProvenAlive(identity)) continue;
      const last = await this.lastSequenceOf(id).catch(ignoreDamage);
      if (last !== undefined && last < (watermarks.get(id) ?? 0)) return true;
    }
    return false;
  }

  /** The sequence of the last record in the journal; undefined if its last segment has none. */
  private async lastSequenceOf(id: IncarnationId): Promise<number | undefined> {
    const { volume, limits } = this;
    const names = (await volume.list(volume.control(journalDirectory(id)))) ?? [];
    const from = {
      sequence: undefined,
      segment: Math.max(1, ...names.flatMap((name) => segmentOf(name) ?? [])),
      offset: 0,
    };
    let last: number | undefined;
    for await (const frames of new JournalReader(volume, id, limits.recordBytesMax, "salvaging", { from }).readOn())
      last = frames.at(-1)?.sequence;
    return last;
  }
}

const inodeOf = (mount: string): string | undefined => mount.split(" ").at(-1);
