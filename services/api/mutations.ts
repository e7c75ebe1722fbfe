import type { MutationResult } from "#gen/common_pb.js";
import { drawFor } from "../admission/call-memory.js";
import type { Config } from "../config/config.js";
import { ContentRejectedError, DrainingError, LockEndedError, type SafeOperationError } from "../errors/index.js";
import { type JobRequest, locksOfJob } from "../jobs/job.js";
import type { ClientLocks, NamedLocks } from "../locks/client-locks/client-locks.js";
import { endedUnder } from "../locks/client-locks/ended.js";
import type { WholeChange } from "../locks/client-locks/passed-locks.js";
import { leasePassingLocks } from "../locks/client-locks/passing-lease.js";
import type { Leases } from "../locks/leases/leases.js";
import { subtreeTarget } from "../locks/leases/target.js";
import { leaseTrees } from "../locks/leases/tree-lease.js";
import { WRITE_BYTES_MIN } from "../memory/consumers.js";
import type { LargeChange } from "../model/large-change.js";
import type { Check, Intent, Lease, Precondition } from "../model/operation-request.js";
import type { FilePath } from "../model/paths/path.js";
import type { OperationRecord } from "../model/record.js";
import type { Files } from "../read/query/files.js";
import type { Contents } from "../write/pipeline/contents.js";
import { demandLinkTree } from "../write/pipeline/link-rule.js";
import type { Finished } from "../write/pipeline/pipeline.js";
import { checkCondition, checkPreconditions } from "../write/pipeline/preconditions.js";
import { assertPublished } from "../write/pipeline/published.js";
import { checkEdits } from "../write/pipeline/resolved-source.js";
import type { Submit } from "../write/pipeline/submit.js";
import type { Uploads } from "../write/uploads/uploads.js";
import type { CallContext } from "./grpc/call.js";
import { beforeDeadline } from "./grpc/deadline.js";
import type { Options } from "./grpc/fields.js";
import { toFileInfo, toResult } from "./grpc/messages.js";

/** Tells whether the replica takes changes at the moment. */
export interface ChangeGate {
  /**
   * The error to return while changes are refused, as when the replica drains or the index lags too far. Otherwise
   * undefined.
   */
  refusal(): SafeOperationError | undefined;
}

interface ChangeRunner {
  readonly submit: Submit;
  /** Gives the targets of a committed move the retention policies of its sources. */
  carryPolicies(record: OperationRecord, mover: CallContext["rights"]): Promise<void>;
}

/** The change that a request asks for. Each *intent* describes the change of one path. */
export interface RequestedChange {
  readonly intents: readonly Intent[];
  /** Paths that are not changed, but must be as the caller says when the change commits. */
  readonly checks?: readonly Check[];
  /**
   * Set instead of `intents` and `checks` for a large transaction, which changes a whole tree and commits through the
   * manifest. `asked` must then be set too.
   */
  readonly large?: LargeChange;
  /**
   * The request's arguments as JSON. A call that reuses a request id counts as a retry only if this value is the same.
   * By default the intents are compared instead. Set this if a retry could have other intents: the retry of a recursive
   * delete, for example, no longer finds the files.
   */
  readonly asked?: unknown;
  /** A lease that the handler already holds on all paths of the change. */
  readonly standing?: Lease | undefined;
}

export const UNCONDITIONAL: Precondition = { etag: undefined, ifRevision: undefined };
/** The fields of an intent that has no content, attributes or conditions. */
export const plain = { source: undefined, mode: undefined, precondition: UNCONDITIONAL };

/**
 * The kinds of change whose content the caller already knows, because it sent the content or may read the source.
 * Errors about such content need no redaction.
 */
const KNOWN_CONTENT: ReadonlySet<Intent["kind"]> = new Set(["WRITE", "COPY", "MOVE"]);

