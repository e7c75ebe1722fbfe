import { hash } from "node:crypto";

/**
 * Identifies a request for idempotent retries (I5). `identity` is the authenticated caller. If two callers use the same
 * `requestId`, they make two different requests.
 */
export interface RequestName {
  readonly requestId: string;
  /** Empty for a caller without a name. */
  readonly identity: string;
}

export const isSameRequest = (left: RequestName, right: RequestName): boolean =>
  left.requestId === right.requestId && left.identity === right.identity;

/**
 * Prefixes a caller-chosen id with a hash of the caller's identity and a slash, so that the ids of different callers
 * cannot collide. The ids of anonymous callers get no prefix. They cannot imitate a prefixed id, because a request id
 * must not contain a slash.
 */
export const ownedId = (identity: string, id: string): string =>
  identity === "" ? id : `${hash("sha256", identity, "base64url").slice(0, 22)}/${id}`;

/** The inverse of `ownedId`: strips the identity's prefix, and returns the id that the caller chose. */
export const givenId = (owned: string): string => owned.slice(owned.indexOf("/") + 1);
