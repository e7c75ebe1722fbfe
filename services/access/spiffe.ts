import type { Caller } from "./caller.js";

const CHARS_MAX = 2048;
/** The most path segments in a SPIFFE ID. Each segment yields a group, so this also bounds a caller's groups. */
const LEVELS_MAX = 32;
/** The trust domain and at least one path segment. An ID without a path names a CA, not a workload. */
const SPIFFE_ID = /^spiffe:\/\/[a-z0-9._-]{1,255}(?:\/[A-Za-z0-9._-]+)+$/;

/**
 * The caller that a SPIFFE ID identifies; undefined for any other text. SPIFFE's grammar has one form per ID, so no
 * normalization is needed. Each prefix of the ID becomes a group, so that a policy can address all workloads of a
 * namespace or trust domain.
 */
export function callerOfSpiffeId(id: string): Caller | undefined {
  if (id.length > CHARS_MAX || !SPIFFE_ID.test(id)) return undefined;
  const [, , domain, ...levels] = id.split("/");
  if (levels.length > LEVELS_MAX || levels.some((level) => level === "." || level === "..")) return undefined;
  const groups = levels.map((_, at) => ["spiffe:/", domain, ...levels.slice(0, at)].join("/"));
  return { identity: id, groups };
}
