import type { DescMethod } from "@bufbuild/protobuf";
import type { MutationResult } from "#gen/common_pb.js";
import type { Lock } from "#gen/lock_service_pb.js";
import {
  AccessDeniedError,
  AuditUnavailableError,
  type SafeOperationError,
  WatchRenewedError,
} from "../../errors/index.js";
import { recording } from "../../monitoring/audit/changes.js";
import { enclosingTrees } from "../../monitoring/audit/enclosing-trees.js";
import type { CallEntry } from "../../monitoring/audit/entry.js";
import type { Trail } from "../../monitoring/audit/trail.js";
import type { Submit } from "../../write/pipeline/submit.js";
import {
  type AuditedRequest,
  pathsIn,
  readAudited,
  shortened,
  TEXT_LENGTH_MAX,
  treesReadBy,
} from "./audited-request.js";
import type { Peer } from "./connection.js";
import { hasManyChanges, isWatch, shortNameOf, worksWithoutVolume } from "./method-kind.js";
import { ALL_RIGHTS, type Rights, rowOf } from "./rights.js";

export interface AuditDependencies {
  readonly trail: Trail;
  readonly auditReads: boolean;
}

/**
 * The most paths, and their total length, in the audit entry of a call that changed no file. The limits keep an
 * unauthorized caller from filling the audit trail.
 */
const PATHS_MAX = 100;
const PATH_LENGTHS_MAX = 4_096;
const DENIED = "PERMISSION_DENIED";
/**
 * How long the RPC DrainReplica waits for its audit entry to be flushed. After that the drain starts anyway, because an
 * administrator must be able to stop a replica whose volume hangs.
 */
const FLUSH_MS_MAX = 1_000;

/** The response fields that are copied into an audit entry. */
interface Answer {
  readonly requestId?: string;
  readonly restore?: { readonly request?: { readonly path: string; readonly targetPath: string } };
  readonly lock?: Lock;
  readonly result?: MutationResult | undefined;
}

function isRefusal(failure: SafeOperationError): boolean {
  const { status, reason } = failure;
  if (reason === "UNAUTHENTICATED") return !(failure instanceof WatchRenewedError);
  return status === DENIED || reason === "LIMIT_EXCEEDED";
}

/** Collects what the audit trail says of one call, and decides whether it gets an entry. */
export class AuditedCall {
  identity = "";
  rights: Rights = ALL_RIGHTS;
  private paths: readonly string[] = [];
  private request: AuditedRequest | undefined;
  /** What the handler has reported about the call's result. */
  private reported: Pick<CallEntry, "note" | "outcome" | "operation" | "replayed"> = {};
  private others: readonly string[] | undefined;
  private isAdmitted = false;
  private hasBegun = false;
  private hasCommitted = false;

  constructor(
    private readonly auditing: AuditDependencies,
    private readonly method: DescMethod,
    private readonly peer: Peer,
    private readonly span: { readonly traceId: string },
  ) {}

  /** The audit of one of several independent changes that a call makes. */
  forOneOfMany(rights: Rights): AuditedCall {
    const one = new AuditedCall(this.auditing, this.method, this.peer, this.span);
    return Object.assign(one, { identity: this.identity, rights });
  }

  /**
   * Takes ids and paths from the request, or a stream's first message. For ChangeTree, the paths come from the first
   * message that has any.
   */
  note(message: object): void {
    if (this.request && (this.paths.length > 0 || !rowOf(this.method).series)) return;
    const read = readAudited(this.method, message);
    this.request ??= read;
    this.paths = read.paths;
  }

  /** Sets the entry's paths, such as those of a lock, job or snapshot that the request refers to by id. */
  concerns(paths: readonly string[]): void {
    this.paths = paths;
  }

  /**
   * Notes that the request names another identity's lock or job. The caller gets "not found", but it is audited as a
   * denial.
   */
  conceals(paths: readonly string[]): void {
    this.others = paths;
  }

  /** Notes that the call has found nothing to do, so that its entry does not look like a change. */
  changesNothing(): void {
    this.reported.outcome = "NOT_COMMITTED";
  }

