import { type IncarnationId, isIncarnationId } from "../../model/operation.js";
import type { Volume } from "../../volume/volume.js";
import { membersOf } from "../journal/members.js";
import { journalDirectory } from "../journal/position.js";
import { identityOf } from "../protocol/incarnation.js";
import { closedName, namesIn } from "../protocol/names.js";

/** Tells whether an incarnation ran in this boot of the host or in an earlier one, so before or after a power cut. */
export class Boots {
  /** The boot id of each incarnation; it never changes. An incarnation without an identity file is asked again. */
  private readonly bootIds = new Map<IncarnationId, string>();

  constructor(private readonly volume: Volume) {}

  /**
   * The incarnations that cannot have survived the power cut: all of another boot id, but none that is just starting.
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
    // Check this before the identity. Otherwise an incarnation that starts between the two reads would seem to predate
    // the power cut.
    const hasBegun = await this.hasBegun(incarnation);
    const identity = await identityOf(this.volume, incarnation);
    // Without a journal it has changed nothing yet, and is about to write its identity.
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
