import { type Span, type SpanStatus, SpanStatusCode } from "@opentelemetry/api";
import { IORedisInstrumentation } from "@opentelemetry/instrumentation-ioredis";

/** The code at the beginning of a Redis error, such as NOSCRIPT or WRONGTYPE. */
const CODE = /^[A-Z]{2,20}(?= )/;

/**
 * Makes spans of Redis commands with their name, duration, server and error code. Keys and values hold paths and
 * metadata of files, and Redis quotes them in its errors. So neither arguments nor error texts leave the process (I15).
 */
export function redisSpans(): IORedisInstrumentation {
  return new IORedisInstrumentation({
    // Without this, each renewal or subscription outside an operation would be a trace of one span.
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
