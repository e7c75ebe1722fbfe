/**
 * Tells a schedule that a caller has removed from one that the volume has lost. A removal renames the file to a
 * tombstone, `<name>.removed`. Captures, the mirror and the repair share this.
 */
import { ulid } from "ulid";
import { checkedText } from "../model/checksummed.js";
import { isIncarnationId } from "../model/operation.js";
import { identityOf } from "../storage/protocol/incarnation.js";
import { closedName } from "../storage/protocol/names.js";
import { makeDirectories } from "../storage/recovery/directories.js";
import { membersLeft } from "../storage/recovery/living-replica.js";
import { renameOnce } from "../volume/repeats.js";
import { readWhole } from "../volume/stale-names.js";
import { succeeded, type Volume } from "../volume/volume.js";
import { KEPT_MS } from "./job-store.js";

export const SCHEDULES = "captures/schedules";
const REMOVED = ".removed";
/** A tombstone outlasts the jobs of its schedule, which would otherwise point to a loss. */
const TOMBSTONE_MS = 12 * KEPT_MS;

/** `place` is a name below `.safefile/`. */
export interface ScheduleFile {
  readonly place: string;
  readonly text: string;
}

/** The tree of a schedule; undefined for a damaged file. */
export const treeOf = (text: string | Buffer): string | undefined =>
  JSON.parse(checkedText(Buffer.from(text)) ?? "{}").request?.path;

export class ScheduleFiles {
  constructor(private readonly volume: Volume) {}

  /** Durably. It needs no free space. */
  async remove(place: string): Promise<void> {
    const { volume } = this;
    // A cleaner that goes by age must take the tombstone after the jobs.
    await succeeded(volume.touch(volume.control(place)), ["ENOENT"]);
    await succeeded(volume.rename(volume.control(place), volume.control(place + REMOVED)), ["ENOENT"]);
    await volume.syncDirectory(volume.control(SCHEDULES));
  }

  /** For a schedule that is not on the volume, and must not count as lost. */
  addTombstone({ place, text }: ScheduleFile): Promise<void> {
    return this.putBack({ place: place + REMOVED, text });
  }

  /** Removes the tombstone of a schedule that is stored again, and the expired ones of others. */
  async dropTombstones(place: string): Promise<void> {
    const { volume } = this;
    for (const leaf of (await volume.list(volume.control(SCHEDULES))) ?? []) {
      const name = `${SCHEDULES}/${leaf}`;
      if (!leaf.endsWith(REMOVED)) continue;
      if (name === place + REMOVED || (await this.changedMs(name)) + TOMBSTONE_MS < Date.now())
        await succeeded(volume.unlink(volume.control(name)), ["ENOENT"]);
    }
  }

  /** Whether the file of a schedule that existed at `knownMs` is gone, although no caller has removed it. */
  async isLost(place: string, knownMs: number): Promise<boolean> {
    const { volume } = this;
    for (const name of [place, place + REMOVED, place]) if (await volume.isThere(volume.control(name))) return false;
    return !(await this.hadOlderReplica(knownMs));
  }

  /** Those of the schedules of the time `knownMs` that are lost or damaged now. */
  async lostAmong(known: readonly ScheduleFile[], knownMs: number): Promise<ScheduleFile[]> {
    const lost = [];
    for (const file of known.filter(({ text }) => treeOf(text) !== undefined)) {
      const bytes = await readWhole(this.volume, this.volume.control(file.place));
      if (bytes ? treeOf(bytes) === undefined : await this.isLost(file.place, knownMs)) lost.push(file);
    }
    return lost;
  }

  /** Durably. It does not replace a sound file, which a caller may have stored meanwhile. */
  async putBack({ place, text }: ScheduleFile): Promise<void> {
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

  /** Up to version 0.4.0, a removal leaves no tombstone. Those versions also lack `followsIndex`. */
  private async hadOlderReplica(sinceMs: number): Promise<boolean> {
    const { volume } = this;
    const since = await membersLeft(volume);
    for (const id of ((await volume.list(volume.control("closed"))) ?? []).filter(isIncarnationId))
      if ((await this.changedMs(closedName(id))) >= sinceMs) since.push(id);
    for (const id of since) {
      const identity = await identityOf(volume, id);
      if (identity && !identity.followsIndex) return true;
    }
    return false;
  }

  private async changedMs(place: string): Promise<number> {
    return Number(((await this.volume.stat(this.volume.control(place)))?.ctimeNs ?? 0n) / 1_000_000n);
  }
}
