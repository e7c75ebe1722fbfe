/**
 * Distinguishes a capture schedule that a caller has removed from one whose file was lost. A removal renames the file
 * to a tombstone, `<name>.removed`. Used by captures, the mirror and the repair.
 */
import { ulid } from "ulid";
import { checkedText } from "../model/checksummed.js";
import { isIncarnationId } from "../model/operation.js";
import { identityOf } from "../storage/protocol/incarnation.js";
import { closedName } from "../storage/protocol/names.js";
import { makeDirectories } from "../storage/recovery/directories.js";
import { membersLeft } from "../storage/recovery/living-replica.js";
import { renameOnce } from "../volume/network/repeats.js";
import { readWhole } from "../volume/network/stale-names.js";
import { orFromReserve, unlessFull } from "../volume/reserve/reserve-use.js";
import { succeeded, type Volume } from "../volume/volume.js";
import { KEPT_MS } from "./job-store.js";
import { isLeftDraft, ScheduleChanges } from "./schedule-changes.js";

export const SCHEDULES = "captures/schedules";
export const RUNS = "captures/runs";
const REMOVED = ".removed";
/**
 * How long a tombstone is kept. It must outlive the stored jobs that its schedule has started, because such a job with
 * neither a schedule nor a tombstone is taken as evidence that the schedule was lost.
 */
const TOMBSTONE_MS = 12 * KEPT_MS;

/** The file of a schedule: its path below `.safefile/` (`place`), and its content. */
export interface ScheduleFile {
  readonly place: string;
  readonly text: string;
}

/** The tree of a schedule; undefined for a damaged file. */
export const treeOf = (text: string | Buffer): string | undefined =>
  JSON.parse(checkedText(Buffer.from(text)) ?? "{}").request?.path;

export const tombstoneOf = (name: string): string => name + REMOVED;

export const nameAt = (place: string): string => place.slice(SCHEDULES.length + 1);

export class ScheduleFiles {
  constructor(private readonly volume: Volume) {}

  /** Durably renames a schedule to its tombstone. Needs no free space. */
  async remove(place: string): Promise<void> {
    const { volume } = this;
    let isRemoved = false;
    const remove = async (): Promise<void> => {
      if (!isRemoved) await this.rename(place);
      isRemoved = true;
    };
    // Without an entry in the change log, the other replicas notice the removal when they next read the file.
    await orFromReserve(() => new ScheduleChanges(volume).record(nameAt(place), remove)).catch(unlessFull);
    await remove();
  }

  private async rename(place: string): Promise<void> {
    const { volume } = this;
    // A rename keeps the old mtime, so touch the file first. Otherwise a tool that deletes old files could remove the
    // tombstone while the schedule's jobs remain, and the schedule would be reported as lost.
    await succeeded(volume.touch(volume.control(place)), ["ENOENT"]);
    await succeeded(volume.rename(volume.control(place), volume.control(place + REMOVED)), ["ENOENT"]);
    await volume.syncDirectory(volume.control(SCHEDULES));
  }

  /** Writes a tombstone for a schedule that is absent from the volume and must not be reported as lost. */
  addTombstone({ place, text }: ScheduleFile): Promise<void> {
    return this.write({ place: place + REMOVED, text });
  }

  /** Removes the tombstone of the schedule at `place`, which was created again. */
  async dropTombstone(place: string): Promise<void> {
    await succeeded(this.volume.unlink(this.volume.control(place + REMOVED)), ["ENOENT"]);
  }

  /** Removes the file `leaf` beside the schedules if it is an expired tombstone, or a draft that was left behind. */
  async dropIfExpired(leaf: string): Promise<void> {
    const place = `${SCHEDULES}/${leaf}`;
    const changedMs = leaf.endsWith(REMOVED) ? await this.changedMs(place) : 0;
    if (isLeftDraft(leaf) || (changedMs > 0 && changedMs + TOMBSTONE_MS < Date.now()))
      await succeeded(this.volume.unlink(this.volume.control(place)), ["ENOENT"]);
  }

  /** Whether the file of a schedule that existed at `knownMs` is gone, although no caller has removed it. */
  async isLost(place: string, knownMs: number): Promise<boolean> {
    const { volume } = this;
    for (const name of [place, place + REMOVED, place]) if (await volume.isThere(volume.control(name))) return false;
    return !(await this.hadOlderReplica(knownMs));
  }

  /** Of the schedules that existed at `knownMs`, those whose files are now lost or damaged. */
  async lostAmong(known: readonly ScheduleFile[], knownMs: number): Promise<ScheduleFile[]> {
    const lost = [];
    for (const file of known.filter(({ text }) => treeOf(text) !== undefined)) {
      const bytes = await readWhole(this.volume, this.volume.control(file.place));
      if (bytes ? treeOf(bytes) === undefined : await this.isLost(file.place, knownMs)) lost.push(file);
    }
    return lost;
  }

  /**
   * Durably restores the file of a schedule. Never replaces an intact file, which a caller may have stored meanwhile.
   */
  putBack(file: ScheduleFile): Promise<void> {
    return new ScheduleChanges(this.volume).record(nameAt(file.place), () => this.write(file));
  }

  private async write({ place, text }: ScheduleFile): Promise<void> {
    const { volume } = this;
    const draft = volume.control(`${SCHEDULES}/draft.${ulid()}`);
    const name = volume.control(place);
    await makeDirectories(volume, ["captures", SCHEDULES]);
    try {
      await volume.createWith(draft, text, true);
      const isLinked = await succeeded(volume.link(draft, name), ["EEXIST"]);
      const there = isLinked ? undefined : await readWhole(volume, name);
      if (there && treeOf(there) === undefined) await renameOnce(volume, draft, name);
    } finally {
      await volume.unlink(draft).catch(() => undefined);
    }
    await volume.syncDirectory(volume.control(SCHEDULES));
  }

  /**
   * Whether the volume records a replica that has run since `sinceMs`, and removed schedules without a tombstone. A
   * missing file then proves no loss. Those are the replicas whose files lack `followsIndex`.
   */
  private async hadOlderReplica(sinceMs: number): Promise<boolean> {
    const { volume } = this;
    const since = await membersLeft(volume);
    for (const id of ((await volume.list(volume.control("closed"))) ?? []).filter(isIncarnationId))
      if ((await this.changedMs(closedName(id))) >= sinceMs) since.push(id);
    for (const id of since) {
      const identity = await identityOf(volume, id);
      if (identity && (identity.format ?? 1) < 4 && !identity.followsIndex) return true;
    }
    return false;
  }

  private async changedMs(place: string): Promise<number> {
    return Number(((await this.volume.stat(this.volume.control(place)))?.ctimeNs ?? 0n) / 1_000_000n);
  }
}
