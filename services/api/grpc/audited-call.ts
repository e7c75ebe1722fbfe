import type { DescMethod } from "@bufbuild/protobuf";
import type { MutationResult } from "#gen/common_pb.js";
import type { Lock } from "#gen/lock_service_pb.js";
import { AccessDeniedError, AuditUnavailableError, type SafeOperationError } from "../../errors/index.js";
import { recording } from "../../monitoring/audit/changes.js";
import type { CallEntry } from "../../monitoring/audit/entry.js";
import type { Trail } from "../../monitoring/audit/trail.js";
import type { Submit } from "../../write/pipeline/submit.js";
import type { Peer } from "./connection.js";
import { hasManyChanges, isWatch, shortNameOf, worksWithoutVolume } from "./method-kind.js";
import { ALL_RIGHTS, type Rights, rowOf } from "./rights.js";

export interface Auditing {
  readonly trail: Trail;
  readonly auditReads: boolean;
}

/** RPCs that change nothing. All others are always recorded, so a new RPC cannot be forgotten. */
const READ = /^(Stat|List|Read|Get|Diff|Export|Watch|Verify|RenewLock$)/;
/** Of a call that changed no file, the trail keeps only so much. Otherwise a caller without rights could fill it. */
const PATHS_MAX = 100;
const PATH_LENGTHS_MAX = 4_096;
const TEXT_LENGTH_MAX = 512;
/** How long DrainReplica waits for its entry. */
const FLUSH_MS_MAX = 1_000;

/** The fields of requests and answers that an entry has. */
interface Said {
  readonly requestId?: string;
  readonly lockId?: string;
  readonly reason?: string;
  readonly options?: Said;
  readonly write?: Said;
  readonly part?: { readonly value?: Said };
  readonly lock?: Lock;
  readonly result?: MutationResult | undefined;
}

const cut = (text: string | undefined, lengthMax = TEXT_LENGTH_MAX): string | undefined =>
  text?.slice(0, lengthMax).toWellFormed() || undefined;

const isRefusal = ({ status, reason }: SafeOperationError): boolean =>
  status === "UNAUTHENTICATED" || status === "PERMISSION_DENIED" || reason === "LIMIT_EXCEEDED";

/** Collects what the audit trail says of one call, and decides whether it gets an entry. */
export class AuditedCall {
  identity = "";
  rights: Rights = ALL_RIGHTS;
  private paths: readonly string[] = [];
  private said: Pick<CallEntry, "requestId" | "lockId" | "note"> | undefined;
  private isAdministration = false;
  private isAdmitted = false;
  private hasBegun = false;
  private hasCommitted = false;

  constructor(
    private readonly auditing: Auditing,
    private readonly method: DescMethod,
    private readonly peer: Peer,
    private readonly span: { readonly traceId: string },
  ) {}

  /** The audit of one of several independent changes that a call makes. */
  forOneOfMany(rights: Rights): AuditedCall {
    const one = new AuditedCall(this.auditing, this.method, this.peer, this.span);
    return Object.assign(one, { identity: this.identity, rights });
  }

  /** Notes what a request names. Of a stream, the first message counts. */
  note(request: object): void {
    if (this.said) return;
    const needs = rowOf(this.method).needs(request);
    this.isAdministration = needs[0]?.action === "administer";
    if (!this.isAdministration) this.paths = needs.map(({ path }) => path);
    const { write, part, reason } = request as Said;
    const inner: Said = write ?? part?.value ?? request;
    const { requestId, lockId } = inner.options ?? inner;
    this.said = { requestId: cut(requestId), lockId: cut(lockId), note: cut(reason) };
  }

  private get isRecorded(): boolean {
    return this.auditing.auditReads || this.isAdministration || !READ.test(this.method.name);
  }

  /**
   * Called when the call is admitted. Records the start of a watch, and of an administrator's act. The act must wait for
   * the promise, since no journal has it.
   */
  begin(): Promise<void> | undefined {
    this.isAdmitted = true;
    const isAct = this.isAdministration && !READ.test(this.method.name);
    this.hasBegun = isAct || (isWatch(this.method) && this.isRecorded);
    if (!this.hasBegun) return undefined;
    const { trail } = this.auditing;
    const mustBeRecorded = isAct && !worksWithoutVolume(this.method);
    if (mustBeRecorded && trail.refusal) throw trail.refusal;
    trail.record({ ...this.shortEntry(), begun: true });
    if (!isAct) return undefined;
    return new Promise((resolve, reject) => {
      if (!mustBeRecorded) setTimeout(resolve, FLUSH_MS_MAX).unref();
      trail.flush().then(resolve, (error) => (mustBeRecorded ? reject(new AuditUnavailableError(error)) : resolve()));
    });
  }

  /** Wraps `submit`, so that the changes of this call are recorded when they commit. */
  wrap(submit: Submit): Submit {
    return recording(this.auditing.trail, submit, () => {
      this.hasCommitted = true;
      return this.entry();
    });
  }

  /** A stream has no `answer`. */
  succeeded(answer?: object): void {
    if (this.hasCommitted || !this.isRecorded || (hasManyChanges(this.method) && !answer)) return;
    const { result, lock, requestId = result?.requestId }: Said = answer ?? {};
    if (result?.validatedOnly && !this.auditing.auditReads) return;
    if (lock) this.paths = lock.targets.map(({ target }) => target?.path ?? "");
    const entry = this.shortEntry();
    entry.requestId ??= requestId;
    entry.lockId ??= lock?.lockId;
    if (result?.validatedOnly) entry.outcome = "NOT_COMMITTED";
    const earlier = result?.replayed && { operation: result.operationId, outcome: "COMMITTED" as const };
    this.auditing.trail.record(earlier ? { ...entry, ...earlier, replayed: true } : entry);
  }

  failed(failure: SafeOperationError, facts: ReadonlyMap<string, string>): void {
    if (!this.isRecorded && !isRefusal(failure)) return;
    const { status, reason, outcome } = failure;
    const entry: CallEntry = { ...this.shortEntry(), status, reason, operation: facts.get("operation_id") };
    entry.requestId ??= facts.get("request_id");
    if (failure instanceof AccessDeniedError) entry.rule = failure.rules.join(",") || undefined;
    if (!READ.test(this.method.name) && !this.isAdministration && !this.hasCommitted) entry.outcome = outcome;
    const { trail } = this.auditing;
    // A download that was broken off has shown content, so it must not vanish in a count.
    const mayHaveRead = this.isAdmitted && READ.test(this.method.name);
    if (this.hasBegun || mayHaveRead || outcome !== "NOT_COMMITTED") trail.record(entry);
    else trail.failures.add(entry, this.peer.host);
  }

  private entry(): CallEntry {
    return {
      kind: "call",
      identity: this.identity,
      peer: this.peer.address || undefined,
      method: shortNameOf(this.method),
      paths: [...new Set(this.paths)],
      rule: this.rights.rules.join(",") || undefined,
      traceId: this.span.traceId,
      ...this.said,
    };
  }

  private shortEntry(): CallEntry {
    const entry = this.entry();
    const paths: string[] = [];
    let left = PATH_LENGTHS_MAX;
    for (const path of entry.paths.slice(0, PATHS_MAX)) {
      if (paths.length > 0 && path.length > left) break;
      paths.push(cut(path, left) ?? "");
      left -= path.length;
    }
    return { ...entry, paths, pathCount: paths.length < entry.paths.length ? entry.paths.length : undefined };
  }
}
