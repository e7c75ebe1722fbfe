import type { DescMethod, DescService, MessageInitShape } from "@bufbuild/protobuf";
import type * as grpc from "@grpc/grpc-js";
import { type Caller, NO_NAME } from "../../access/caller.js";
import type { Callers } from "../../access/callers.js";
import type { Policies } from "../../access/policy-set.js";
import type { RpcRow } from "../../access/rpc-table.js";
import {
  CallEndedError,
  DrainingError,
  NotImplementedError,
  OutcomeUnknownError,
  type SafeOperationError,
  UploadProbedError,
  VolumeUnavailableError,
  WatchRenewedError,
} from "../../errors/index.js";
import { isMeasured } from "../../monitoring/telemetry/register.js";
import { type RpcSpan, traced } from "../../monitoring/telemetry/rpc.js";
import type { Scheduler } from "../../scheduler/scheduler.js";
import { toClientError } from "../../storage/protocol/client-error.js";
import { cancellingLeaseWaits } from "../../volume/kernel-lease.js";
import { paced, type Several, sendStream } from "./answer-stream.js";
import { type AskedWatch, isAskedWatch, methodOf } from "./asked-watch.js";
import { type AuditDependencies, AuditedCall } from "./audited-call.js";
import { traceIdsIn } from "./call-ids.js";
import { type CallQuotaLimits, CallQuotas } from "./call-quotas.js";
import { decode, decodeEarly, noteFailed } from "./call-request.js";
import { countingRead, countingWork, unitsOf } from "./call-work.js";
import { type CallerLimitSettings, CallerLimits } from "./caller-limits.js";
import { CallerWait } from "./caller-wait.js";
import { arrivalOf, credentialsOf, peerOf } from "./connection.js";
import type { Request } from "./definition.js";
import { Ended } from "./ended.js";
import { hasManyChanges, isWatch, streamsAnswers, streamsRequests, worksWithoutVolume } from "./method-kind.js";
import { cancellationOf, endReasonOf, isChange, type OpenCall, turnOf } from "./open-call.js";
import { identifying, Reauthorization } from "./reauthorization.js";
import { countRefusal } from "./refusals.js";
import { readable, readableOne } from "./requests.js";
import { ALL_RIGHTS, CallerRights, type Rights, rowOf } from "./rights.js";
import { shownError, withoutUnread } from "./shown.js";
import { toSafeOperationError, toServiceError } from "./status.js";
import { VERSION_METADATA } from "./version-header.js";
import type { UnaryCallback, Wire } from "./wire.js";

/** What a handler knows of its call, besides the request. */
export interface CallContext {
  readonly caller: Caller;
  /** What the caller may do and see. The request itself is already authorized. */
  readonly rights: Rights;
  /** Undefined when the replica keeps no audit trail. */
  readonly audit?: AuditedCall | undefined;
  /** Checks the rights again while the call lasts. Undefined when they cannot change. */
  readonly reauthorization?: Reauthorization | undefined;
  /** Aborted when the caller has gone or lost its rights, or its deadline has passed. */
  readonly signal: AbortSignal;
  /** When the caller stops waiting, in milliseconds since 1970. */
  readonly deadlineMs?: number;
  /** The id of the call's trace, as 32 hex digits. */
  readonly traceId: string;
  /** The id of the call's span, as 16 hex digits; empty when tracing is off. */
  readonly spanId: string;
  /**
   * Metadata for any error of this call, such as the path and the request id. Once it has `operation_id`, a change has
   * begun, and a failure no longer means that nothing was changed.
   */
  readonly facts: Map<string, string>;
  /** Marks the call as idempotent: the caller supplied a request id, so any retry layer may repeat it. */
  markRepeatable?(): void;
  /** Set if the request has made the call a watch. Runs one of its reads in the queue of the RPC's ordinary calls. */
  readonly inTurn?: (<T>(read: () => Promise<T>) => Promise<T>) | undefined;
}

/** The handlers of a service, by its methods' names. What is missing answers UNIMPLEMENTED. */
export type Handlers<S extends DescService> = {
  readonly [K in keyof S["method"]]?: MethodHandler<S["method"][K]>;
};

