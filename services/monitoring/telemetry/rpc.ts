import { randomUUID } from "node:crypto";
import {
  type Context,
  context,
  propagation,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
} from "@opentelemetry/api";
import { called } from "./calls.js";
import { nowMs } from "./clock.js";
import { reasonOf, statusOf } from "./reason.js";
import { isTraced } from "./register.js";
import type { OwnAttributes } from "./stage-span.js";

/** The headers of a call. They are gRPC metadata, but only `api/` may import gRPC. */
export interface Carrier {
  get(key: string): string | undefined;
}

export interface Rpc {
  /** Full name of the service: `safefile.v1.FileOpsService`. */
  readonly service: string;
  readonly method: string;
}

export interface RpcSpan {
  /** 32 hex digits, not all zero. The caller's trace id if it sent one. */
  readonly traceId: string;
  /** 16 hex digits; empty when the call is not traced. */
  readonly spanId: string;
  /** Adds attributes to the span. They must not hold paths, labels or content (I15). */
  set(attributes: OwnAttributes): void;
  /** Marks the call as failed, for handlers that report a failure without throwing. */
  fail(error: unknown): void;
}

/** Statuses that count as faults of the server. The others mean that the request cannot be met as it is. */
const FAULTS = new Set(["UNKNOWN", "DEADLINE_EXCEEDED", "UNIMPLEMENTED", "INTERNAL", "UNAVAILABLE", "DATA_LOSS"]);

/** The header of W3C trace context, version 00. Ids of only zeros are invalid. */
const TRACEPARENT = /^00-(?!0{32})([0-9a-f]{32})-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;

const tracer = trace.getTracer("safefile");

/**
 * Counts one call, and runs it in a span below the caller's if it is sampled. It ends with the promise of `call`, which
 * for a stream must last as long as the stream. An error that `call` throws marks it as failed and is thrown again.
 */
export async function traced<T>(carrier: Carrier, rpc: Rpc, call: (span: RpcSpan) => Promise<T>): Promise<T> {
  const sampled = isTraced ? sample(carrier, rpc) : undefined;
  const measured = new MeasuredCall(carrier, rpc, sampled && trace.getSpan(sampled));
  // A watch has no stages, and the polling that it starts serves all watchers of the replica.
  const hasChildren = sampled && !rpc.method.startsWith("Watch");
  try {
    return await (hasChildren ? context.with(sampled, call, undefined, measured) : call(measured));
  } catch (error) {
    measured.fail(error);
    throw error;
  } finally {
    measured.end();
  }
}

/** The context with the call's span. A call that is not sampled gets none, so that its stages make no spans at all. */
function sample(carrier: Carrier, { service, method }: Rpc): Context | undefined {
  const name = `${service}/${method}`;
  const parent = callerOf(carrier);
  const attributes = { "rpc.system.name": "grpc", "rpc.method": name };
  const span = tracer.startSpan(name, { kind: SpanKind.SERVER, attributes, startTime: nowMs() }, parent);
  return span.isRecording() ? trace.setSpan(parent, span) : undefined;
}

class MeasuredCall implements RpcSpan {
  readonly spanId: string;
  private id: string | undefined;
  private readonly startMs = performance.now();
  private status = "OK";

  constructor(
    private readonly carrier: Carrier,
    private readonly rpc: Rpc,
    private readonly span: Span | undefined,
  ) {
    this.spanId = span?.spanContext().spanId ?? "";
    this.id = span?.spanContext().traceId;
  }

  /** Made on demand where there is no span: changes need it, reads rarely. */
  get traceId(): string {
    this.id ??= traceIdOf(this.carrier);
    return this.id;
  }

  set(attributes: OwnAttributes): void {
    this.span?.setAttributes(attributes);
  }

  /**
   * Records the first failure immediately, not in `end`, because the handler may hang on the volume after the call was
   * answered.
   */
  fail(error: unknown): void {
    const status = statusOf(error);
    const reason = reasonOf(error);
    if (this.status !== "OK" || status === "OK") return;
    this.status = status;
    this.count(error);
    this.span?.setAttribute("error.type", reason);
    if (FAULTS.has(status)) this.span?.setStatus({ code: SpanStatusCode.ERROR, message: reason });
  }

  end(): void {
    if (this.status === "OK") this.count(undefined);
    // The second name is deprecated in the semantic conventions. Queries written for version 0.4.0 use it.
    this.span?.setAttributes({ "rpc.status_code": this.status, "rpc.response.status_code": this.status }).end(nowMs());
  }

  private count(error: unknown): void {
    called(this.rpc.service, this.rpc.method, performance.now() - this.startMs, error);
  }
}

function callerOf(carrier: Carrier): Context {
  // The propagators read headers by name and never ask for a list of them.
  return propagation.extract(ROOT_CONTEXT, carrier, { get: (from, key) => from.get(key), keys: () => [] });
}

/** The caller's trace id or a new one. It is made from a UUID, which is never zero and cheap to get in Node. */
const traceIdOf = (carrier: Carrier): string =>
  TRACEPARENT.exec(carrier.get("traceparent") ?? "")?.[1] ?? randomUUID().replaceAll("-", "");