/** What all handlers that change files share. */
export class Mutations {
  constructor(
    readonly volumeName: string,
    readonly limits: Config,
    private readonly changes: ChangeRunner,
    readonly uploads: Uploads,
    readonly files: Files,
    private readonly gate: ChangeGate,
    private readonly leases: Leases,
    private readonly locks: Pick<ClientLocks, "assertLasts" | "admitJob" | "using" | "passed">,
    /** Checks file contents against the configured content rules. Undefined if there are no rules. */
    readonly contents?: Contents,
  ) {}

  /** Throws when the replica takes no changes. Handlers call it before they receive contents. */
  enter(): void {
    const refusal = this.gate.refusal();
    if (refusal) throw refusal;
  }

  /** Reserves memory for a request's data until disposal. Throws if the budget is exhausted. */
  hold(sizeBytes: number, { rights, caller }: CallContext): Disposable | undefined {
    return sizeBytes < WRITE_BYTES_MIN ? undefined : drawFor(rights.permit(caller), "writes", sizeBytes);
  }

  get isDraining(): boolean {
    return this.gate.refusal() instanceof DrainingError;
  }

  /**
   * Locks whole trees while `work` lists and changes them. With `validate_only` it locks nothing. If `whole` says what
   * `work` changes, client locks on other paths of the trees are not waited for.
   */
  async inTrees<T>(
    trees: readonly FilePath[],
    { validateOnly, lockWaitMs, priority, underLock, fencingLocks, releasableLocks, requestId }: Options,
    { caller, traceId, signal, deadlineMs }: CallContext,
    work: (standing: Lease | undefined) => Promise<T>,
    whole?: WholeChange,
  ): Promise<T> {
    this.enter();
    if (validateOnly) return await work(undefined);
    const waitMs = beforeDeadline(lockWaitMs, deadlineMs);
    const leasing = this.locks
      .using({ underLock, fencingLocks, releasableLocks, identity: caller.identity }, trees[0] ?? "")
      .then((lock) => {
        const wanted = { waitMs, priority, traceId, signal, lock };
        if (!whole) return leaseTrees(this.leases, trees, wanted);
        return leasePassingLocks({ leases: this.leases, clientLocks: this.locks }, trees.map(subtreeTarget), {
          ...wanted,
          prepare: ({ passed }) => passed?.assertWholeFree(whole),
        });
      });
    using claim = await leasing.catch((cause: unknown) => {
      const error = endedUnder(underLock, cause, trees[0]);
      // The client's lock has ended, but this may be the retry of a request that committed earlier (I5). So continue
      // without a lease. The write pipeline returns the earlier result, or else fails with LOCK_LOST.
      if (error instanceof LockEndedError && requestId) return undefined;
      throw error;
    });
    return await work(claim);
  }

  /** Carries out a change of one path; its precondition is that of the options. */
  run(intent: Omit<Intent, "precondition">, options: Options, context: CallContext): Promise<MutationResult> {
    const intents = [{ ...intent, precondition: options.precondition }];
    return this.runAbout(intent.path, { intents }, options, context);
  }

  /** Carries out a change, and answers with the file and revision at `path`. */
  async runAbout(
    path: FilePath,
    change: RequestedChange,
    options: Options,
    context: CallContext,
  ): Promise<MutationResult> {
    return this.resultOf(path, await this.finish(change, options, context), context);
  }

  /** The result of a finished change. With a `path` it has the file and revision there. */
  async resultOf(path: FilePath | undefined, finished: Finished, context: CallContext): Promise<MutationResult> {
    const result = toResult(this.volumeName, context.traceId, finished, path);
    // `modesWidened` counts the files that got more permissive modes. That reveals something about their previous
    // modes, so hide it from a caller that may not read them.
    if (result.modesWidened > 0n && !context.rights.mayReadAllSent()) result.modesWidened = 0n;
    if (!result.validatedOnly || path === undefined) return result;
    const found = await this.files.peek(path);
    return { ...result, ...(found ? { file: toFileInfo(this.volumeName, found) } : {}) };
  }

