import {
  ProxyTracerProvider,
  type Span,
  type SpanStatus,
  SpanStatusCode,
  type Tracer,
  trace,
} from "@opentelemetry/api";
import { IORedisInstrumentation } from "@opentelemetry/instrumentation-ioredis";

/** The code at the beginning of a Redis error, such as NOSCRIPT or WRONGTYPE. */
const CODE = /^[A-Z]{2,20}(?= )/;

/**
 * The maximum number of Redis commands traced below one parent span. A write sends only a few commands, but a job or a
 * listing may send millions.
 */
const COMMANDS_PER_SPAN_MAX = 16;

/** A no-op tracer: a `ProxyTracerProvider` without a delegate records nothing. */
const NO_TRACER = new ProxyTracerProvider().getTracer("none");
const commandsOf = new WeakMap<Span, number>();

/**
 * Traces a command only below a span that is still open. Timers and loops inherit the context of the call that started
 * them, so their commands would otherwise join its trace for as long as they run.
 */
class RedisInstrumentation extends IORedisInstrumentation {
  /** The base class reads this getter once per command, so returning NO_TRACER suppresses that command's span. */
  protected override get tracer(): Tracer {
    const parent = trace.getActiveSpan();
    if (!parent?.isRecording()) return NO_TRACER;
    const commands = (commandsOf.get(parent) ?? 0) + 1;
    commandsOf.set(parent, commands);
    if (commands <= COMMANDS_PER_SPAN_MAX) return super.tracer;
    parent.setAttribute("safefile.redis.untraced", commands - COMMANDS_PER_SPAN_MAX);
    return NO_TRACER;
  }
}

/**
 * Makes spans of Redis commands with their name, duration, server and error code. Keys and values hold paths and
 * metadata of files, and Redis quotes them in its errors. So neither arguments nor error texts leave the process (I15).
 */
export function redisSpans(): IORedisInstrumentation {
  return new RedisInstrumentation({
    // Without this, each lease renewal or subscription outside an operation would be a trace of one span.
    requireParentSpan: true,
    dbStatementSerializer: (command) => String(command),
    requestHook: redactErrors,
  });
}

function redactErrors(span: Span): void {
  const setStatus = span.setStatus.bind(span);
  span.setStatus = ({ code, message }: SpanStatus) =>
    setStatus(code === SpanStatusCode.ERROR ? { code, message: CODE.exec(message ?? "")?.[0] ?? "FAILED" } : { code });
  span.recordException = () => undefined;
}
