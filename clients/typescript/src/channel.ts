import type { Writable } from "node:stream";
import {
  create,
  type DescMessage,
  type DescMethod,
  type DescMethodBiDiStreaming,
  type DescMethodClientStreaming,
  type DescMethodServerStreaming,
  type DescMethodUnary,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from "@bufbuild/protobuf";
import * as grpc from "@grpc/grpc-js";
import type { ClientOptions } from "./client-options.js";
import type { AnyCall } from "./connection.js";
import { ConnectionPool } from "./connection-pool.js";
import { deferred } from "./deferred.js";
import type { Endpoint } from "./endpoint.js";
import { keepPingingAfterGoAway } from "./keepalive.js";
import { OwnLocks } from "./own-locks.js";
import { refusingOlderReplicas } from "./replica-version.js";
import { Retry, type RetryPolicy } from "./retry.js";
import { type OutcomeName, type ReasonName, SafefileError } from "./safefile-error.js";
import { LinkedAbort, pause } from "./signals.js";
import type { Token } from "./token.js";
import { traced } from "./trace-context.js";

export interface ChannelOptions extends Endpoint, Pick<ClientOptions, "interceptors" | "channelOptions"> {
  /** How many bytes the server may send before the client reads them, on the connection and on each stream. */
  readonly receiveBytes: number;
  readonly retry: RetryPolicy;
  readonly fencingLockIds: readonly string[];
  readonly umask?: number | undefined;
  /** How long a stream may make no progress. */
  readonly idleMsMax: number;
}

/** The settings of one call. */
export interface CallContext {
  readonly deadlineMs: number;
  readonly signal: AbortSignal | undefined;
  /** The request id of a change; its errors then have an outcome. Undefined for a call that changes nothing. */
  readonly requestId: string | undefined;
}

/** The size limit of a received message. It fits a page of 1,000 long paths, and the service sends nothing larger. */
const MESSAGE_BYTES_MAX = 16 * 1024 * 1024;
/**
 * The interval of keepalive pings, and (below) how long to wait for the answer. A dead connection is noticed after the
 * sum of both, even on a stream where the client only listens.
 */
const KEEPALIVE_MS = 30_000;
const KEEPALIVE_ANSWER_MS_MAX = 15_000;
/** The least time between two lookups of a name. With the 30 s of grpc-js, a failover would use old addresses. */
const LOOKUP_MS_MIN = 100;
/** A message that the connection took only after this long has waited for the replica to read. */
const WAITED_MS = 100;
/** How grpc-js begins its message when the request was never sent, or the server refused its stream unread. */
const NEVER_SENT =
  /^(No connection established|Name resolution failed|Getting metadata from plugin failed|Stream refused by server)/;
/**
 * The error reasons after which a change may or may not have committed. Any other reason from the service implies
 * NOT_COMMITTED, unless the error states its own outcome.
 */
const OUTCOME_OPEN: ReadonlySet<string> = new Set<ReasonName>(["OUTCOME_UNKNOWN", "INTERNAL"]);

/** Closes the connection of a client that the program has dropped. */
const dropped = new FinalizationRegistry<ConnectionPool>((pool) => pool.close());

/**
 * The connection to the service. Makes calls by the generated descriptors and turns their errors into SafefileError.
 */
export class Channel {
  readonly idleMsMax: number;
  readonly locks: OwnLocks;
  readonly policy: RetryPolicy;
  readonly #pool: ConnectionPool;
  readonly #given: ChannelOptions;
  readonly #token: Token | undefined;
  /** The options of every call, with the token if there is one. */
  readonly #options: grpc.CallOptions;
  readonly #closing = new LinkedAbort();
  /** The open watches and downloads, which end when the client is closed. */
  readonly #lasting = new Set<AnyCall>();
  /** The default umask of changes. */
  readonly umask: number | undefined;
  #drained: Promise<void> | undefined;

  constructor(given: ChannelOptions) {
    const { interceptors = [], channelOptions, fencingLockIds, umask, ...options } = given;
    this.umask = umask;
    const { isDirect, serverName, token, receiveBytes, retry, idleMsMax, ...endpoint } = options;
    this.idleMsMax = idleMsMax;
    this.locks = new OwnLocks(fencingLockIds);
    this.#given = given;
    this.policy = retry;
    this.#token = token;
    this.#options = {
      interceptors: [...interceptors, refusingOlderReplicas],
      ...(token && { credentials: token.credentials }),
    };
    keepPingingAfterGoAway("client");
    this.#pool = new ConnectionPool(endpoint, {
      "grpc.max_receive_message_length": MESSAGE_BYTES_MAX,
      "grpc-node.flow_control_window": receiveBytes,
      "grpc.keepalive_time_ms": KEEPALIVE_MS,
      "grpc.keepalive_timeout_ms": KEEPALIVE_ANSWER_MS_MAX,
      "grpc.initial_reconnect_backoff_ms": retry.backoffMsMin,
      "grpc.max_reconnect_backoff_ms": Math.max(retry.backoffMsMin, retry.backoffMsMax),
      "grpc.dns_min_time_between_resolutions_ms": LOOKUP_MS_MIN,
      // By default, the clients of one process share a connection, and so its limits.
      "grpc.use_local_subchannel_pool": 1,
      // Turn off channelz. It counts every call and message for a debugging service that this client does not offer.
      "grpc.enable_channelz": 0,
      // `Retry` does the retrying, because it knows request ids and outcomes. gRPC's own retries would buffer a second
      // copy of every upload.
      "grpc.enable_retries": 0,
      // Ignore grpc_proxy, https_proxy and http_proxy. Through a proxy, a loopback address would reach the proxy's
      // machine.
      ...(isDirect ? { "grpc.enable_http_proxy": 0 } : {}),
      ...(serverName === undefined
        ? {}
        : { "grpc.ssl_target_name_override": serverName, "grpc.default_authority": serverName }),
      ...channelOptions,
    });
    dropped.register(this, this.#pool, this);
  }

  close(): void {
    dropped.unregister(this);
    const error = closed(undefined);
    this.#drained ??= this.#pool.drained();
    this.#closing.abort(error);
    for (const call of this.#lasting) call.call?.cancelWithStatus(error.code, error.message);
    this.#pool.close();
  }

  /**
   * Makes one more call after `close`, on a connection of its own, once the calls under way have finished. It sends
   * nothing if those outlast the deadline.
   */
  async afterClose<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    deadlineMs: number,
  ): Promise<void> {
    const drained = new AbortController();
    void this.#drained?.then(() => drained.abort());
    await pause(deadlineMs, drained.signal);
    if (!drained.signal.aborted) return;
    const last = new Channel({ ...this.#given, retry: { ...this.policy, attemptsMax: 1 } });
    await last
      .unary(method, request, { deadlineMs, signal: undefined, requestId: undefined })
      .finally(() => last.close());
  }

  /** Aborted when the client is closed. */
  get closing(): AbortSignal {
    return this.#closing.signal;
  }

  get isClosed(): boolean {
    return this.closing.aborted;
  }

  /**
   * Starts a call, or throws a SafefileError if the client is closed. That can happen during the pause before a retry,
   * and grpc-js would then throw a plain Error.
   */
  #begin<O extends DescMessage, C extends AnyCall>(
    method: DescMethod & { readonly output: O },
    begin: (client: grpc.Client, decode: (bytes: Buffer) => MessageShape<O>) => C,
    isWatch = false,
  ): C {
    if (this.isClosed) throw closed(undefined);
    const failover = this.#pool.pick(pathOf(method), isWatch);
    const decode = (bytes: Buffer): MessageShape<O> => {
      failover.heard(call);
      return fromBinary<O>(method.output, bytes);
    };
    const call: C = failover.call((client) => withoutStack(() => begin(client, decode)));
    return call;
  }

  /** Takes the progress of a stream as a sign of life. On a slow link, a health check waits behind its messages. */
  #heedWrites(call: AnyCall & Pick<Writable, "_write">): void {
    const write = call._write.bind(call);
    call._write = (message, encoding, done) => {
      const startMs = performance.now();
      write(message, encoding, (error) => {
        if (!error && performance.now() - startMs >= WAITED_MS) this.#pool.first.heard(call);
        done(error);
      });
    };
  }

  /** Makes a unary call, and repeats it while the service is UNAVAILABLE. */
  async unary<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    request: MessageInitShape<I>,
    context: CallContext,
  ): Promise<MessageShape<O>> {
    const message = create(method.input, request);
    const endMs = performance.now() + context.deadlineMs;
    const retry = this.retry();
    for (;;) {
      try {
        return await this.once(method, message, endMs, context);
      } catch (failure) {
        await retry.after(this.locks.noticed(failure), context.signal, endMs);
      }
    }
  }

  /**
   * Runs `attempt` with retries. It must not hand data to the application, or a retry would deliver that data twice.
   */
  async repeated<T>(
    signal: AbortSignal | undefined,
    attempt: () => Promise<T>,
    policy?: Partial<RetryPolicy>,
  ): Promise<T> {
    const retry = this.retry(policy);
    for (;;) {
      try {
        return await attempt();
      } catch (failure) {
        await retry.after(failure, signal);
      }
    }
  }

  /** Creates the retry state for a call that runs its own retry loop. */
  retry(policy?: Partial<RetryPolicy>): Retry {
    return new Retry(policy ? { ...this.policy, ...policy } : this.policy, this.#token, this.#pool.first, this.closing);
  }

  /** Lets `close` end this call. */
  untilClosed<C extends AnyCall>(call: C): C {
    this.#lasting.add(call);
    call.on("status", () => this.#lasting.delete(call));
    return call;
  }

  /** `isWatch` says that the call stays open until one side ends it. */
  serverStream<I extends DescMessage, O extends DescMessage>(
    method: DescMethodServerStreaming<I, O>,
    request: MessageInitShape<I>,
    isWatch = false,
  ): grpc.ClientReadableStream<MessageShape<O>> {
    const begin = (client: grpc.Client, decode: (bytes: Buffer) => MessageShape<O>) =>
      client.makeServerStreamRequest(
        pathOf(method),
        (message: MessageShape<I>) => view(toBinary(method.input, message)),
        decode,
        create(method.input, request),
        traced(),
        this.#options,
      );
    return this.#begin(method, begin, isWatch);
  }

  /**
   * Opens a client stream. `encode` turns a frame into bytes, so that a large chunk is not copied into a message first.
   */
  clientStream<F, I extends DescMessage, O extends DescMessage>(
    method: DescMethodClientStreaming<I, O>,
    encode: (frame: F) => Buffer,
  ): { readonly call: grpc.ClientWritableStream<F>; readonly response: Promise<MessageShape<O>> } {
    const { promise: response, resolve, reject } = deferred<MessageShape<O>>();
    const call = this.#begin(method, (client, decode) =>
      client.makeClientStreamRequest(
        pathOf(method),
        encode,
        decode,
        traced(),
        this.#options,
        (error: grpc.ServiceError | null, message?: MessageShape<O>) => {
          if (error !== null) reject(error);
          else resolve(message!);
        },
      ),
    );
    // The caller may await the answer only after it has sent everything. Until then a rejection must not count as
    // unhandled.
    response.catch(() => undefined);
    this.#heedWrites(call);
    return { call, response };
  }

  /** Opens a stream with messages both ways. The caller must listen for its errors. */
  duplexStream<I extends DescMessage, O extends DescMessage>(
    method: DescMethodBiDiStreaming<I, O>,
    encode = (message: MessageShape<I>): Uint8Array => toBinary(method.input, message),
  ): grpc.ClientDuplexStream<MessageShape<I>, MessageShape<O>> {
    const call = this.#begin(method, (client, decode) =>
      client.makeBidiStreamRequest(
        pathOf(method),
        (message: MessageShape<I>) => view(encode(message)),
        decode,
        traced(),
        this.#options,
      ),
    );
    this.#heedWrites(call);
    return call;
  }

  /**
   * Fails over to another replica. For a stream that reported UNAVAILABLE inside a message, and not as its gRPC status.
   */
  leave(call: AnyCall): void {
    this.#pool.leave(call);
  }

  /** Makes one attempt of a unary call. `endMs` is its deadline by `performance.now()`. */
  once<I extends DescMessage, O extends DescMessage>(
    method: DescMethodUnary<I, O>,
    message: MessageShape<I>,
    endMs: number,
    { signal, requestId }: Omit<CallContext, "deadlineMs">,
  ): Promise<MessageShape<O>> {
    return new Promise((resolve, reject) => {
      if (signal?.aborted) {
        reject(cancelled(signal, requestId, "NOT_COMMITTED"));
        return;
      }
      if (this.isClosed) {
        reject(closed(requestId));
        return;
      }
      const leftMs = endMs - performance.now();
      const call = this.#begin(method, (client, decode) =>
        client.makeUnaryRequest(
          pathOf(method),
          (request: MessageShape<I>) => view(toBinary(method.input, request)),
          decode,
          message,
          traced(),
          { ...this.#options, deadline: Date.now() + Math.max(0, leftMs) },
          (error: grpc.ServiceError | null, answer?: MessageShape<O>) => {
            signal?.removeEventListener("abort", abort);
            if (error === null) resolve(answer!);
            else if (signal?.aborted && error.code === grpc.status.CANCELLED) {
              reject(cancelled(signal, requestId, "UNKNOWN"));
            } else reject(failed(error, requestId));
          },
        ),
      );
      const abort = () => call.cancel();
      signal?.addEventListener("abort", abort, { once: true });
    });
  }
}

