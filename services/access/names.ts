import { isInOneSpelling } from "./spelling.js";
import { callerOfSpiffeId } from "./spiffe.js";

// Validates the identities and groups that policies and `identityFile` mention. A malformed name would match no caller,
// so a rule about it would silently have no effect.

/**
 * A name defined in `identityFile`. It has no `/` or `:`, so it cannot collide with a name from a JWT or a certificate.
 */
export const OWN_NAME = /^[A-Za-z0-9][A-Za-z0-9._-]{0,62}$/;
/** Matches `<issuer>/<subject or group>`. */
const ISSUED = /^([^/]+)\/(.+)$/s;

/** Whether a caller can have this identity. */
export function isIdentity(text: string): boolean {
  const [, source, name = ""] = /^([a-z]+):(.+)$/s.exec(text) ?? [];
  if (source === "spiffe") return callerOfSpiffeId(text) !== undefined;
  if (source === "dns") return /^[a-z0-9_.-]+$/.test(name);
  if (source === "token") return OWN_NAME.test(name);
  if (source === "cn") return isInOneSpelling(name);
  return source === "jwt" && isIssued(name);
}

/** Whether a caller can be in this group. */
export const isGroup = (text: string): boolean =>
  text.startsWith("spiffe:") ? callerOfSpiffeId(`${text}/x`) !== undefined : OWN_NAME.test(text) || isIssued(text);

function isIssued(text: string): boolean {
  const [, issuer = "", name = ""] = ISSUED.exec(text) ?? [];
  return OWN_NAME.test(issuer) && isInOneSpelling(name);
}
