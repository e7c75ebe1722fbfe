import { randomUUID } from "node:crypto";

/**
 * Returns a new idempotency key: a UUID of version 7 (RFC 9562), which begins with a timestamp. If the timestamp is
 * later than those of all stored ids, a replica knows that the request is no retry, and saves a lookup in Redis.
 */
export function newRequestId(): string {
  const time = Date.now().toString(16).padStart(12, "0");
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
}
