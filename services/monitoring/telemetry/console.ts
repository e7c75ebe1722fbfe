import type { HrTime } from "@opentelemetry/api";
import type { ReadableSpan, SpanProcessor } from "@opentelemetry/sdk-trace";
import { renderTrace, type TraceSpan } from "./tree.js";

/**
 * The maximum number of unfinished calls whose spans are buffered for printing. Beyond it, the oldest call is dropped.
 */
export const TRACES_MAX = 64;

/** The maximum number of spans kept per call; beyond it the oldest are dropped. A typical operation has 10 to 30. */
export const SPANS_MAX = 500;

/** How long printing waits for spans that end after their call, such as the background release of a lease. */
const STRAGGLERS_MS = 50;

export interface TraceConsoleOptions {
  /** Leaves out calls that run no operation: reads, health checks, watches. */
  readonly operationsOnly?: boolean;
  readonly write?: (text: string) => unknown;
}

interface Trace {
  readonly root: string;
  /** The ids of the spans that have started. They are needed to remove this trace from `TraceConsole.traceOf`. */
  readonly begun: string[];
  readonly finished: TraceSpan[];
  /** How many spans began, dropped ones included. */
  spans: number;
  timer: NodeJS.Timeout | undefined;
}

/** Prints each finished call as a tree of its spans (SAFEFILE_TRACE_CONSOLE). Its memory use is bounded (I14). */
export class TraceConsole implements SpanProcessor {
  /** Traces by the span id of their call, oldest first. */
  private readonly traces = new Map<string, Trace>();
  private readonly traceOf = new Map<string, Trace>();
  private readonly operationsOnly: boolean;
  private readonly write: (text: string) => unknown;

  constructor({ operationsOnly = false, write = (text) => process.stdout.write(text) }: TraceConsoleOptions = {}) {
    this.operationsOnly = operationsOnly;
    this.write = write;
  }

  /** How many spans are held; tests check that this stays bounded. */
  get size(): number {
    return this.traceOf.size;
  }

  onStart(span: ReadableSpan): void {
    const { spanId } = span.spanContext();
    const trace = this.traceFor(span);
    if (trace === undefined) return;
    // Drop the oldest span except the root span at index 0. The root must stay, because its end triggers the printing.
    if (trace.begun.length >= SPANS_MAX) this.traceOf.delete(trace.begun.splice(1, 1)[0]!);
    trace.spans += 1;
    trace.begun.push(spanId);
    this.traceOf.set(spanId, trace);
  }

  onEnd(span: ReadableSpan): void {
    const { spanId } = span.spanContext();
    const trace = this.traceOf.get(spanId);
    if (trace === undefined) return;
    if (trace.finished.length >= SPANS_MAX) trace.finished.shift();
    trace.finished.push(drawn(span));
    if (spanId === trace.root) trace.timer = setTimeout(() => this.print(trace), STRAGGLERS_MS).unref();
  }

  async forceFlush(): Promise<void> {
    for (const trace of [...this.traces.values()]) if (trace.timer !== undefined) this.print(trace);
  }

  async shutdown(): Promise<void> {
    await this.forceFlush();
    for (const trace of [...this.traces.values()]) this.forget(trace);
  }

  /**
   * Returns the trace of `span`, or starts a trace if `span` is the root of a call. Returns undefined if the parent
   * span was already dropped or printed.
   */
  private traceFor(span: ReadableSpan): Trace | undefined {
    const parent = span.parentSpanContext;
    if (parent === undefined || parent.isRemote) return this.begin(span.spanContext().spanId);
    return this.traceOf.get(parent.spanId);
  }

  private begin(root: string): Trace {
    const [oldest] = this.traces.values();
    if (oldest !== undefined && this.traces.size >= TRACES_MAX) this.forget(oldest);
    const trace: Trace = { root, begun: [], finished: [], spans: 0, timer: undefined };
    this.traces.set(root, trace);
    return trace;
  }

  private print(trace: Trace): void {
    this.forget(trace);
    if (this.operationsOnly && !trace.finished.some((span) => "safefile.operation.id" in span.attributes)) return;
    const missing = trace.spans - trace.finished.length;
    const note = missing > 0 ? `… ${missing} spans were not kept, or have not ended\n` : "";
    this.write(`\n${renderTrace(trace.finished)}${note}`);
  }

  private forget(trace: Trace): void {
    clearTimeout(trace.timer);
    this.traces.delete(trace.root);
    for (const spanId of trace.begun) this.traceOf.delete(spanId);
  }
}

function drawn(span: ReadableSpan): TraceSpan {
  const { traceId, spanId } = span.spanContext();
  const { name, attributes, status, parentSpanContext } = span;
  const parentSpanId = parentSpanContext?.spanId ?? "";
  const startNs = nanoseconds(span.startTime);
  const endNs = nanoseconds(span.endTime);
  return { traceId, spanId, parentSpanId, name, startNs, endNs, attributes, status };
}

const nanoseconds = ([seconds, rest]: HrTime): bigint => BigInt(seconds) * 1_000_000_000n + BigInt(Math.round(rest));
