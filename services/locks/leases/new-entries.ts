import { randomBytes } from "node:crypto";
import { ArgumentInvalidError } from "../../errors/index.js";
import type { LeaseId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import { type LockEntry, type Owner, soloPath } from "./entry.js";
import type { Quorum } from "./quorum.js";
import type { LeaseRequest } from "./request.js";
import { normalised, pathTarget, subtreeTarget } from "./target.js";

const NOBODY = { party: "", name: "", operation: "", traceId: "", spanId: "", isClientLock: false, priority: 0 };
const CLOCK_STEP_US = 1_000_000;

/**
 * Builds the lock table entries for one replica's requests. Each gets an id and a *rank*, its sort key in the wait
 * queue. The rank is the arrival time minus a head start for priority, and the lowest rank is served first.
 */
export class NewEntries {
  /**
   * The prefix of the ids of this replica's requests. It is random, because the replica may have no incarnation id yet.
   * It is hex rather than base64url, because users pass lock ids on the command line, where a leading dash would be
   * parsed as an option.
   */
  private readonly nonce = randomBytes(9).toString("hex");
  private requests = 0;
  private arrivedUs = 0;

  constructor(
    private readonly quorum: Quorum,
    private readonly agingMs: number,
  ) {}

  rankOf({ owner, under = "" }: LeaseRequest): number {
    return under === "" ? Math.max(1, this.arrivalUs() - owner.priority * this.agingMs * 1000) : 1;
  }

  entryOf({ targets, owner, under = "" }: LeaseRequest, rank: number, incarnation: string): LockEntry {
    const full = { ...owner, incarnation, sinceMs: Date.now() };
    const sorted = normalised(targets);
    if (sorted.length === 0) throw new ArgumentInvalidError({ field: "targets", problem: "none are given" });
    const isSolo = soloPath({ targets: sorted, under, owner: full }) !== undefined;
    return { id: this.newId(isSolo ? "p" : ""), targets: sorted, rank, under, owner: full };
  }

  /**
   * Builds the entry for a lease on all of `tree`, under which the replica can run changes without asking the lock
   * servers. If the replica must give up the tree while a change still runs, it passes `subleased` to get an entry for
   * that change's path alone. That entry gets the lowest rank, because the change already uses the path and must not
   * wait.
   */
  ownEntry(
    tree: FilePath | "",
    incarnation: string,
    subleased?: { readonly path: FilePath; readonly owner: Owner },
  ): LockEntry {
    const owner = subleased?.owner ?? { ...NOBODY, incarnation, sinceMs: Date.now() };
    const id = this.newId(subleased ? "p" : "v");
    const targets = [subleased ? pathTarget(subleased.path) : subtreeTarget(tree)];
    return { id, targets, rank: subleased ? 1 : this.arrivalUs(), under: "", owner };
  }

  /**
   * Returns a new id. `kind` is `p` for a lease on a single path, and `v` for an entry of `ownEntry` on a tree. The
   * lock servers read this letter, so that a replica's `p` and `v` leases do not block each other (`areCompatible`).
   */
  private newId(kind: "" | "p" | "v"): LeaseId {
    this.requests += 1;
    return `${this.nonce}.${kind}${this.requests}` as LeaseId;
  }

  /**
   * The arrival time of a new request, by the lock servers' clock. The results increase strictly, although the estimate
   * of that clock jitters. The exception is a jump back by more than a second: the clock was then reset, and the result
   * follows it.
   */
  private arrivalUs(): number {
    const nowUs = this.quorum.nowUs();
    const isSetBack = nowUs < this.arrivedUs - CLOCK_STEP_US;
    this.arrivedUs = isSetBack ? nowUs : Math.max(nowUs, this.arrivedUs + 1);
    return this.arrivedUs;
  }
}