type MethodHandler<M extends DescMethod> = M["methodKind"] extends "unary"
  ? (request: Request<M>, context: CallContext) => Promise<Reply<M>>
  : M["methodKind"] extends "server_streaming"
    ? (request: Request<M>, context: CallContext) => Several<Reply<M>> | Promise<Several<Reply<M>>>
    : M["methodKind"] extends "client_streaming"
      ? (requests: AsyncIterable<Request<M>>, context: CallContext) => Promise<Reply<M>>
      : (requests: AsyncIterable<Request<M>>, context: CallContext) => AsyncIterable<Reply<M>>;
type Reply<M extends DescMethod> = MessageInitShape<M["output"]>;

type RequestStream = Wire & grpc.ServerReadableStream<object, object>;
export type AnyHandler = (input: unknown, context: CallContext) => Promise<object> | Several<object>;

export interface CallLimits extends CallerLimitSettings, CallQuotaLimits {
  /** How long a download waits for a caller that takes no message. */
  readonly readIdleMs: number;
  /** An authenticated watch is ended after this time, so that its client presents credentials again. */
  readonly connectionAgeMsMax: number;
}

/** The part of the replica's interface that `Calls` uses. */
export interface CallsDependencies {
  /** Called for an unexpected error (a bug), which the caller sees as INTERNAL. */
  error(error: unknown, method: string, traceId?: string): void;
  /** Called for every failed call. */
  failed(failure: SafeOperationError, traceId: string): void;
  readonly scheduler: Scheduler;
  /** Authenticates callers. Undefined when all callers are anonymous. */
  readonly callers: Callers | undefined;
  /** Throws if a caller without an identity must be refused. Undefined when a proxy in front has decided that. */
  readonly admitAnonymous?: ((wire: Wire) => void) | undefined;
  /** Throws if the peer may not name a caller by a header. Undefined when no header does, or when every peer may. */
  readonly admitProxy?: ((wire: Wire) => void) | undefined;
  /** The access policies. Undefined when every caller may do everything. */
  readonly policies: Policies | undefined;
  /** Undefined when the replica keeps no audit trail. */
  readonly auditing: AuditDependencies | undefined;
  /** Whether the volume responds. If not, calls that need it are refused, because they would hang. */
  readonly volumeAnswers: boolean;
  /**
   * Returns an error if this replica must refuse the call, because its response could lack changes that clients already
   * know to be committed.
   */
  refusalOf(row: RpcRow<object>, request: { readonly path?: string } | undefined): SafeOperationError | undefined;
}

/** Runs the handler of each call with a span and a signal for its end, and sends errors as google.rpc.Status. */
export class Calls {
  private readonly open = new Set<OpenCall>();
  private readonly callerLimits: CallerLimits;
  private readonly quotas: CallQuotas;

  constructor(
    private readonly limits: CallLimits,
    private readonly dependencies: CallsDependencies,
  ) {
    this.callerLimits = new CallerLimits(limits);
    this.quotas = new CallQuotas(limits);
  }

  /** How many calls with a stream are open. */
  get streams(): number {
    return [...this.open].filter(({ method }) => method.methodKind !== "unary").length;
  }

  /** Ends all watches and all unfinished request streams, so that their clients resume at another replica. */
  endStreams(reason: SafeOperationError): void {
    for (const each of this.open) {
      each.drained?.abort(reason);
      if (isWatch(each.method)) each.ended.abort(reason);
    }
  }

  /**
   * Reauthorizes all open calls, and ends those that are no longer allowed. Called periodically, and after a reload of
   * certificates, identities or policies.
   */
  recheck(): void {
    for (const { reauthorization } of this.open) void reauthorization?.check();
  }

  /** Called when the time for draining is over. Stops all changes that have not reached the journal. */
  abortChanges(): void {
    for (const each of this.open) if (isChange(each)) each.ended.abort(new DrainingError());
  }

  /**
   * Fails the open calls without waiting for their handlers, when the volume hangs or the replica shuts down. A call
   * that has begun a change gets the outcome UNKNOWN, because the change may still commit. Other calls get `refusal`. A
   * change that is still waiting for its lease is cancelled.
   */
  answerAll(refusal: SafeOperationError): void {
    for (const each of this.open) {
      if (worksWithoutVolume(each.method)) continue;
      const path = each.facts.get("path") ?? "";
      const operationId = each.facts.get("operation_id") ?? "";
      const ofMany = hasManyChanges(each.method);
      const isOpen = isChange(each) || ofMany;
      this.fail(
        each,
        isOpen ? new OutcomeUnknownError({ path, operationId }, refusal, ofMany || each.isRepeatable) : refusal,
      );
    }
  }

