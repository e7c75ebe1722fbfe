/**
 * Small changes that queue for the same path's lease (its lock) can commit together as a group. The last member, the
 * leader, does the work. The others are its followers.
 */

import { isDeepStrictEqual } from "node:util";
import type { LookUpResult } from "../../index/redis/index.js";
import type { Leases } from "../../locks/leases/leases.js";
import type { OperationId } from "../../model/operation.js";
import type { Operation } from "../../model/operation-request.js";
import { isSameRequest } from "../../model/owned-id.js";
import { Group, GroupFollower, intentOf, payloadOf } from "./group.js";
import { mayShareFile, needsOwnFile } from "./intent-fields.js";
import type { OperationLease } from "./locked-operation.js";

export interface GroupLimits {
  readonly groupChangesMax: number;
  readonly inlineBytesMax: number;
}

/** The lease that a change has acquired, for itself or as the leader of a group commit. */
export interface Turn {
  readonly lease: OperationLease;
  readonly group?: Group;
}

/**
 * A change that waits for its lease. A change ahead of it in the queue may take it into a group, and then sets `role`.
 */
interface Candidate {
  readonly operation: Operation;
  readonly sinceMs: number;
  role: Turn | GroupFollower | undefined;
}

/** The internal error that cancels the lease request of a change that has joined a group. Clients never see it. */
const JOINED = new Error("the change has joined a group");

/**
 * Forms group commits. Each change queues for the path's lease with its own priority and deadline. The one that gets
 * the lease forms a group with those queued directly behind it at this replica. The group ends before the first
 * incompatible change, which preserves the queue's order. Nothing waits for a group to fill.
 */
export class Grouping {
  private readonly waiting = new Map<OperationId | string, Candidate>();

  constructor(
    private readonly leases: Pick<Leases, "waitingFor">,
    private readonly limits: GroupLimits,
  ) {}

  /**
   * Waits until the change has the lease or has joined a group. `acquiring` is its pending lease request. `lookUp`
   * searches the index for a follower's request id, to detect a retry.
   */
  async turnOf(
    operation: Operation,
    acquiring: Promise<OperationLease>,
    lookUp: (follower: Operation, lease: OperationLease) => Promise<LookUpResult>,
  ): Promise<Turn | GroupFollower> {
    if (!this.mayShare(operation)) return { lease: await acquiring };
    const own: Candidate = { operation, sinceMs: performance.now(), role: undefined };
    this.waiting.set(operation.id, own);
    const [got] = await Promise.allSettled([acquiring]);
    this.waiting.delete(operation.id);
    if (own.role) {
      // The change has joined a group, so it needs no lease of its own. It may still have been granted one, if the
      // group's lease has expired. Release that second lease.
      if (got.status === "fulfilled") got.value.release();
      return own.role;
    }
    if (got.status === "rejected") throw got.reason;
    const lease = got.value;
    const members = this.gather(own);
    const leader = members.pop() as Candidate;
    if (leader === own) return { lease };
    const waitOf = ({ sinceMs }: Candidate) => ({ waitedMs: performance.now() - sinceMs, hasWaited: true });
    const followers = members.map((member) => {
      const { waitedMs, hasWaited } = member === own ? lease : waitOf(member);
      const wait = { waitedMs, hasWaited, isKept: lease.isKept, holder: lease.waitedFor };
      member.role = new GroupFollower(member.operation, lookUp(member.operation, lease), wait);
      return member.role;
    });
    leader.role = { lease: Object.assign(lease, waitOf(leader)), group: new Group(followers, leader.operation) };
    return followers[0] as GroupFollower;
  }

  /**
   * Whether a change may join a group. Changes with a precondition may not, because only the first of several that
   * expect the same revision can succeed. Changes that need a client lock to be held may not either, because they wait
   * in a separate queue.
   */
  private mayShare(operation: Operation): boolean {
    const { intents, checks, isAlone, under, standing, underLock, fencingLocks } = operation;
    const [intent] = intents;
    if (!intent || intents.length + checks.length > 1 || isAlone || under || standing) return false;
    if (underLock !== undefined || fencingLocks?.length) return false;
    const { source, kind, precondition } = intent;
    if (source?.from !== "bytes" && source?.from !== "append") return false;
    const isPlain = (kind === "WRITE" || kind === "APPEND") && !needsOwnFile(intent);
    const isFree = precondition.etag === undefined && precondition.ifRevision === undefined;
    return isPlain && isFree && source.bytes.length <= this.limits.inlineBytesMax;
  }

  /**
   * Collects `first` and the changes queued behind it, stopping at the first incompatible one. Cancels the lease
   * requests of the changes that join.
   */
  private gather(first: Candidate): Candidate[] {
    const members = [first];
    let sizeBytes = payloadOf(first.operation).length;
    for (const waiting of this.leases.waitingFor(intentOf(first.operation).path, this.limits.groupChangesMax - 1)) {
      const next = this.waiting.get(waiting.entry.owner.operation);
      if (!next || next.role || !fits(next.operation, members)) break;
      sizeBytes += payloadOf(next.operation).length;
      if (sizeBytes > GROUP_BYTES_MAX) break;
      members.push(next);
      waiting.fail(JOINED);
    }
    return members;
  }
}

/**
 * The maximum total bytes that a group writes or appends. The combined appends must fit into one journal record as a
 * delta, even with the smallest allowed `recordBytesMax`.
 */
const GROUP_BYTES_MAX = 480 * 1024;

/**
 * Whether `operation` may join `members`. The members share one new file, so they must agree on the kind of change and
 * on the mode. They must also name the same releasable locks, because only the leader checks them, and only it can be
 * stopped (I3). A retry of a member's request must not join, or the change would be applied twice. It runs after the
 * group, and then gets the original's outcome (I5).
 */
function fits(operation: Operation, members: readonly Candidate[]): boolean {
  const first = (members[0] as Candidate).operation;
  const isAlike =
    mayShareFile(intentOf(first), intentOf(operation)) &&
    first.umask === operation.umask &&
    first.keepRights === operation.keepRights &&
    isDeepStrictEqual(first.releasableLocks ?? [], operation.releasableLocks ?? []);
  const isRepeated = members.some((member) => isSameRequest(member.operation, operation));
  return isAlike && first.priority === operation.priority && !isRepeated;
}
