import type { DescMethod, DescService, MessageInitShape } from "@bufbuild/protobuf";
import type * as grpc from "@grpc/grpc-js";
import { type Caller, NO_NAME } from "../../access/caller.js";
import type { Callers } from "../../access/callers.js";
import type { Policies } from "../../access/policy-set.js";
import {
  CallEndedError,
  DrainingError,
  LimitExceededError,
  NotImplementedError,
  OutcomeUnknownError,
  OverloadedError,
  type SafeOperationError,
  VolumeUnavailableError,
  WatchRenewedError,
} from "../../errors/index.js";
import { type Rpc, type RpcSpan, traced } from "../../monitoring/telemetry/rpc.js";
import { toClientError } from "../../storage/protocol/client-error.js";
import { AuditedCall, type Auditing } from "./audited-call.js";
import { type Allowance, type CallerLimitSettings, CallerLimits } from "./caller-limits.js";
import { credentialsOf, peerOf } from "./connection.js";
import { type Request, Unreadable } from "./definition.js";
import { hasManyChanges, isWatch, streamsAnswers, streamsRequests, worksWithoutVolume } from "./method-kind.js";
import { readable, readableOne } from "./requests.js";
import { ALL_RIGHTS, CallerRights, type Rights } from "./rights.js";
import { shownError, withoutUnread } from "./shown.js";
import { toSafeOperationError, toServiceError } from "./status.js";
import type { UnaryCallback, Wire } from "./wire.js";

/** What a handler knows of its call, besides the request. */
export interface CallContext {
  readonly caller: Caller;
  /** What the caller may do and see. The request is admitted already. */
  readonly rights: Rights;
  /** Undefined when the replica keeps no audit trail. */
  readonly audit?: AuditedCall | undefined;
  /** Aborted when the caller has gone or its deadline has passed. */
  readonly signal: AbortSignal;
  /** 32 hex digits. */
  readonly traceId: string;
  /** 16 hex digits; empty when tracing is off. */
  readonly spanId: string;
  /**
   * Metadata for any error of this call, such as the path and the request id. Once it has `operation_id`, a change has
   * begun, and a failure no longer means that nothing was changed.
   */
  readonly facts: Map<string, string>;
}

type Sent = (message: object) => Promise<void>;

/** The handlers of a service, by its methods' names. What is missing answers UNIMPLEMENTED. */
export type Handlers<S extends DescService> = {
  readonly [K in keyof S["method"]]?: Handler<S["method"][K]>;
};

type Handler<M extends DescMethod> = M["methodKind"] extends "unary"
  ? (request: Request<M>, context: CallContext) => Promise<Reply<M>>
  : M["methodKind"] extends "server_streaming"
    ? (request: Request<M>, context: CallContext) => Several<Reply<M>> | Promise<Several<Reply<M>>>
    : M["methodKind"] extends "client_streaming"
      ? (requests: AsyncIterable<Request<M>>, context: CallContext) => Promise<Reply<M>>
      : (requests: AsyncIterable<Request<M>>, context: CallContext) => AsyncIterable<Reply<M>>;
/** A stream of messages; or, as an array, a few that are complete and are sent in one write. */
export type Several<T> = AsyncIterable<T> | readonly [T, ...T[]];
type Reply<M extends DescMethod> = MessageInitShape<M["output"]>;

type RequestStream = Wire & grpc.ServerReadableStream<object, object>;
export type AnyHandler = (input: unknown, context: CallContext) => Promise<object> | Several<object>;

export interface CallLimits extends CallerLimitSettings {
  /** Calls at once, over all connections. */
  readonly callsMax: number;
  /** How long a download waits for a caller that takes no message. */
  readonly readIdleMs: number;
  /** After this time a watch of a caller with a name has to begin again, so that its credentials are checked. */
  readonly connectionAgeMsMax: number;
}

/** The replica, as far as calls report to it and depend on its state. */
export interface CallsOutside {
  /** Called for a broken assumption of the code, which the caller sees as INTERNAL. */
  error(error: unknown, method: string): void;
  /** Called for every failed call. */
  failed(failure: SafeOperationError, traceId: string): void;
  /** Finds out who calls. Undefined when all callers are without a name. */
  readonly callers: Callers | undefined;
  /** Undefined when every caller may do everything. */
  readonly policies: Policies | undefined;
  /** Undefined when the replica keeps no audit trail. */
  readonly auditing: Auditing | undefined;
  /** While this is false, calls that need the volume are refused, because they would hang. */
  readonly volumeAnswers: boolean;
  /** Why a call is refused although the volume answers: what it would read may not be as it was acknowledged. */
  refusalOf(method: string, request: { readonly path?: string } | undefined): SafeOperationError | undefined;
}

