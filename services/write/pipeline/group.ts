/**
 * Group commit of small writes or appends that queue for the same path. One change, the leader, runs the stages of the
 * write pipeline for all. The others, its followers, only wait for the outcome.
 */
import { OutcomeUnknownError, SafeOperationError } from "../../errors/index.js";
import type { LookUpResult } from "../../index/redis/index.js";
import type { LeaseWait } from "../../model/lease-wait.js";
import type { Intent, Operation } from "../../model/operation-request.js";
import type { Receipt } from "../../model/receipt.js";
import type { OperationRecord } from "../../model/record.js";
import type { Attempt } from "../../storage/protocol/attempt.js";
import { EarlierOutcome } from "../../storage/protocol/earlier-outcome.js";
import { NotGroupedError } from "../../storage/protocol/not-grouped.js";

/** The requested change of a group member. Only operations with exactly one intent can join a group. */
export const intentOf = ({ intents }: Operation): Intent => intents[0] as Intent;

/** The bytes that a group member writes or appends. */
export function payloadOf(operation: Operation): Uint8Array {
  const { source } = intentOf(operation);
  if (source?.from !== "bytes" && source?.from !== "append") throw new TypeError("only writes and appends are grouped");
  return source.bytes;
}

/** Result of `lock` for a follower in a group commit. The leader runs the remaining stages on its behalf. */
export class GroupFollower {
  private readonly outcome = Promise.withResolvers<Receipt>();

  constructor(
    readonly operation: Operation,
    /** The lookup of the follower's request id in the Redis index, which shows whether the request is a retry. */
    readonly known: Promise<LookUpResult>,
    readonly wait: LeaseWait,
  ) {
    // Prevent an unhandled rejection: the promise may be rejected before the follower awaits it.
    this.outcome.promise.catch(() => undefined);
  }

  /** Throws NotGroupedError when the change was not made, and has to run alone. */
  get receipt(): Promise<Receipt> {
    return this.outcome.promise;
  }

  /** The leader's receipt says how the group was published. */
  committed(record: OperationRecord, { unpublished }: Receipt): void {
    const { operation, requestId } = record;
    this.outcome.resolve({
      operation,
      requestId,
      record,
      replayed: false,
      ...(unpublished && { unpublished }),
    });
  }

  failed(error: Error): void {
    this.outcome.reject(error);
  }
}

/**
 * A group commit: changes of one path that share a lease, a staged file, an fsync and a commit point. The last change
 * is the leader. Only it runs the stages and takes the path's baton (ownership record). Its staged (temporary) file
 * holds the last write, or the old content plus all appends. So appends to a large file share one copy and one hashing
 * pass.
 *
 * Invariant: the rename of the leader's staged file commits all members, and a competitor that aborts the leader aborts
 * them all. No member is acknowledged before that rename. A group never rejects a change: one that cannot take part is
 * retried alone, and gets its own result there. docs/internals/groups.md covers a crash that leaves only some of the
 * group's journal records.
 */
export class Group {
  constructor(
    /** The other members of the group, in the order of their revisions. */
    public followers: readonly GroupFollower[],
    readonly leader: Operation,
  ) {}

  /** The combined intent of the group. For appends, it holds the followers' bytes and then the leader's. */
  get intent(): Intent {
    return this.intentAfter(this.followers, this.leader);
  }

  /**
   * The intent that produces the revision of `member` directly from the file as it was before the group. For an append,
   * it includes the bytes of the earlier members `before`.
   */
  intentAfter(before: readonly GroupFollower[], member: Operation): Intent {
    const intent = intentOf(member);
    if (intent.source?.from !== "append") return intent;
    const parts = before.map(({ operation }) => payloadOf(operation));
    const bytes = Buffer.concat([...parts, intent.source.bytes]);
    return { ...intent, source: { from: "append", bytes, parts: parts.map(({ length }) => length) } };
  }

  /**
   * Filters the followers in order. `stays` gets each follower and those kept before it. The others are retried alone.
   */
  async keep(stays: (follower: GroupFollower, before: readonly GroupFollower[]) => Promise<boolean>): Promise<void> {
    const kept: GroupFollower[] = [];
    for (const follower of this.followers)
      if (!follower.operation.signal.aborted && (await stays(follower, kept))) kept.push(follower);
      else follower.failed(new NotGroupedError());
    this.followers = kept;
  }

  /** Dissolves the group if a follower's call was cancelled or timed out, since that change must not commit. */
  throwIfAborted(): void {
    if (this.followers.some(({ operation }) => operation.signal.aborted)) throw new NotGroupedError();
  }

  /** Waits for the leader's stages, and tells the followers their outcomes. */
  async awaitLeader(stages: Promise<Receipt>, { attempt }: { readonly attempt: Attempt }): Promise<Receipt> {
    const receipt = await stages.catch((error: unknown) => Promise.reject(this.failed(error)));
    for (const [at, follower] of this.followers.entries())
      follower.committed(attempt.followers[at] as OperationRecord, receipt);
    return receipt;
  }

  /** Tells the followers that the leader's stages have failed. Returns the error for the leader. */
  failed(error: unknown): unknown {
    const failure = error instanceof SafeOperationError ? error : undefined;
    const isUnknown = failure?.outcome === "UNKNOWN";
    for (const follower of this.followers) {
      const { id: operationId, requestId } = follower.operation;
      const { path } = intentOf(follower.operation);
      follower.failed(
        isUnknown ? new OutcomeUnknownError({ path, operationId, requestId }, error) : new NotGroupedError(),
      );
    }
    // Three errors are passed on to the leader's caller: an unknown outcome, an internal error, and EarlierOutcome,
    // which answers a retried request. Any other error, such as an exceeded size limit, may have been caused by the
    // followers' bytes. So the leader is then retried alone.
    const isOwn = isUnknown || failure?.reason === "INTERNAL" || error instanceof EarlierOutcome;
    return isOwn ? error : new NotGroupedError();
  }
}
