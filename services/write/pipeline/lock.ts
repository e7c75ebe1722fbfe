import { LockEndedError } from "../../errors/index.js";
import type { Announcer } from "../../index/feed/announcer.js";
import type { Index, LookUpResult } from "../../index/redis/index.js";
import { type ClientLocks, namesLocks } from "../../locks/client-locks/client-locks.js";
import { endedUnder } from "../../locks/client-locks/ended.js";
import type { Leases } from "../../locks/leases/leases.js";
import { pathTarget, subtreeTarget, type Target } from "../../locks/leases/target.js";
import type { LeaseId } from "../../model/operation.js";
import { isShortLived, type Lease, type Operation } from "../../model/operation-request.js";
import { ownedId } from "../../model/owned-id.js";
import type { Outcomes } from "../../read/query/outcomes.js";
import { acrossMove } from "../../redis/moves.js";
import type { Attempt } from "../../storage/protocol/attempt.js";
import { GroupFollower } from "./group.js";
import type { Grouping, Turn } from "./grouping.js";
import { LockedOperation, type OperationLease } from "./locked-operation.js";
import type { Plan } from "./plan.js";

/**
 * The stage `lock` of the write pipeline. It acquires the lease, an expiring lock on the operation's paths. It also
 * asks the Redis index whether the request id was used before, and for each path's last operation. It changes nothing
 * on the volume.
 */
export class Lock {
  constructor(
    private readonly leases: Leases,
    private readonly index: Index,
    private readonly announcer: Announcer,
    private readonly begin: (operation: Operation) => Attempt,
    private readonly clientLocks: ClientLocks,
    private readonly grouping: Grouping,
    private readonly outcomes: Pick<Outcomes, "find">,
  ) {}

  /** Acquires the lease without ever joining a group commit. */
  run(plan: Plan): Promise<LockedOperation> {
    return this.runOrJoin({ ...plan, operation: { ...plan.operation, isAlone: true } }) as Promise<LockedOperation>;
  }

  /** Acquires the lease. A change that has to wait may join a group commit, as a follower or as its leader. */
  runOrJoin(plan: Plan): Promise<LockedOperation | GroupFollower> {
    // If the index is being migrated to another Redis server, `acrossMove` waits for the migration and tries again. It
    // wraps the whole attempt, so that no lease is held during the wait, when the lease could not be renewed.
    const { operation } = plan;
    const locking = acrossMove(operation.lockWaitMs, operation.signal, (waitMs) => this.attempt(plan, waitMs));
    return namesLocks(operation) ? locking.catch((error: unknown) => this.replayWithoutLock(plan, error)) : locking;
  }

  /**
   * Handles a request whose client lock has ended. If the request had already committed, this is a retry, and must get
   * the original outcome (I5). That needs no lease, so a dummy lease is used. Otherwise rethrows `error`.
   */
  private async replayWithoutLock(plan: Plan, error: unknown): Promise<LockedOperation> {
    const { operation } = plan;
    const path = operation.intents[0]?.path;
    if (!(error instanceof LockEndedError) || !operation.isRepeatable || !path) throw error;
    const earlier = (await this.outcomes.find(operation, path))?.operation;
    if (!earlier) throw error;
    const lease = unowned({ lost: new AbortController().signal, assertHeld: () => undefined });
    const known = Promise.resolve({ earlier, heads: new Map() });
    return new LockedOperation(plan, lease, this.begin(operation), known, true, undefined);
  }

