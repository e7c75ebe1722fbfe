import { randomUUID } from "node:crypto";

interface Ids {
  readonly traceId: string;
  readonly spanId: string;
}

/**
 * The id generator for the OpenTelemetry SDK. Ids are random, except for the span of a job. Another replica may take
 * the job over, and must then continue the span with the same ids.
 */
class SpanIds {
  private fixed: Ids | undefined;

  /** Calls `start`, which must start a span synchronously. That span gets `ids`. */
  with<T>(ids: Ids, start: () => T): T {
    this.fixed = ids;
    try {
      return start();
    } finally {
      this.fixed = undefined;
    }
  }

  /** Returns 32 hex digits. A plain UUID would not do: samplers assume random bits, and a UUID has some fixed bits. */
  generateTraceId(): string {
    return this.fixed?.traceId ?? randomHex() + randomHex();
  }

  generateSpanId(): string {
    return this.fixed?.spanId ?? randomHex();
  }
}

/**
 * Returns 16 random hex digits, cut from a UUID. Node buffers entropy for UUIDs, so this is cheaper than `randomBytes`.
 */
function randomHex(): string {
  const uuid = randomUUID();
  return uuid.slice(0, 8) + uuid.slice(-8);
}

export const spanIds = new SpanIds();