  /** The functions that grpc-js calls for the methods of `service`. */
  implement<S extends DescService>(service: S, handlers: Handlers<S>): grpc.UntypedServiceImplementation {
    const implementation: grpc.UntypedServiceImplementation = {};
    for (const method of service.methods) {
      const handler = handlers[method.localName] as AnyHandler | undefined;
      const handle = (call: Wire, callback?: UnaryCallback): void => this.run(method, handler, call, callback);
      implementation[method.localName] = handle as grpc.UntypedHandleCall;
    }
    return implementation;
  }

  /** Runs one call of any transport. `callback` takes the answer, unless the method streams its answers. */
  run(called: DescMethod, handler: AnyHandler | undefined, wire: Wire, callback: UnaryCallback | undefined): void {
    const method = methodOf(called, wire.request);
    const rpc = { service: method.parent.typeName, method: method.name, isWatch: isWatch(method) };
    const arrival = isMeasured ? arrivalOf(wire) : undefined;
    if (arrival) arrival.isHandled = true;
    const carrier = { get: (key: string) => wire.metadata.get(key)[0]?.toString(), arrival };
    traced(carrier, rpc, (span) => {
      span.phases?.admit(streamsRequests(method) ? undefined : arrival);
      return this.handle(this.begin(method, wire, callback, span), handler);
    }).catch((error: unknown) => this.dependencies.error(error, method.name));
  }

  /** Authenticates, rate-limits and authorizes a call, then runs its handler and sends the response. */
  private async handle(call: OpenCall, handler: AnyHandler | undefined): Promise<void> {
    const { method, ended } = call;
    const { callers } = this.dependencies;
    let renewal: NodeJS.Timeout | undefined;
    try {
      const host = this.callerLimits.isSet ? peerOf(call.wire).host : "";
      const credentials = callers && credentialsOf(call.wire);
      const beganMs = Date.now();
      if (credentials && credentials.authorization === undefined) this.dependencies.admitProxy?.(call.wire);
      if (credentials) call.caller = await this.callerLimits.identify(callers, credentials, host);
      if (!call.caller.identity) this.dependencies.admitAnonymous?.(call.wire);
      this.admit(call, host);
      const decoding = decode(call);
      if (decoding) await decoding;
      traceIdsIn(call.span, call.wire.request);
      if (!handler) throw new NotImplementedError({ what: `${method.parent.typeName}/${method.name}` });
      this.authorize(call);
      call.holdings?.take(call.rights);
      this.keepAuthorized(call, credentials && identifying(callers, credentials, rowOf(method), beganMs));
      // The rate limiter may delay the call to spread out a burst. That wait comes after `keepAuthorized`, so that it
      // is cancelled if the caller's rights are revoked.
      if (call.allowance?.waitMs) await turnOf(call, call.allowance.waitMs);
      this.checkVolume(call);
      const turn = call.holdings?.turn(call.rights, ended);
      if (turn) await turn;
      const recorded = call.audit?.begin();
      if (recorded) await recorded.then(() => ended.signal.throwIfAborted());
      renewal = this.scheduleRenewal(call);
      const serve = async () => {
        const inTurn: CallContext["inTurn"] = isAskedWatch(method)
          ? (read) => this.inTurn(call, method, read)
          : undefined;
        const markRepeatable = () => Object.assign(call, { isRepeatable: true });
        call.span.phases?.serve();
        const output = await handler(inputOf(call), contextOf(call, markRepeatable, inTurn));
        traceIdsIn(call.span, output);
        if (streamsAnswers(method)) await this.answerWithStream(call, output as Several<object>);
        else this.answer(call, output);
      };
      const run = () => this.dependencies.scheduler.call(rowOf(method).task, serve);
      await cancellingLeaseWaits(ended, () => countingWork(call, run));
    } catch (error) {
      this.fail(call, endReasonOf(call) ?? behindAbort(error));
    } finally {
      clearTimeout(renewal);
      call.span.set({ "safefile.request.id": call.facts.get("request_id") });
      call.allowance?.[Symbol.dispose]();
      call.holdings?.[Symbol.dispose]();
    }
  }

