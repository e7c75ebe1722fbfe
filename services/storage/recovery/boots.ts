import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import type { Volume } from "../../volume/volume.js";
import { membersOf } from "../journal/members.js";
import { journalDirectory } from "../journal/position.js";
import { identityOf } from "../protocol/incarnation.js";
import { closedName, namesIn } from "../protocol/names.js";

/**
 * Tells whether an incarnation (one run of a replica process) belongs to the host's current boot. An incarnation of an
 * earlier boot may have lost unsynced writes in a power cut.
 */
export class Boots {
  /**
   * Caches the boot id from each incarnation's identity file. A missing file is not cached, since it may appear later.
   */
  private readonly bootIds = new Map<IncarnationId, string>();

  constructor(private readonly volume: Volume) {}

  /**
   * The incarnations of earlier boots that still have files on the volume. An incarnation that is just starting and has
   * no identity file yet is not included.
   */
  async before(): Promise<Set<IncarnationId>> {
    const names = new Set<string>(await membersOf(this.volume));
    for (const directory of ["staging", "journal"] as const)
      for (const name of await namesIn(this.volume, directory)) names.add(name);
    const before = new Set<IncarnationId>();
    for (const name of names) if (isIncarnationId(name) && !(await this.isCurrent(name))) before.add(name);
    return before;
  }

  /** Whether `incarnation` runs, or ran, in this boot of the host. */
  async isCurrent(incarnation: IncarnationId): Promise<boolean> {
    const known = this.bootIds.get(incarnation);
    if (known !== undefined) return known === this.volume.bootId;
    // An incarnation creates its identity file first and its journal second, so check them in the opposite order.
    // Otherwise an incarnation that starts between the two checks would show a journal but no identity, and would be
    // attributed to an earlier boot.
    const hasBegun = await this.hasBegun(incarnation);
    const identity = await identityOf(this.volume, incarnation);
    // An incarnation with neither identity nor journal is just starting, so it belongs to this boot.
    if (!identity) return !hasBegun;
    this.bootIds.set(incarnation, identity.bootId);
    return identity.bootId === this.volume.bootId;
  }

  /** Whether the incarnation may have changed anything: it has a journal, or was closed. */
  private async hasBegun(incarnation: IncarnationId): Promise<boolean> {
    for (const name of [journalDirectory(incarnation), closedName(incarnation)])
      if (await this.volume.stat(this.volume.control(name))) return true;
    return false;
  }
}