/**
 * Converts a gRPC error to a SafefileError. For a change, it also sets the outcome if the service gave none. The
 * outcome is NOT_COMMITTED if the request was never sent, the RPC is unimplemented, or the service rejected the request
 * or the caller. Otherwise it is the value of `unanswered`.
 */
export function failed(
  error: grpc.ServiceError,
  requestId: string | undefined,
  unanswered: OutcomeName = "UNKNOWN",
): SafefileError {
  const found = SafefileError.fromCall(error);
  if (requestId === undefined) return found;
  const said = found.reason !== undefined && !OUTCOME_OPEN.has(found.reason);
  const refused = said || neverBegan(error) || error.code === grpc.status.UNAUTHENTICATED;
  // The refused answer of an older replica may have been the result, even before the last message of an upload.
  const open = error.code === grpc.status.FAILED_PRECONDITION ? "UNKNOWN" : unanswered;
  const outcome = found.outcome ?? (refused ? "NOT_COMMITTED" : open);
  return found.with({ outcome, metadata: { request_id: requestId } });
}

/** Whether the service certainly did nothing: the call was never sent, or the server does not implement the RPC. */
export function neverBegan(error: grpc.ServiceError): boolean {
  return NEVER_SENT.test(error.details ?? "") || error.code === grpc.status.UNIMPLEMENTED;
}

