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
/** Acts that can empty a full volume, or save what it holds. Their entries may use its reserve (I20). */
const FREEING = /^(SetRetention|ApplyRetention|PurgeRevisions|WaitForMirror|PruneMirror)$/;
/** Of a call that changed no file, the trail keeps only so much. Otherwise a caller without rights could fill it. */
const PATHS_MAX = 100;
const PATH_LENGTHS_MAX = 4_096;
const TEXT_LENGTH_MAX = 512;
/** How long DrainReplica waits for its entry. */
const FLUSH_MS_MAX = 1_000;

/** The fields of requests and answers that an entry has. */
interface Said {
  readonly path?: string;
  readonly targetPath?: string;
  readonly policies?: readonly Said[];
  readonly restore?: { readonly request?: Said };
  readonly requestId?: string;
  readonly lockId?: string;
  readonly reason?: string;
  readonly name?: unknown;
  readonly revision?: unknown;
  readonly recursive?: boolean;
  readonly dryRun?: boolean;
  readonly options?: Said;
  readonly write?: Said;
  readonly part?: { readonly value?: Said };
  readonly lock?: Lock;
  readonly result?: MutationResult | undefined;
}

const shortened = (text: string | undefined, lengthMax = TEXT_LENGTH_MAX): string | undefined =>
  text?.slice(0, lengthMax).toWellFormed() || undefined;

function isRefusal(failure: SafeOperationError): boolean {
  const { status, reason } = failure;
  if (reason === "UNAUTHENTICATED") return !(failure instanceof WatchRenewedError);
  return status === "PERMISSION_DENIED" || reason === "LIMIT_EXCEEDED";
}

/** The paths of a request that needs no right for them, or only `administer`. */
const pathsIn = ({ path, targetPath, policies = [] }: Said): string[] =>
  [path, targetPath, ...policies.map((policy) => policy.path)].flatMap((each) => each || []);

/** A purge leaves no revision that would tell what it was asked for. */
function purgeNoteOf({ name }: DescMethod, { revision, recursive, dryRun }: Said): string | undefined {
  if (name !== "PurgeRevisions") return undefined;
  const what = revision ? `revision ${revision}` : recursive ? "all revisions, recursive" : "all revisions";
  return dryRun ? `${what}, dry run` : what;
}

const snapshotNoteOf = (method: DescMethod, { name }: Said): string | undefined =>
  method.name.endsWith("Snapshot") ? shortened(`snapshot ${name}`) : undefined;

/** Collects what the audit trail says of one call, and decides whether it gets an entry. */
export class AuditedCall {
  identity = "";
  rights: Rights = ALL_RIGHTS;
  private paths: readonly string[] = [];
  private said: Pick<CallEntry, "requestId" | "lockId" | "note"> | undefined;
  private isAdministration = false;
  private isAdmitted = false;
  private isConcealed = false;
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
    const named = needs.flatMap(({ action, path }) => (action === "administer" ? [] : path));
    this.paths = named.length > 0 ? named : pathsIn(request);
    const { write, part, reason } = request as Said;
    const inner: Said = write ?? part?.value ?? request;
    const { requestId, lockId } = inner.options ?? inner;
    this.said = {
      requestId: shortened(requestId),
      lockId: shortened(lockId),
      note: shortened(reason) ?? purgeNoteOf(this.method, request) ?? snapshotNoteOf(this.method, request),
    };
  }

  /** Notes the paths of a lock or job that the request names by its id. */
  concerns(paths: readonly string[]): void {
    this.paths = paths;
  }

  /** Notes that the request names another's lock or job. Its caller is told that there is none, which is a refusal. */
  conceals(): void {
    this.isConcealed = true;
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
    const isFreeing = FREEING.test(this.method.name);
    if (mustBeRecorded && !isFreeing && trail.refusal) throw trail.refusal;
    trail.record({ ...this.shortEntry(), begun: true });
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

  /** A stream has no `answer`. */
  succeeded(answer?: object): void {
    if (this.hasCommitted || !this.isRecorded || (hasManyChanges(this.method) && !answer)) return;
    const { result, lock, restore, requestId = result?.requestId }: Said = answer ?? {};
    if (result?.validatedOnly && !this.auditing.auditReads) return;
    if (lock) this.paths = lock.targets.map(({ target }) => target?.path ?? "");
    if (restore?.request && this.paths.length === 0) this.paths = pathsIn(restore.request);
    const entry = this.shortEntry();
    entry.requestId ??= requestId;
    entry.lockId ??= lock?.lockId;
    if (result?.validatedOnly) entry.outcome = "NOT_COMMITTED";
    const earlier = result?.replayed && { operation: result.operationId, outcome: "COMMITTED" as const };
    this.auditing.trail.record(earlier ? { ...entry, ...earlier, replayed: true } : entry);
  }

  /** Whether the trail will only count this refusal of a call that was not admitted, and so needs nothing of its request. */
  onlyCounts({ reason }: SafeOperationError): boolean {
    return this.auditing.trail.failures.isSpent({ identity: this.identity, reason }, this.peer.host);
  }

  failed(failure: SafeOperationError, facts: ReadonlyMap<string, string>): void {
    if (!this.isRecorded && !this.isConcealed && !isRefusal(failure)) return;
    const { status, reason, outcome, metadata } = failure;
    if (this.paths.length === 0) this.paths = pathsIn(metadata);
    // Any stranger can make a call whose credentials are refused.
    const isStranger = reason === "UNAUTHENTICATED" && this.identity === "";
    const short = this.shortEntry(isStranger ? TEXT_LENGTH_MAX : PATH_LENGTHS_MAX);
    const entry: CallEntry = { ...short, status, reason, operation: facts.get("operation_id") };
    entry.requestId ??= facts.get("request_id");
    if (failure instanceof AccessDeniedError) entry.rule = failure.rules.join(",") || undefined;
    if (!READ.test(this.method.name) && !this.isAdministration && !this.hasCommitted) entry.outcome = outcome;
    const { trail } = this.auditing;
    // A download that was broken off has shown content, so it must not vanish in a count.
    const mayHaveRead = this.isAdmitted && READ.test(this.method.name) && !this.isAboutOwn;
    if (this.hasBegun || mayHaveRead || outcome !== "NOT_COMMITTED") trail.record(entry);
    else trail.failures.add(entry, this.peer.host);
  }

  /** These calls are refused only by their handlers, and show no content. */
  private get isAboutOwn(): boolean {
    return this.isConcealed || this.method.name === "RenewLock";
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
