import { LockLostError } from "../../errors/index.js";
import type { OperationId } from "../../model/operation.js";
import type { FilePath } from "../../model/paths/path.js";
import type { LockEntry, Owner } from "./entry.js";
import type { GrantedLease } from "./granted-lease.js";
import type { PathLease } from "./path-lease.js";
import type { Waiter } from "./waiter.js";

/** A replica's lease on a whole directory tree (`KeptTreeLease`), from which it grants subleases on single paths. */
interface ParentLease {
  lastOperationOf(path: FilePath): OperationId | undefined;
  noteOperation(path: FilePath, operation: OperationId | undefined): void;
  canSublease(whole: GrantedLease): boolean;
  takeBack(subleased: Sublease): void;
}

/** A lease on one path, derived locally from the replica's lease on a tree. Operations use it in turn. */
export class Sublease implements PathLease {
  user: Owner | undefined;
  /**
   * A lease from the lock servers on this path alone. It replaces the parent lease if that must be released while a
   * change of this path is still running.
   */
  own: GrantedLease | undefined;

  constructor(
    readonly path: FilePath,
    private readonly whole: GrantedLease,
    private readonly from: ParentLease,
  ) {}

  private get held(): GrantedLease {
    return this.own ?? this.whole;
  }

  get entry(): LockEntry {
    return this.held.entry;
  }

  /**
   * Aborted when the lease is lost. The error names this path, because the parent lease's error names only the tree.
   */
  get lost(): AbortSignal {
    const { lost } = this.held;
    return lost.aborted ? AbortSignal.abort(new LockLostError({ path: this.path })) : lost;
  }

  get remainingMs(): number {
    return this.held.remainingMs;
  }

  get lastOperation(): OperationId | undefined {
    return this.from.lastOperationOf(this.path);
  }

  set lastOperation(operation: OperationId | undefined) {
    this.from.noteOperation(this.path, operation);
  }

  /** An idle sublease is not kept for reuse, because granting a new one needs no round trip to the lock servers. */
  get mayBeKept(): boolean {
    return false;
  }

  mayPassTo({ isShortLived }: Waiter): boolean {
    return isShortLived && this.own === undefined && this.from.canSublease(this.whole);
  }

  async release(): Promise<boolean> {
    this.from.takeBack(this);
    return this.own === undefined || (await this.own.release());
  }

  leave(): Promise<void> {
    throw new Error("a lease that was lent from the volume's cannot be handed to a client");
  }
}
