import type { RpcSpan } from "../../monitoring/telemetry/rpc.js";

const ATTRIBUTES = Object.entries({
  requestId: "safefile.request.id",
  lockId: "safefile.lock.id",
  restoreId: "safefile.job.id",
  captureId: "safefile.job.id",
  jobId: "safefile.job.id",
} as const);
/** The fields with nested messages that may also contain the ids in `ATTRIBUTES`. */
const NESTED = ["options", "lock", "capture", "job"];
/**
 * The length to which an id is truncated in a span. The request is not validated yet, so its ids may have any length.
 */
const ID_CHARS_MAX = 128;

/** Copies the request, lock and job ids of a request or an answer to the span of its call. */
export function traceIdsIn(span: RpcSpan, message: unknown): void {
  if (span.spanId === "" || typeof message !== "object" || message === null) return;
  const fields = message as Record<string, unknown>;
  for (const [field, attribute] of ATTRIBUTES) {
    const id = fields[field];
    if (typeof id === "string" && id !== "") span.set({ [attribute]: id.slice(0, ID_CHARS_MAX) });
  }
  for (const field of NESTED) traceIdsIn(span, fields[field]);
}