  private async attempt(plan: Plan, waitMs: number): Promise<LockedOperation | GroupFollower> {
    const { operation } = plan;
    let early: Promise<LookUpResult> | undefined;
    const onAsking = (): void => {
      early = this.ask(operation);
    };
    for (const { path } of operation.intents) operation.standing?.passed?.assertFree(path);
    const turn = operation.standing
      ? { lease: unowned(operation.standing) }
      : await this.grouping.turnOf(operation, this.acquire(operation, waitMs, onAsking), this.lookUp.bind(this));
    if (turn instanceof GroupFollower) return turn;
    const { lease, group }: Turn = turn;
    try {
      // `early` is the index lookup that was sent together with the lease request. It misses operations that committed
      // between that request and the grant. That is safe, because the stage `backup` finds them by reading each path's
      // newest records. But after a wait there may be many, so ask the index again.
      const lookingUp = early && !lease.hasWaited && !lease.isKept ? early : this.lookUp(operation, lease);
      // Await the lookup, so that an unavailable index fails the change before it touches the volume. If the replica
      // already had the lease (`isKept`), this would be the only wait for Redis. The lookup then overlaps with the next
      // stage instead, unless the previous lookup has failed (`isInDoubt`).
      const known = lease.isKept && !this.index.isInDoubt ? undefined : await lookingUp;
      return new LockedOperation(plan, lease, this.begin(operation), lookingUp, known?.earlier !== undefined, group);
    } catch (error) {
      lease.release();
      group?.failed(error);
      throw error;
    }
  }

  private async acquire(operation: Operation, waitMs: number, onAsking: () => void): Promise<OperationLease> {
    const path = operation.intents[0]?.path ?? "";
    const { underLock } = operation;
    const lock = namesLocks(operation) ? await this.clientLocks.using(operation, path) : undefined;
    const owner = {
      // A party is one node in the wait graph of deadlock detection. The client holds its lock while this operation
      // waits, so the operation must belong to the same party as the lock.
      party: lock?.owner.party ?? "",
      name: lock?.owner.name ?? "",
      operation: operation.id,
      traceId: operation.traceId,
      spanId: operation.spanId ?? "",
      isClientLock: false,
      priority: operation.priority,
      ...(operation.passesLocks && { atLocks: "pass" as const }),
    };
    const { signal } = operation;
    const under: LeaseId | "" = underLock ?? operation.under ?? "";
    const asked = { ...targetsOf(operation), path, waitMs, signal, under, owner };
    const request = { ...asked, isShortLived: isShortLived(operation), onAsking };
    try {
      return await this.leases.acquire(request);
    } catch (error) {
      throw endedUnder(underLock, error, path);
    }
  }

  /**
   * Asks the index for the request id and for each path's last indexed operation. Skips the query if the request id is
   * certainly new, and a cached lease remembers the path's last operation.
   */
  private lookUp(operation: Operation, { lastOperation }: OperationLease): Promise<LookUpResult> {
    const only = (operation.intents[0] ?? operation.checks[0])?.path;
    if (only && lastOperation && (!operation.isRepeatable || this.index.recent.isNew(operation.requestId)))
      return Promise.resolve({ earlier: undefined, heads: new Map([[only, lastOperation]]) });
    return this.ask(operation);
  }

  private ask(operation: Operation): Promise<LookUpResult> {
    const { identity, requestId, intents, checks, isRepeatable, lockWaitMs, signal } = operation;
    const paths = [...intents, ...checks].map(({ path }) => path);
    // A commit is acknowledged before Redis has it, so also search this replica's pending commits for the request id.
    const earlier = isRepeatable ? this.announcer.operationOf(operation) : undefined;
    const asked = this.index.lookUp(ownedId(identity, requestId), paths, { msMax: lockWaitMs, signal });
    const lookingUp = earlier ? asked.then((known) => ({ ...known, earlier })) : asked;
    // Prevent an unhandled rejection. The stage that awaits the lookup reports its failure.
    lookingUp.catch(() => undefined);
    return lookingUp;
  }
}

/**
 * Wraps a lease that the caller holds across several operations. `release` does nothing, since the caller releases it.
 */
const unowned = ({ lost, assertHeld }: Lease): OperationLease => ({
  lost,
  assertHeld,
  waitedMs: 0,
  hasWaited: false,
  waitedFor: undefined,
  isKept: false,
  lastOperation: undefined,
  release: () => undefined,
});

/** What to lock: all paths, also those that are only checked, and the whole tree of a removed directory. */
function targetsOf({ intents, checks }: Operation): { targets: Target[]; read?: Target[] } {
  const targets = intents.map(({ path, kind }) => (kind === "REMOVE_DIRECTORY" ? subtreeTarget : pathTarget)(path));
  const read = checks.map(({ path }) => pathTarget(path));
  return targets.length > 0 ? { targets, read } : { targets: read };
}