  /** Notes that an earlier call with the same request id has done the work, perhaps by `operation`. */
  repeats(operation?: string): void {
    this.reported = { ...this.reported, replayed: true, ...(operation && { operation, outcome: "COMMITTED" }) };
  }

  /** Notes the job that the call has started, or has found by its request id. */
  starts({ job, isRepeated }: { readonly job: { readonly id: string }; readonly isRepeated?: boolean }): void {
    this.reported.note = `as job ${job.id}`;
    if (isRepeated) this.repeats();
  }

  private get isAdministration(): boolean {
    return this.request?.isAdministration === true;
  }

  /** The paths of a requested lock, job or snapshot whose existence is hidden from the caller. */
  private get concealed(): readonly string[] | undefined {
    return this.others ?? this.rights.concealed;
  }

  private get isConcealed(): boolean {
    return this.concealed !== undefined;
  }

  private get isRead(): boolean {
    const { audit } = rowOf(this.method);
    return audit === "read" || audit === "renewal";
  }

  private get isRecorded(): boolean {
    return this.auditing.auditReads || (this.isAdministration && !rowOf(this.method).isPolled) || !this.isRead;
  }

  /**
   * Called once the call is authorized. Records the start of a watch or of an administrative action.
   *
   * For an administrative action it returns a promise, and the action must not start until that promise confirms the
   * flush. Otherwise a crash could leave the action unaudited. File changes need no such wait, because their audit
   * entries can be recovered from the journal.
   */
  begin(): Promise<void> | undefined {
    this.isAdmitted = true;
    const isAct = this.isAdministration && !this.isRead;
    this.hasBegun = isAct || (isWatch(this.method) && this.isRecorded);
    if (!this.hasBegun) return undefined;
    const { trail } = this.auditing;
    const mustBeRecorded = isAct && !worksWithoutVolume(this.method);
    const isFreeing = rowOf(this.method).audit === "freeing";
    if (mustBeRecorded && !isFreeing && trail.refusal) throw trail.refusal;
    const entry = this.shortEntry();
    trail.record({ ...entry, readTrees: entry.readTrees && this.treesBeyond(entry), begun: true });
    if (!isAct) return undefined;
    return new Promise((resolve, reject) => {
      if (!mustBeRecorded) setTimeout(resolve, FLUSH_MS_MAX).unref();
      trail
        .flush(isFreeing)
        .then(resolve, (error) => (mustBeRecorded ? reject(new AuditUnavailableError(error)) : resolve()));
    });
  }

  /** Wraps `submit`, so that the changes of this call are recorded when they commit. */
  wrap(submit: Submit): Submit {
    return recording(this.auditing.trail, submit, () => {
      this.hasCommitted = true;
      return this.entry();
    });
  }

  /**
   * Records a successful call, if it still needs an entry. `answer` is the response; undefined if that was streamed.
   */
  succeeded(answer?: object): void {
    if (this.hasCommitted || !this.isRecorded || (hasManyChanges(this.method) && !answer)) return;
    if (this.request?.isValidateOnly && !this.auditing.auditReads) return;
    const { result, lock, restore, requestId = result?.requestId }: Answer = answer ?? {};
    if (lock) this.paths = lock.targets.map(({ target }) => target?.path ?? "");
    if (restore?.request && this.paths.length === 0) this.paths = pathsIn(restore.request);
    if (result?.replayed) this.repeats(result.operationId);
    if (this.request?.fields.dryRun) this.changesNothing();
    const entry = { ...this.shortEntry(), ...this.reported };
    // A restore by a plan has its paths only in the answer.
    const trees = restore?.request && treesReadBy(this.method, restore.request);
    if (entry.readTrees) entry.readTrees = this.treesBeyond(entry, trees);
    entry.requestId ??= requestId;
    entry.lockId ??= lock?.lockId;
    // The caller tried to remove a lock or snapshot that is hidden from it, and was told that there was nothing to
    // remove. The call succeeded only in appearance, so record it as a denial.
    if (this.isConcealed && entry.outcome === "NOT_COMMITTED")
      this.auditing.trail.failures.add({ ...entry, status: DENIED, reason: DENIED }, this.peer.host);
    else this.auditing.trail.record(entry);
  }

