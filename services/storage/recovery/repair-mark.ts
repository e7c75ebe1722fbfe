import { renameOnce } from "../../volume/network/repeats.js";
import { ignoreRefusal, succeeded, type Volume } from "../../volume/volume.js";

const BEGUN = "repairing";
const ENDED = "repaired";

export class UnfinishedRepairError extends Error {
  constructor() {
    super("A repair of the volume is under way, or was interrupted");
  }
}

/**
 * Mutual exclusion between an offline repair and replicas, by a marker file. It also tells the next replica that the
 * index predates the repair.
 *
 *     none        replicas serve
 *        ↓        `begin`; the repair then checks for replicas, and each replica checks this mark after registering
 *     repairing   no replica starts
 *        ↓        `end`
 *     repaired    the index in Redis may name what the volume no longer has
 *        ↓        `clear`, by a replica that has invalidated the index
 *     none
 */
export class RepairMark {
  constructor(private readonly volume: Volume) {}

  /** Creates the marker `repairing`. Returns false if an unfinished earlier repair has already created it. */
  async begin(): Promise<boolean> {
    const text = "safefile-server repair has begun, and has not ended. Run it again.\n";
    const isNew = await succeeded(this.volume.createWith(this.volume.control(BEGUN), text, true), ["EEXIST"]);
    await this.sync();
    return isNew;
  }

  /** Removes the marker again. Only for a repair that gives up before it has changed anything. */
  async withdraw(): Promise<void> {
    await succeeded(this.volume.unlink(this.volume.control(BEGUN)), ["ENOENT"]);
  }

  async end(): Promise<void> {
    await renameOnce(this.volume, this.volume.control(BEGUN), this.volume.control(ENDED));
    await this.sync();
  }

  /** Throws UnfinishedRepairError if a repair is running or was interrupted. */
  async assertNotBegun(): Promise<void> {
    if (await this.volume.isThere(this.volume.control(BEGUN))) throw new UnfinishedRepairError();
  }

  /** Calls `invalidate` if no replica has done that since the last repair. */
  async clear(invalidate: () => Promise<void>): Promise<void> {
    const name = this.volume.control(ENDED);
    if (!(await this.volume.isThere(name))) return;
    await invalidate();
    await succeeded(this.volume.unlink(name), ["ENOENT"]).catch(ignoreRefusal);
  }

  private sync(): Promise<void> {
    return this.volume.syncDirectory(this.volume.control("."));
  }
}