  private async inTurn<T>(call: OpenCall, { plain }: AskedWatch, read: () => Promise<T>): Promise<T> {
    this.checkVolume(call);
    using holdings = this.quotas.enter(call.caller, plain, call.wire);
    holdings.take(call.rights);
    await holdings.turn(call.rights, call.ended);
    return await countingRead(call, read);
  }

  private begin(method: DescMethod, wire: Wire, callback: UnaryCallback | undefined, span: RpcSpan): OpenCall {
    const { auditing } = this.dependencies;
    const call: OpenCall = {
      method,
      wire,
      callback,
      span,
      audit: auditing && new AuditedCall(auditing, method, peerOf(wire), span),
      facts: new Map(),
      ended: new Ended(),
      wait: new CallerWait(Number(wire.getDeadline?.() ?? Infinity) - Date.now(), undefined, span.phases),
      drained: streamsRequests(method) || isWatch(method) ? new AbortController() : undefined,
      caller: NO_NAME,
      allowance: undefined,
      holdings: undefined,
      work: undefined,
      rights: ALL_RIGHTS,
      reauthorization: undefined,
      withdrawal: undefined,
    };
    this.open.add(call);
    // grpc-js emits "cancelled" at the end of every call, even a successful one. So abort only calls that are still
    // open.
    wire.on("cancelled", () => this.open.has(call) && call.ended.abort(cancellationOf(call)));
    return call;
  }

  /** Notes the caller for the audit trail, and counts the call against the caller's limits. */
  private admit(call: OpenCall, host: string): void {
    const { method, audit, caller, ended } = call;
    if (audit) audit.identity = caller.identity;
    // The call may have been answered with an error during authentication. Stop here, because starting a change now
    // would contradict that answer.
    if (ended.reason !== undefined) throw ended.reason;
    call.holdings = this.quotas.enter(caller, method, call.wire);
    if (this.callerLimits.isSet)
      call.allowance = this.callerLimits.admit(caller, host, method, () => decodeEarly(call));
  }

  /** Checks the policies before any access to the volume, so that a denial does not reveal what exists. */
  private authorize(call: OpenCall): void {
    const { policies } = this.dependencies;
    if (!policies) return;
    call.rights = new CallerRights(policies, call.caller, call.method);
    if (call.audit) call.audit.rights = call.rights;
    if (!streamsRequests(call.method)) call.rights.admit(readableOne(call.wire.request));
  }

  /** Arranges for the call to be aborted if its credentials expire or its rights are revoked. */
  private keepAuthorized(call: OpenCall, identify: (() => Caller | Promise<Caller>) | undefined): void {
    const { policies } = this.dependencies;
    if (!identify && !policies) return;
    call.reauthorization = new Reauthorization(call.caller, identify, policies);
    call.reauthorization.hold(call.rights, (reason) => {
      call.withdrawal = reason;
      call.drained?.abort(reason);
      // A WriteFiles stream carries many independent writes. Each is stopped separately, and the stream must stay open
      // to report their results. So abort only other kinds of call.
      if (!hasManyChanges(call.method)) call.ended.abort(reason);
    });
  }

  private checkVolume({ method, wire }: OpenCall): void {
    const refusal = this.dependencies.refusalOf(rowOf(method), wire.request);
    if (refusal) throw refusal;
    if (!this.dependencies.volumeAnswers && !worksWithoutVolume(method))
      throw new VolumeUnavailableError(new Error("the volume has answered no call for volumeSilentMs"));
  }

  /** Ends an authenticated watch after `connectionAgeMsMax`, so that the client must present its credentials again. */
  private scheduleRenewal({ method, caller, drained, ended }: OpenCall): NodeJS.Timeout | undefined {
    if (!isWatch(method) || caller === NO_NAME) return undefined;
    return setTimeout(() => {
      drained?.abort(new WatchRenewedError());
      ended.abort(drained?.signal.reason);
    }, this.limits.connectionAgeMsMax);
  }