  /**
   * Submits a change, and waits for its result. With `validate_only`, it changes nothing, and only checks the
   * preconditions, without locking the paths.
   */
  async finish(change: RequestedChange, options: Options, context: CallContext): Promise<Finished> {
    try {
      return await this.carryOut(change, options, context);
    } catch (error) {
      if (!(error instanceof ContentRejectedError) || context.rights.mayRead(error.details.path)) throw error;
      const isKnown = (change.large ?? change).intents.every(
        ({ path, kind }) => path !== error.details.path || KNOWN_CONTENT.has(kind),
      );
      throw isKnown ? error : error.withoutDetails();
    }
  }

  /** Throws LOCK_LOST unless the caller holds these locks. */
  assertLocks(
    locks: Omit<NamedLocks, "identity">,
    { caller, facts }: Pick<CallContext, "caller" | "facts">,
  ): Promise<void> {
    return this.locks.assertLasts({ ...locks, identity: caller.identity }, facts.get("path") ?? "");
  }

  /** As `assertLocks`, before a job starts. */
  assertLocksOfJob(
    locks: Pick<JobRequest, "lockId" | "fencingLocks" | "releasableLocks">,
    { caller, facts }: Pick<CallContext, "caller" | "facts">,
  ): Promise<void> {
    return this.locks.admitJob(locksOfJob({ ...locks, identity: caller.identity }), facts.get("path") ?? "");
  }

  private async carryOut(change: RequestedChange, options: Options, context: CallContext): Promise<Finished> {
    if (change.large) await context.rights.confirmSeries();
    this.enter();
    const finished = await this.submit(change, options, context);
    const { record, replayed } = finished.receipt;
    // Ignore a failure: the move has committed, and the next compaction carries the policies instead. A large
    // transaction carries them in its own commit.
    if (record && !record.large && !replayed)
      await this.changes.carryPolicies(record, context.rights).catch(() => undefined);
    if (options.validateOnly) {
      await this.assertLocks(options, context);
      await this.checkUnlocked(change, context);
    }
    return assertPublished(finished);
  }

  private submit(
    change: RequestedChange,
    options: Options,
    { caller, rights, audit, signal, traceId, spanId, facts, markRepeatable, deadlineMs }: CallContext,
  ): Promise<Finished> {
    const renew = () => {
      rights.confirm();
      return { lockWaitMs: beforeDeadline(options.lockWaitMs, deadlineMs) };
    };
    const { lockWaitMs } = renew();
    if (options.requestId) markRepeatable?.();
    const { submit } = this.changes;
    const { identity } = caller;
    return (audit?.wrap(submit) ?? submit)(
      { ...options, ...change, lockWaitMs, renew, identity, linkRights: rights, signal, traceId, spanId },
      ({ id, requestId }) => {
        // Add the ids to the metadata of any later error. A caller can then safely retry a call with an unknown
        // outcome, even if the server generated the request id.
        facts
          .set("volume", this.volumeName)
          .set("path", (change.intents[0] ?? change.large?.wholes?.[0] ?? change.large?.intents[0])?.path ?? "");
        facts.set("operation_id", id).set("request_id", requestId);
      },
    );
  }

  /** Checks the conditions for `validate_only`. Nothing is locked, so the answer may be out of date at once. */
  private async checkUnlocked(
    { intents, checks = [] }: RequestedChange,
    { caller, rights, signal }: CallContext,
  ): Promise<void> {
    for (const intent of intents) {
      const found = await this.files.peek(intent.path);
      if (found?.type === "symlink") demandLinkTree(intent, rights);
      checkPreconditions(intent, found);
      const { source } = intent;
      if (source?.from === "copy") await source.check();
      if (source?.from === "patch") checkEdits(source.edits, found?.sizeBytes ?? 0);
    }
    for (const check of checks) checkCondition(check, await this.files.peek(check.path));
    for (const intent of intents) await this.contents?.checkExpected(intent, { ...caller, signal, linkRights: rights });
  }
}