  /**
   * Whether the caller has failed so often that this failure is only counted, and gets no entry of its own. The request
   * then need not be decoded.
   */
  onlyCounts({ reason }: SafeOperationError): boolean {
    return this.auditing.trail.failures.isSpent({ identity: this.identity, reason }, this.peer.host);
  }

  failed(failure: SafeOperationError, facts: ReadonlyMap<string, string>): void {
    if (!this.isRecorded && !this.isConcealed && !isRefusal(failure)) return;
    const { status, reason, outcome, metadata } = failure;
    // Anyone can cause an authentication failure, so those entries get a tighter size limit.
    const isAnonymous = reason === "UNAUTHENTICATED" && this.identity === "";
    const lengthsMax = isAnonymous ? TEXT_LENGTH_MAX : PATH_LENGTHS_MAX;
    let short = this.shortEntry(lengthsMax);
    // List the paths that caused the failure first, so that truncation keeps them. Skip "/", which lock errors use for
    // the volume's root.
    const causes = [...pathsIn(metadata), ...(this.concealed ?? [])].filter((path) => path !== "/");
    if (causes.some((path) => !short.paths.includes(path))) {
      this.paths = [...causes, ...this.paths];
      short = this.shortEntry(lengthsMax);
    }
    const entry: CallEntry = { ...short, status, reason, operation: facts.get("operation_id") };
    entry.requestId ??= facts.get("request_id");
    if (failure instanceof AccessDeniedError) entry.rule = failure.rules.join(",") || undefined;
    if (!this.isRead && !this.isAdministration && !this.hasCommitted) entry.outcome = outcome;
    const { trail } = this.auditing;
    // `trail.failures` merely counts a caller's failures once there are many. So use it only for calls that had no
    // effect. A read that failed after authorization may already have sent content, and needs an entry of its own.
    const mayHaveRead = this.isAdmitted && this.isRead && !this.isAboutOwn;
    const mayHaveCopied = !this.isRead && outcome !== "NOT_COMMITTED";
    // Of a series of messages, only the first paths are known here.
    if (entry.readTrees && (mayHaveRead || mayHaveCopied))
      entry.readTrees = this.treesBeyond(entry, rowOf(this.method).series && [""]);
    if (this.hasBegun || mayHaveRead || outcome !== "NOT_COMMITTED") trail.record(entry);
    else trail.failures.add(entry, this.peer.host);
  }

  /**
   * Whether the call named a lock, job or snapshot that is hidden from the caller, or is RenewLock. Neither kind of
   * call can have disclosed file content.
   */
  private get isAboutOwn(): boolean {
    return this.isConcealed || rowOf(this.method).audit === "renewal";
  }

  private entry(): CallEntry {
    return {
      kind: "call",
      identity: this.identity,
      peer: this.peer.address || undefined,
      method: shortNameOf(this.method),
      paths: [...new Set(this.paths)],
      readTrees: rowOf(this.method).reads && [],
      rule: this.rights.rules.join(",") || undefined,
      traceId: this.span.traceId,
      ...this.request?.fields,
    };
  }

  /** The subtrees that enclose what the call may have read beyond the paths of `entry`. */
  private treesBeyond({ paths, pathCount }: CallEntry, trees = this.request?.trees ?? []): string[] {
    const cutOff = pathCount === undefined ? [] : [...new Set(this.paths)].slice(paths.length);
    return enclosingTrees([...trees, ...cutOff]);
  }

  private shortEntry(lengthsMax = PATH_LENGTHS_MAX): CallEntry {
    const entry = this.entry();
    const paths: string[] = [];
    let left = lengthsMax;
    for (const path of entry.paths.slice(0, PATHS_MAX)) {
      if (paths.length > 0 && path.length > left) break;
      paths.push(shortened(path, left) ?? "");
      left -= path.length;
    }
    return { ...entry, paths, pathCount: paths.length < entry.paths.length ? entry.paths.length : undefined };
  }
}