/** A call that has not been answered yet. */
interface OpenCall {
  readonly method: DescMethod;
  readonly facts: ReadonlyMap<string, string>;
  readonly ended: Ended;
  /**
   * Aborted when the replica drains. It ends watches, and streams of requests that still arrive; a change that was
   * received goes on. Undefined for all other calls.
   */
  readonly drained: AbortController | undefined;
  /** Answers the call now, whatever its handler does later. */
  readonly fail: (error: unknown) => void;
}

/** Tells a handler that its call has ended early. The signal is made on demand, since few calls need one. */
class Ended {
  private controller: AbortController | undefined;
  /** Set when the call has ended early. */
  reason: unknown;

  get signal(): AbortSignal {
    if (!this.controller) {
      this.controller = new AbortController();
      if (this.reason !== undefined) this.controller.abort(this.reason);
    }
    return this.controller.signal;
  }

  abort(reason: unknown): void {
    this.reason ??= reason;
    this.controller?.abort(this.reason);
  }
}

const isComplete = <T>(messages: Several<T>): messages is readonly [T, ...T[]] => Array.isArray(messages);

/** Runs the handler of each call with a span and a signal for its end, and sends errors as google.rpc.Status. */
export class Calls {
  private underWay = 0;
  private readonly open = new Set<OpenCall>();
  private readonly callerLimits: CallerLimits;

  constructor(
    private readonly limits: CallLimits,
    private readonly outside: CallsOutside,
  ) {
    this.callerLimits = new CallerLimits(limits);
  }

  /** How many calls with a stream are open. */
  get streams(): number {
    return [...this.open].filter(({ method }) => method.methodKind !== "unary").length;
  }

  /** Called when the replica begins to drain. Ends watches, and streams of requests that still arrive. */
  drainStreams(): void {
    for (const each of this.open) {
      each.drained?.abort(new DrainingError());
      if (isWatch(each.method)) each.ended.abort(new DrainingError());
    }
  }

  /** Called when the time for draining is over. Stops all changes that have not reached the journal. */
  abortChanges(): void {
    for (const each of this.open) if (isChange(each)) each.ended.abort(new DrainingError());
  }

