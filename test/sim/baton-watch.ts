import assert from "node:assert/strict";
import { type FilePath, type PathHash, pathHash } from "../../services/model/paths/path.js";
import { type Baton, batonDirectory, batonsIn } from "../../services/storage/protocol/baton.js";
import type { Simulation } from "./cluster.js";
import type { DirectorySlot } from "./fake-disk.js";

const HOT = /^\.safefile\/batons\/..\/([0-9a-f]{40})$/;

/** Checks every change of a name in `batons/`, and counts how paths go cold and hot again. */
export class BatonWatch {
  private readonly epochs = new Map<PathHash, number>();
  private readonly retired = new Set<PathHash>();

  constructor(private readonly world: Simulation) {}

  /** Called when a call has made or removed the name at `place`. */
  see({ directory, name }: DirectorySlot): void {
    const { world } = this;
    const hash = HOT.exec(directory.path)?.[1] as PathHash | undefined;
    if (!hash) return;
    const [baton] = batonsIn({ hash }, [name]);
    // A power cut that keeps no order of names may leave both ends of a rename.
    // The blank of a cancelled birth may lie beside the baton.
    if (world.flavour === "ordered")
      assert(batonsIn({ hash }, [...directory.entries.keys()]).length <= 1, `I3: ${directory.path} has two batons`);
    if (!baton) return;
    if (!directory.entries.has(name)) {
      if (directory.entries.size > 0) return;
      if (!world.isCalm) world.count("baton retired beside callers");
      this.retired.add(hash);
      return;
    }
    if (this.retired.delete(hash)) world.count("cold path hot again");
    this.checkEpoch(baton);
  }

  private checkEpoch({ hash, epoch }: Baton): void {
    const before = this.epochs.get(hash) ?? 0;
    // The epoch may go back in a power cut when no record names it, because then no process knows it.
    assert(epoch >= before || this.world.boots > 1, `the epoch of a baton went from ${before} to ${epoch}`);
    this.epochs.set(hash, epoch);
  }

  /** The batons of a path that are on the disk. */
  of(path: string): Baton[] {
    const { disk } = this.world;
    const place = { hash: pathHash(path as FilePath) };
    try {
      return batonsIn(place, [...disk.walk(disk.control, batonDirectory(place).split("/")).entries.keys()]);
    } catch {
      return [];
    }
  }
}