  private answer(call: OpenCall, message: object): void {
    call.span.phases?.send();
    call.allowance?.charge(message);
    call.work?.charge(unitsOf(message));
    call.audit?.succeeded(message);
    // A handler need not notice that its caller has given up. The answer then comes too late, although the work is
    // done.
    const { reason } = call.ended;
    if (reason instanceof CallEndedError && reason.isTooSlow) call.span.fail(reason);
    if (!this.open.delete(call)) return;
    call.wire.sendMetadata?.(VERSION_METADATA);
    call.callback?.(null, withoutUnread(message, call.rights));
  }

  private async answerWithStream(call: OpenCall, messages: Several<object>): Promise<void> {
    const { method, wire, ended, wait, reauthorization } = call;
    const isDownload = isAskedWatch(method) || (!streamsRequests(method) && !isWatch(method));
    const pace = isDownload ? call.allowance?.pace : undefined;
    const idleMs = isDownload ? this.limits.readIdleMs : undefined;
    await sendStream(pace ? paced(messages, pace, call) : messages, wire, {
      ended,
      wait,
      reauthorization,
      idleMs,
      onSent: (message) => {
        call.span.phases?.send();
        wire.sendMetadata?.(VERSION_METADATA);
        call.holdings?.progress();
        call.work?.charge(unitsOf(message));
      },
    });
    if (isWatch(method)) call.drained?.signal.throwIfAborted();
    call.audit?.succeeded();
    if (this.open.delete(call)) wire.end();
  }

  /** Answers the call with an error now, whatever its handler does later. */
  private fail(call: OpenCall, error: unknown): void {
    if (!this.open.delete(call)) return;
    const { span, facts } = call;
    call.ended.abort(error);
    // If the call has not begun a change, `toClientError` reports that nothing was committed, whatever went wrong.
    const failure = toSafeOperationError(isChange(call) ? error : toClientError(error));
    if (failure.reason === "INTERNAL") this.dependencies.error(error, call.method.name, span.traceId);
    const isAnswer = failure instanceof UploadProbedError;
    if (!isAnswer) {
      this.dependencies.failed(failure, span.traceId);
      span.fail(failure);
      countRefusal(call, failure);
    }
    const status = toServiceError(shownError(failure, call.rights), facts.set("trace_id", span.traceId));
    if (call.callback) call.callback(status, null);
    else call.wire.emit("error", status);
    if (isAnswer) return;
    // The audit entry lists the request's paths, so decode the request now. Skip that cost if the caller has failed so
    // often that the audit trail only counts its failures.
    if (call.audit && !call.audit.onlyCounts(failure)) noteFailed(call);
    call.audit?.failed(failure, facts);
  }
}

const contextOf = (
  { caller, rights, reauthorization, audit, span, facts, ended, wire }: OpenCall,
  markRepeatable: () => void,
  inTurn: CallContext["inTurn"],
): CallContext => ({
  inTurn,
  markRepeatable,
  caller,
  rights,
  reauthorization,
  audit,
  get traceId() {
    return span.traceId;
  },
  deadlineMs: Number(wire.getDeadline?.() ?? Infinity),
  spanId: span.spanId,
  facts,
  get signal() {
    return ended.signal;
  },
});

/**
 * Unwraps an AbortError. Node's timers, events and streams throw it when a signal stops them, with the signal's reason
 * as its `cause`.
 */
const behindAbort = (error: unknown): unknown =>
  error instanceof Error && "code" in error && error.code === "ABORT_ERR" ? (error.cause ?? error) : error;

/** The one request of the call, or its stream of requests. Each message of a stream is admitted as it arrives. */
function inputOf(call: OpenCall): unknown {
  const { method, wire, audit, rights, reauthorization, allowance, holdings, ended, drained } = call;
  if (!drained || !streamsRequests(method)) return readableOne(wire.request);
  return readable(wire as RequestStream, method.input, drained.signal, call.span.phases, (message) => {
    call.work?.charge(unitsOf(message));
    call.wait.restart();
    const pace = () => allowance?.pace?.(message, AbortSignal.any([ended.signal, drained.signal]));
    const goOn = () => {
      if (!holdings?.isTaken) holdings?.take(hasManyChanges(method) ? rights.tried(message) : rights);
      return reauthorization?.check()?.then(pace) ?? pace();
    };
    // The handler of WriteFiles authorizes and audits each write separately.
    if (hasManyChanges(method)) return goOn();
    audit?.note(message);
    return rights.admitPart(message)?.then(goOn) ?? goOn();
  });
}
