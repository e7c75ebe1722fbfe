import { OutcomeUnknownError, SafeOperationError } from "../../errors/index.js";
import type { LookUpResult } from "../../index/redis/index.js";
import type { LeaseWait } from "../../model/lease-wait.js";
import type { Intent, Operation } from "../../model/operation-request.js";
import type { Receipt } from "../../model/receipt.js";
import type { OperationRecord } from "../../model/record.js";
import type { Attempt } from "../../storage/protocol/attempt.js";
import { EarlierOutcome } from "../../storage/protocol/earlier-outcome.js";
import { NotGroupedError } from "../../storage/protocol/not-grouped.js";

/** The one intent of a change that may be in a group. */
export const intentOf = ({ intents }: Operation): Intent => intents[0] as Intent;

/** The bytes that such a change writes or appends. */
export function payloadOf(operation: Operation): Uint8Array {
  const { source } = intentOf(operation);
  if (source?.from !== "bytes" && source?.from !== "append") throw new TypeError("only writes and appends are grouped");
  return source.bytes;
}

/** Result of `lock` for a change that a later one of its group carries through the other stages. */
export class GroupFollower {
  private readonly outcome = Promise.withResolvers<Receipt>();

  constructor(
    readonly operation: Operation,
    /** The index's answer about its request id. */
    readonly known: Promise<LookUpResult>,
    readonly wait: LeaseWait,
  ) {
    // The outcome may come before the rider waits for it.
    this.outcome.promise.catch(() => undefined);
  }

  /** Throws NotGroupedError when the change was not made, and has to run alone. */
  get receipt(): Promise<Receipt> {
    return this.outcome.promise;
  }

  committed(record: OperationRecord): void {
    this.outcome.resolve({ operation: record.operation, requestId: record.requestId, record, replayed: false });
  }

  failed(error: Error): void {
    this.outcome.reject(error);
  }
}

/**
 * Changes of one path that share a lease, a staged file, a flush and a commit point (docs/internals/groups.md). The last
 * one is the carrier: it goes through the stages, and its staged name decides for all.
 *
 * A group refuses nothing. A change that it cannot make runs alone afterwards, and gets its own answer there.
 */
export class Group {
  constructor(
    /** In the order of their revisions. */
    public followers: readonly GroupFollower[],
    readonly leader: Operation,
  ) {}

  /** The carrier's intent, which appends the riders' bytes before its own. */
  get intent(): Intent {
    return this.intentAfter(this.followers, this.leader);
  }

  /** The intent that makes the revision of `member` from the group's base, when `before` go first. */
  intentAfter(before: readonly GroupFollower[], member: Operation): Intent {
    const intent = intentOf(member);
    if (intent.source?.from !== "append") return intent;
    const parts = before.map(({ operation }) => payloadOf(operation));
    const bytes = Buffer.concat([...parts, intent.source.bytes]);
    return { ...intent, source: { from: "append", bytes, parts: parts.map(({ length }) => length) } };
  }

  /** Asks about each rider in turn, with those before it that stay. The others leave. */
  async keep(stays: (follower: GroupFollower, before: readonly GroupFollower[]) => Promise<boolean>): Promise<void> {
    const kept: GroupFollower[] = [];
    for (const follower of this.followers)
      if (!follower.operation.signal.aborted && (await stays(follower, kept))) kept.push(follower);
      else follower.failed(new NotGroupedError());
    this.followers = kept;
  }

  /** No change is made whose caller has gone or is out of time. */
  throwIfAborted(): void {
    if (this.followers.some(({ operation }) => operation.signal.aborted)) throw new NotGroupedError();
  }

  /** Waits for the carrier's stages, and tells the riders their outcomes. */
  async carriedBy(stages: Promise<Receipt>, { attempt }: { readonly attempt: Attempt }): Promise<Receipt> {
    const receipt = await stages.catch((error: unknown) => Promise.reject(this.failed(error)));
    for (const [at, follower] of this.followers.entries()) follower.committed(attempt.followers[at] as OperationRecord);
    return receipt;
  }

  /** Tells the riders that the carrier's stages have failed. Returns the error for the carrier. */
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
    // Any other refusal may be about the riders' bytes. A fault of the service must not be hidden.
    const isOwn = isUnknown || failure?.reason === "INTERNAL" || error instanceof EarlierOutcome;
    return isOwn ? error : new NotGroupedError();
  }
}
