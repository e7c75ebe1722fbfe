import assert from "node:assert/strict";
import { NO_OPERATION } from "../../services/model/operation.js";
import { type FilePath, type PathHash, pathHash } from "../../services/model/paths/path.js";
import { type Baton, batonDirectory, batonsIn } from "../../services/storage/protocol/baton.js";
import type { Simulation } from "./cluster.js";
import type { DirectorySlot } from "./fake-disk.js";

const HOT = /^\.safefile\/batons\/..\/([0-9a-f]{40})$/;
const OF_FORMAT_2 = /^\.safefile\/batons\/..\/..$/;

/** Checks every change of a name in `batons/`, and counts how paths go cold and hot again. */
export class BatonWatch {
  private readonly epochs = new Map<PathHash, number>();
  private readonly retired = new Set<PathHash>();
  private readonly hadOld = new Set<PathHash>();
  private isUpgraded = false;

  constructor(private readonly world: Simulation) {}

  /** Called when a call has made or removed the name at `place`. */
  see({ directory, name }: DirectorySlot): void {
    const { world } = this;
    const hot = HOT.exec(directory.path)?.[1] as PathHash | undefined;
    if (!hot && !OF_FORMAT_2.test(directory.path)) return;
    const hash = hot ?? (name.slice(0, 40) as PathHash);
    const [baton] = batonsIn(hot ? { hash } : { hash, isFormat2: true }, [name]);
    // A power cut that keeps no order of names may leave both ends of a rename.
    // The blank of a cancelled birth may lie beside the baton.
    if (hot && world.flavour === "ordered")
      assert(batonsIn({ hash }, [...directory.entries.keys()]).length <= 1, `I3: ${directory.path} has two batons`);
    if (!baton) return;
    if (!directory.entries.has(name)) {
      if (!hot || directory.entries.size > 0) return;
      if (!world.isCalm) world.count("baton retired beside callers");
      this.retired.add(hash);
      return;
    }
    if (hot && this.retired.delete(hash)) world.count("cold path hot again");
    if (hot && this.hadOld.delete(hash)) world.count("path changed before and after the upgrade");
    if (!hot && baton.last !== NO_OPERATION) this.hadOld.add(hash);
    // A replica that was declared dead may still move a baton of format 2 after the upgrade. That says nothing.
    if (hot || !this.isUpgraded) this.checkEpoch(baton);
    this.isUpgraded ||= hot !== undefined;
  }

  private checkEpoch({ hash, epoch }: Baton): void {
    const before = this.epochs.get(hash) ?? 0;
    // The epoch may go back in a power cut when no record names it, because then no process knows it.
    assert(epoch >= before || this.world.boots > 1, `the epoch of a baton went from ${before} to ${epoch}`);
    this.epochs.set(hash, epoch);
  }

  /** The batons of a path that are on the disk. */
  of(path: string, isFormat2: boolean): Baton[] {
    const { disk } = this.world;
    const place = { hash: pathHash(path as FilePath), ...(isFormat2 && { isFormat2 }) };
    try {
      return batonsIn(place, [...disk.walk(disk.control, batonDirectory(place).split("/")).entries.keys()]);
    } catch {
      return [];
    }
  }
}
