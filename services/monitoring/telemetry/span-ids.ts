import { randomUUID } from "node:crypto";

interface Ids {
  readonly traceId: string;
  readonly spanId: string;
}

/** The id generator of the SDK. Ids are random, except those of a job's span, which all replicas must agree on. */
class SpanIds {
  private fixed: Ids | undefined;

  /** Gives `ids` to the span that `start` starts synchronously. */
  with<T>(ids: Ids, start: () => T): T {
    this.fixed = ids;
    try {
      return start();
    } finally {
      this.fixed = undefined;
    }
  }

  /** Samplers read the random bits of a trace id, so it must not have the fixed bits of a UUID. */
  generateTraceId(): string {
    return this.fixed?.traceId ?? randomHex() + randomHex();
  }

  generateSpanId(): string {
    return this.fixed?.spanId ?? randomHex();
  }
}

/** 16 random digits. Node buffers the entropy of UUIDs, which makes them cheaper than `randomBytes`. */
function randomHex(): string {
  const uuid = randomUUID();
  return uuid.slice(0, 8) + uuid.slice(-8);
}

export const spanIds = new SpanIds();
