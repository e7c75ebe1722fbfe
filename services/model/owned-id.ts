import { hash } from "node:crypto";

/** A request id, and the identity that chose it; the same id of another identity is another request (I5). */
export interface RequestName {
  readonly requestId: string;
  /** Empty for a caller without a name. */
  readonly identity: string;
}

export const isSameRequest = (left: RequestName, right: RequestName): boolean =>
  left.requestId === right.requestId && left.identity === right.identity;

/**
 * Scopes a caller-chosen id by identity, so that no identity can find or disturb another's requests. Request ids
 * contain no slash, so a scoped key cannot be forged. Anonymous callers share one scope.
 */
export const ownedId = (identity: string, id: string): string =>
  identity === "" ? id : `${hash("sha256", identity, "base64url").slice(0, 22)}/${id}`;

/** The inverse of `ownedId`: strips the identity's prefix, and returns the id that the caller chose. */
export const givenId = (owned: string): string => owned.slice(owned.indexOf("/") + 1);
