/**
 * Protection against cross-site requests. Any page in a browser can use that browser's network access and client
 * certificate; these rules keep other sites from using them against the console.
 */
import type { IncomingMessage } from "node:http";
import { isIP } from "node:net";
import { TLSSocket } from "node:tls";

const CONTENT_SECURITY_POLICY = [
  "default-src 'none'",
  ...["script-src", "style-src", "img-src", "connect-src"].map((source) => `${source} 'self'`),
  "base-uri 'none'",
  "form-action 'none'",
  "frame-ancestors 'none'",
  // Require Trusted Types but allow no policy. The browser then refuses to parse any string as HTML, even if the
  // console has a bug.
  "require-trusted-types-for 'script'",
  "trusted-types 'none'",
].join("; ");

/** The headers of every answer. */
export const SAFE_HEADERS = new Map([
  ["content-security-policy", CONTENT_SECURITY_POLICY],
  ["cross-origin-opener-policy", "same-origin"],
  ["cross-origin-resource-policy", "same-origin"],
  ["referrer-policy", "same-origin"],
  ["x-content-type-options", "nosniff"],
  ["cache-control", "no-store"],
]);

/**
 * Whether the Host header names this server. This defeats DNS rebinding, in which another site points its own host name
 * at this server's address.
 */
export function hasKnownHost({ headers, socket }: IncomingMessage, names: readonly string[]): boolean {
  const [, v6, name = ""] = /^(?:\[(.+)\]|(\w[\w.-]*?)\.?)(?::\d+)?$/.exec(headers.host?.toLowerCase() ?? "") ?? [];
  if (isIP(v6 ?? name) !== 0 || name === "localhost" || names.includes(name)) return true;
  return name !== "" && socket instanceof TLSSocket && socket.getX509Certificate()?.checkHost(name) !== undefined;
}

/** Whether a call comes from the console itself, or from a program that is no browser. */
export function isSameOrigin({ headers }: IncomingMessage): boolean {
  const site = headers["sec-fetch-site"];
  if (site !== undefined) return site === "same-origin";
  // Fall back to Origin, because over plain HTTP, browsers send Sec-Fetch-Site only to loopback addresses.
  return headers.origin === undefined || URL.parse(headers.origin)?.host === headers.host;
}