  /**
   * Answers all open calls at once, because what they wait for may never come. Calls that have begun a change get the
   * outcome UNKNOWN, all others `refusal`. A change that still waits for its lease stops there.
   */
  answerAll(refusal: SafeOperationError): void {
    for (const each of this.open) {
      if (worksWithoutVolume(each.method)) continue;
      const path = each.facts.get("path") ?? "";
      const operationId = each.facts.get("operation_id") ?? "";
      const ofMany = hasManyChanges(each.method);
      const isOpen = isChange(each) || ofMany;
      each.fail(isOpen ? new OutcomeUnknownError({ path, operationId }, refusal, ofMany) : refusal);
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
  run(method: DescMethod, handler: AnyHandler | undefined, call: Wire, callback: UnaryCallback | undefined): void {
    const rpc = { service: method.parent.typeName, method: method.name };
    this.handle(rpc, method, handler, call, callback).catch((error: unknown) => this.outside.error(error, method.name));
  }

  private async handle(
    rpc: Rpc,
    method: DescMethod,
    handler: AnyHandler | undefined,
    call: Wire,
    callback: UnaryCallback | undefined,
  ): Promise<void> {
    const ended = new Ended();
    const drained = streamsRequests(method) || isWatch(method) ? new AbortController() : undefined;
    const carrier = { get: (key: string) => call.metadata.get(key)[0]?.toString() };
    this.underWay += 1;
    await traced(carrier, rpc, async (span) => {
      const facts = new Map<string, string>();
      let rights = ALL_RIGHTS;
      const { auditing } = this.outside;
      const audit = auditing && new AuditedCall(auditing, method, peerOf(call), span);
      const fail = (error: unknown): void => {
        if (!this.open.delete(open)) return;
        ended.abort(error);
        const failure = this.fail(error, method, span, facts, call, callback, rights);
        audit?.failed(failure, facts);
      };
      const open: OpenCall = { method, facts, ended, drained, fail };
      this.open.add(open);
      // grpc-js emits this at the end of every call, also when it was answered.
      call.on("cancelled", () => this.open.has(open) && ended.abort(new CallEndedError()));
      let renewal: NodeJS.Timeout | undefined;
      let allowance: Allowance | undefined;
      try {
        const { callers } = this.outside;
        const { callerLimits } = this;
        const host = callerLimits.isSet ? peerOf(call).host : "";
        const caller = callers ? await callerLimits.identify(callers, credentialsOf(call), host) : NO_NAME;
        if (audit) audit.identity = caller.identity;
        const request = streamsRequests(method) || call.request instanceof Unreadable ? undefined : call.request;
        if (request) audit?.note(request);
        // The call may have been answered meanwhile. A change that began after that would contradict the answer.
        if (ended.reason !== undefined) throw ended.reason;
        if (caller !== NO_NAME || callerLimits.isSet) allowance = callerLimits.admit(caller, host, method, request);
        if (!handler) throw new NotImplementedError({ what: `${rpc.service}/${rpc.method}` });
        if (this.underWay > this.limits.callsMax)
          throw new OverloadedError({ what: "calls under way", limit: this.limits.callsMax });
        const { policies } = this.outside;
        if (policies) {
          rights = new CallerRights(policies, caller, method);
          if (audit) audit.rights = rights;
          // Before anything is looked at, so that the answer does not depend on what is there.
          if (!streamsRequests(method)) rights.admit(readableOne(call.request));
        }
        const refusal = this.outside.refusalOf(method.name, call.request);
        if (refusal) throw refusal;
        if (!this.outside.volumeAnswers && !worksWithoutVolume(method))
          throw new VolumeUnavailableError(new Error("the volume has answered no call for volumeSilentMs"));
        const recorded = audit?.begin();
        if (recorded) await recorded.then(() => ended.signal.throwIfAborted());
        if (isWatch(method) && caller !== NO_NAME)
          renewal = setTimeout(() => {
            drained?.abort(new WatchRenewedError());
            ended.abort(drained?.signal.reason);
          }, this.limits.connectionAgeMsMax);
        const context: CallContext = {
          caller,
          rights,
          audit,
          get traceId() {
            return span.traceId;
          },
          spanId: span.spanId,
          facts,
          get signal() {
            return ended.signal;
          },
        };
        const pace = allowance?.pace;
        const admit = (message: object): Promise<void> | undefined => {
          // Each of many changes is refused and recorded by itself, by the handler.
          if (!hasManyChanges(method)) {
            audit?.note(message);
            rights.admit(message);
          }
          return pace?.(message, AbortSignal.any([ended.signal, (drained ?? ended).signal]));
        };
        const isStream = drained && streamsRequests(method);
        const input = isStream ? readable(call as RequestStream, drained.signal, admit) : readableOne(call.request);
        const output = handler(input, context);
        if (streamsAnswers(method)) {
          const isDownload = !streamsRequests(method) && !isWatch(method);
          const messages = (await output) as Several<object>;
          await this.stream(
            pace && isDownload ? paced(messages, pace, ended.signal) : messages,
            call,
            ended,
            isDownload,
          );
          if (isWatch(method)) drained?.signal.throwIfAborted();
          audit?.succeeded();
          if (this.open.delete(open)) call.end();
        } else {
          const answer = await output;
          audit?.succeeded(answer);
          if (this.open.delete(open)) callback?.(null, withoutUnread(answer, rights));
        }
      } catch (error) {
        // A watch that was ended throws an error of its own. Its caller needs the reason, such as that the replica drains.
        fail(isWatch(method) && drained?.signal.aborted ? drained.signal.reason : error);
      } finally {
        clearTimeout(renewal);
        allowance?.[Symbol.dispose]();
      }
    });
    this.underWay -= 1;
  }

  /** Sends the messages of a stream. A download whose caller takes no message for `readIdleMs` is ended. */
  private async stream(output: Several<object>, call: Wire, ended: Ended, isDownload: boolean): Promise<void> {
    if (isComplete(output)) {
      if (ended.reason !== undefined) throw ended.reason;
      call.write(output);
      return;
    }
    const { signal } = ended;
    const send: Sent = (message) =>
      new Promise((resolve, reject) => {
        if (signal.aborted) reject(signal.reason);
        else if (call.write(message)) resolve();
        else {
          const { readIdleMs } = this.limits;
          const limit = `${readIdleMs} ms without taking a message`;
          const stalled = (): void => reject(new LimitExceededError({ field: "stream", limit }));
          const timer = isDownload ? setTimeout(stalled, readIdleMs) : undefined;
          const leave = (): void => {
            clearTimeout(timer);
            reject(signal.reason);
          };
          signal.addEventListener("abort", leave, { once: true });
          call.once("drain", () => {
            clearTimeout(timer);
            signal.removeEventListener("abort", leave);
            resolve();
          });
        }
      });
    for await (const message of output) await send(message);
  }

  private fail(
    error: unknown,
    method: DescMethod,
    span: RpcSpan,
    facts: Map<string, string>,
    call: Wire,
    callback: UnaryCallback | undefined,
    rights: Rights,
  ): SafeOperationError {
    // A call that has begun no change has changed nothing, whatever went wrong.
    const failure = toSafeOperationError(facts.has("operation_id") ? error : toClientError(error));
    if (failure.reason === "INTERNAL") this.outside.error(error, method.name);
    this.outside.failed(failure, span.traceId);
    span.fail(failure);
    const status = toServiceError(shownError(failure, rights), facts.set("trace_id", span.traceId));
    if (callback) callback(status, null);
    else call.emit("error", status);
    return failure;
  }
}

async function* paced(messages: Several<object>, pace: NonNullable<Allowance["pace"]>, signal: AbortSignal) {
  for await (const message of messages) {
    await pace(message, signal);
    yield message;
  }
}

/** Whether the call has begun a change: `Mutations` then puts the operation into its facts. */
const isChange = ({ facts }: OpenCall): boolean => facts.has("operation_id");
