import type { Announcer } from "../../index/feed/announcer.js";
import type { Index, Known } from "../../index/redis/index.js";
import type { ClientLocks } from "../../locks/client-locks/client-locks.js";
import { endedUnder } from "../../locks/client-locks/ended.js";
import type { Leases } from "../../locks/leases/leases.js";
import { pathTarget, subtreeTarget, type Target } from "../../locks/leases/target.js";
import type { LeaseId } from "../../model/operation.js";
import { isShortLived, type Lease, type Operation } from "../../model/operation-request.js";
import { ownedId } from "../../model/owned-id.js";
import type { Attempt } from "../../storage/protocol/attempt.js";
import type { Drafts } from "./drafts.js";
import { LockedOperation, type OperationLease } from "./locked-operation.js";
import type { Plan } from "./plan.js";

/** Second stage: waits for the lease, then creates the staged name and takes the batons of all paths. */
export class Lock {
  constructor(
    private readonly leases: Leases,
    private readonly index: Index,
    private readonly announcer: Announcer,
    private readonly begin: (operation: Operation) => Attempt,
    /** Stops an operation that failed after it was staged, and throws the client error. */
    private readonly recover: (plan: Plan, locked: LockedOperation, failure: unknown) => Promise<unknown>,
    private readonly clientLocks: ClientLocks,
    private readonly drafts: Drafts,
  ) {}

  async run(plan: Plan): Promise<LockedOperation> {
    const { operation } = plan;
    let early: Promise<Known> | undefined;
    const onAsking = (): void => {
      early = this.ask(operation);
    };
    const lease = operation.standing ? borrowed(operation.standing) : await this.acquire(operation, onAsking);
    const attempt = this.begin(operation);
    try {
      // The early answer lacks operations that committed before the lease was granted. The stage `backup` finds those
      // by the batons, with their request ids. After a wait there may be too many of them, so the index is asked again.
      const looking = early && !lease.hasWaited && !lease.isKept ? early : this.lookUp(operation, lease);
      // A missing index refuses the change before it touches the volume. Only with a kept lease, which takes no round
      // trip, the change goes on while Redis answers, unless the last look-up failed.
      const known = lease.isKept && !this.index.isInDoubt ? undefined : await looking;
      const locked = new LockedOperation(plan, lease, attempt, looking);
      return await this.enter(locked, known?.earlier !== undefined);
    } catch (error) {
      lease.release();
      await attempt[Symbol.asyncDispose]();
      throw error;
    }
  }

  private async acquire(operation: Operation, onAsking: () => void): Promise<OperationLease> {
    const path = operation.intents[0]?.path ?? "";
    const { underLock } = operation;
    const lock =
      underLock === undefined ? undefined : await this.clientLocks.using(underLock, path, operation.identity);
    const owner = {
      // The client lock stays held while the operation waits. As one party, both can be found in a deadlock cycle.
      party: lock?.entry.owner.party ?? "",
      name: lock?.entry.owner.name ?? "",
      operation: operation.id,
      traceId: operation.traceId,
      spanId: operation.spanId ?? "",
      isClientLock: false,
      priority: operation.priority,
    };
    const { lockWaitMs: waitMs, signal } = operation;
    const under: LeaseId | "" = underLock ?? operation.under ?? "";
    const asked = { targets: targetsOf(operation), path, waitMs, signal, under, owner };
    const request = { ...asked, isShortLived: isShortLived(operation), onAsking };
    try {
      return await this.leases.acquire(request);
    } catch (error) {
      throw endedUnder(underLock, error, path);
    }
  }

  /**
   * Asks the index for the request id and the last indexed operations of the paths. It need not be asked when the
   * request id is certainly new and the lease knows the last operation of the path.
   */
  private lookUp(operation: Operation, { lastOperation }: OperationLease): Promise<Known> {
    const only = (operation.intents[0] ?? operation.checks[0])?.path;
    if (only && lastOperation && (!operation.isRepeatable || this.announcer.recent.isNew(operation.requestId)))
      return Promise.resolve({ earlier: undefined, heads: new Map([[only, lastOperation]]) });
    return this.ask(operation);
  }

  private ask(operation: Operation): Promise<Known> {
    const { identity, requestId, intents, checks, isRepeatable } = operation;
    const paths = [...intents, ...checks].map(({ path }) => path);
    // Redis learns of a commit after its caller, which may have used the same request id for other paths since.
    const earlier = isRepeatable ? this.announcer.operationOf(operation) : undefined;
    const asked = this.index.lookUp(ownedId(identity, requestId), paths);
    const looking = earlier ? asked.then((known) => ({ ...known, earlier })) : asked;
    const { recent } = this.announcer;
    // The stage that awaits the answer reports a failure.
    looking.then(
      ({ stamp }) => recent.learn(stamp),
      () => recent.learn(undefined),
    );
    return looking;
  }

  private async enter(locked: LockedOperation, isRepeated: boolean): Promise<LockedOperation> {
    try {
      if (!isRepeated) {
        locked.drafts = await this.drafts.of(locked.plan.operation, locked.timeMs);
        await locked.attempt.enter(locked, locked.drafts);
        // The lease lasted until the batons were taken. From here on a rival must take them, and so resolve this
        // operation, before it can publish (I3).
        locked.assertHeld();
        const { underLock, intents, checks } = locked.plan.operation;
        const path = intents[0]?.path ?? checks[0]?.path ?? "";
        if (underLock !== undefined) await this.clientLocks.assertInForce(underLock, path);
      }
      return locked;
    } catch (failure) {
      await this.recover(locked.plan, locked, failure);
      throw failure;
    }
  }
}

/** A lease that the caller holds over several operations, and releases itself. */
const borrowed = ({ lost, assertHeld }: Lease): OperationLease => ({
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
function targetsOf({ intents, checks }: Operation): Target[] {
  return [
    ...intents.map(({ path, kind }) => (kind === "REMOVE_DIRECTORY" ? subtreeTarget(path) : pathTarget(path))),
    ...checks.map(({ path }) => pathTarget(path)),
  ];
}
