import { randomUUID } from "node:crypto";

/**
 * A UUID of version 7 (RFC 9562). It begins with a timestamp, from which a replica can tell that the id is recent and
 * so cannot belong to an old request.
 */
export function newRequestId(): string {
  const time = Date.now().toString(16).padStart(12, "0");
  return `${time.slice(0, 8)}-${time.slice(8)}-7${randomUUID().slice(15)}`;
}
