import { randomBytes } from "node:crypto";
import { ArgumentInvalidError } from "../../errors/index.js";
import type { LeaseId } from "../../model/operation.js";
import type { FilePath } from "../../model/path.js";
import { type LockEntry, type Owner, soloPath } from "./entry.js";
import type { Quorum } from "./quorum.js";
import type { LeaseRequest } from "./request.js";
import { normalised, pathTarget, subtreeTarget } from "./target.js";

const NOBODY = { party: "", name: "", operation: "", traceId: "", spanId: "", isClientLock: false, priority: 0 };
const CLOCK_STEP_US = 1_000_000;

/** Gives the requests of one replica their ids and their ranks in the queues. */
export class NewEntries {
  /**
   * The prefix of the ids of this replica's requests. It is random, since the replica may have no incarnation id yet.
   * In hex, because people type the ids of locks and a leading dash would read as an option.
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
   * The entry of a lease for the replica itself: on a tree; or, with `subleased`, on one path of it that a running
   * change already uses. That one has the lowest rank, since no waiter may go before it.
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

  /** `kind` marks a lease on a single path (`p`) or on a kept tree (`v`), for `areCompatible`. */
  private newId(kind: "" | "p" | "v"): LeaseId {
    this.requests += 1;
    return `${this.nonce}.${kind}${this.requests}` as LeaseId;
  }

  /**
   * The arrival of a request by the lock servers' clock. Each is later than the one before, though the estimate of that
   * clock moves a little. A jump back by more than a second means that the clock was set, and is followed.
   */
  private arrivalUs(): number {
    const nowUs = this.quorum.nowUs();
    const isSetBack = nowUs < this.arrivedUs - CLOCK_STEP_US;
    this.arrivedUs = isSetBack ? nowUs : Math.max(nowUs, this.arrivedUs + 1);
    return this.arrivedUs;
  }
}
