import { randomUUID } from "node:crypto";
import {
  type Context,
  context,
  type HrTime,
  propagation,
  ROOT_CONTEXT,
  type Span,
  SpanKind,
  SpanStatusCode,
  trace,
} from "@opentelemetry/api";
import type { Arrival } from "../../admission/arrivals.js";
import { queueWaits } from "../../model/async/queue-waits.js";
import { CallPhases } from "./call-phases.js";
import { called, type Rpc } from "./calls.js";
import { spanTime } from "./clock.js";
import { failureAttributesOf } from "./reason.js";
import { isTraced } from "./register.js";
import type { OwnAttributes } from "./stage-span.js";
import { startWaitSpan } from "./wait-span.js";

/** The headers of a call. This interface stands in for gRPC's `Metadata`, because only `api/` may import gRPC. */
export interface Carrier {
  get(key: string): string | undefined;
  /** Undefined for a call of the console, and while telemetry is off. */
  readonly arrival?: Arrival | undefined;
}

export interface RpcSpan {
  /** 32 hex digits, not all zero. The caller's trace id if it sent one. */
  readonly traceId: string;
  /** 16 hex digits; empty when the call is not traced. */
  readonly spanId: string;
  /** Undefined when the call is not traced, and for a watch. */
  readonly phases: CallPhases | undefined;
  /** Adds attributes to the span. They must not hold paths, labels or content (I15). */
  set(attributes: OwnAttributes): void;
  /** Marks the call as failed, for handlers that report a failure without throwing. */
  fail(error: unknown): void;
}

/** The header of W3C trace context, version 00. Ids of only zeros are invalid. */
const TRACEPARENT = /^00-(?!0{32})([0-9a-f]{32})-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}$/;

const AUTHORITY = /^\[?([\w.:-]{1,253}?)\]?(?::(\d{1,5}))?$/;

const tracer = trace.getTracer("safefile");
if (isTraced) queueWaits.subscribe(startWaitSpan);

/**
 * Runs one RPC, and records its metrics. If the RPC is sampled, it gets a span, as a child of the caller's span. The
 * span ends when the promise of `call` settles, so for a stream that promise must last as long as the stream. If `call`
 * throws, the RPC is marked as failed and the error is rethrown.
 */
export async function traced<T>(carrier: Carrier, rpc: Rpc, call: (span: RpcSpan) => Promise<T>): Promise<T> {
  const startTime = isTraced ? spanTime(carrier.arrival?.atMs) : undefined;
  const sampled = startTime && sample(carrier, rpc, startTime);
  // Do not make the span of a watch RPC the active span. A watch may start a polling loop that all watchers share, and
  // the spans of that loop would then all appear in this one call's trace.
  const hasChildren = sampled && !rpc.isWatch;
  const phases = hasChildren ? new CallPhases(sampled, startTime) : undefined;
  const measured = new MeasuredCall(carrier, rpc, sampled && trace.getSpan(sampled), phases);
  try {
    return await (hasChildren ? context.with(sampled, call, undefined, measured) : call(measured));
  } catch (error) {
    measured.fail(error);
    throw error;
  } finally {
    measured.end();
  }
}

/**
 * Starts the call's span, and returns a context with it. Returns undefined if the call is not sampled, so that no child
 * spans are created either.
 */
function sample(carrier: Carrier, { service, method }: Rpc, startTime: HrTime): Context | undefined {
  const name = `${service}/${method}`;
  const parent = callerOf(carrier);
  const [, host, port] = AUTHORITY.exec(carrier.arrival?.authority ?? "") ?? [];
  const attributes = {
    "rpc.system.name": "grpc",
    "rpc.method": name,
    ...(host && { "server.address": host }),
    ...(port && { "server.port": Number(port) }),
  };
  const span = tracer.startSpan(name, { kind: SpanKind.SERVER, attributes, startTime }, parent);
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
    readonly phases: CallPhases | undefined,
  ) {
    this.spanId = span?.spanContext().spanId ?? "";
    this.id = span?.spanContext().traceId;
  }

  /** The trace id. Without a span it is computed lazily, because writes need it but most reads do not. */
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
    const attributes = failureAttributesOf(error);
    const { "rpc.status_code": status, "safefile.reason": reason } = attributes;
    if (this.status !== "OK" || status === "OK") return;
    this.status = status;
    this.count(error);
    this.span?.setAttributes(attributes);
    if ("error.type" in attributes) this.span?.setStatus({ code: SpanStatusCode.ERROR, message: reason });
  }

  end(): void {
    if (this.status === "OK") this.count(undefined);
    this.span?.setAttribute("rpc.status_code", this.status).end(this.phases?.end() ?? spanTime());
  }

  private count(error: unknown): void {
    const { startMs } = this;
    called(this.rpc, performance.now() - startMs, error, startMs - (this.carrier.arrival?.atMs ?? startMs));
  }
}

function callerOf(carrier: Carrier): Context {
  // `keys` can be empty, because the propagators only read headers by name.
  return propagation.extract(ROOT_CONTEXT, carrier, { get: (from, key) => from.get(key), keys: () => [] });
}

/** The caller's trace id or a new one. A new id is made from a UUID, which is never zero and cheap to get in Node. */
const traceIdOf = (carrier: Carrier): string =>
  TRACEPARENT.exec(carrier.get("traceparent") ?? "")?.[1] ?? randomUUID().replaceAll("-", "");