/** The error of a call that the caller's signal ended. */
export function cancelled(
  signal: AbortSignal,
  requestId: string | undefined,
  outcome: OutcomeName | undefined,
): SafefileError {
  return new SafefileError(grpc.status.CANCELLED, "The call was cancelled.", {
    cause: signal.reason,
    ...(requestId === undefined ? {} : { outcome, metadata: { request_id: requestId } }),
  });
}

/** The error of a call on a closed client. Nothing was sent. */
export function closed(requestId: string | undefined): SafefileError {
  return new SafefileError(grpc.status.CANCELLED, "The client was closed.", {
    ...(requestId === undefined ? {} : { outcome: "NOT_COMMITTED", metadata: { request_id: requestId } }),
  });
}

/** Whether the error comes from grpc-js, and not from the code that fed or read the stream. */
export function isServiceError(error: unknown): error is grpc.ServiceError {
  return error instanceof Error && "code" in error && typeof error.code === "number" && "metadata" in error;
}

/**
 * Suppresses the stack trace that grpc-js records for every call. It costs a tenth of a small call's time, and shows
 * only this file.
 */
function withoutStack<T>(call: () => T): T {
  const { stackTraceLimit } = Error;
  // `Reflect.set` does not throw where a program has frozen `Error`.
  Reflect.set(Error, "stackTraceLimit", 0);
  try {
    return call();
  } finally {
    Reflect.set(Error, "stackTraceLimit", stackTraceLimit);
  }
}

function pathOf(method: DescMethod): string {
  return `/${method.parent.typeName}/${method.name}`;
}

/** The same bytes as a Buffer, without a copy. */
function view(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}
