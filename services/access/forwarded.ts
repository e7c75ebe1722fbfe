import { UnauthenticatedError } from "../errors/index.js";
import type { Caller } from "./caller.js";
import { callerOfSpiffeId } from "./spiffe.js";

/** The header in which Envoy, and so Istio, says whose certificate it has verified. */
export const FORWARDED_HEADER = "x-forwarded-client-cert";

/**
 * Matches one field, such as `URI=spiffe://acme.example/ns/ci` or `Subject="CN=alice,O=Acme"`. The header has one
 * comma-separated *element* per proxy, and an element consists of such fields.
 */
const FIELD = /([A-Za-z]+)=("(?:[^"\\]|\\.)*"|[^";]*)(?:;|$)/y;

/** The caller that the proxy in front names. Throws UnauthenticatedError when the header names none, or several. */
export function callerOfForwarded(header: string | undefined): Caller {
  if (header === undefined)
    throw new UnauthenticatedError({
      problem: "missing",
      what: `The proxy in front of the server named no caller: the header ${FORWARDED_HEADER} is missing`,
      advice: "call through the proxy with a client certificate, or send a token",
    });
  const uris = fieldsOf(lastElementOf(header))
    .filter(({ key }) => key === "uri")
    .map(({ value }) => value);
  const caller = uris.length === 1 ? callerOfSpiffeId(uris[0] as string) : undefined;
  if (caller) return caller;
  throw new UnauthenticatedError({
    problem: "malformed",
    what: `The last element of the header ${FORWARDED_HEADER} does not have exactly one URI that is a SPIFFE ID`,
    advice: "use a client certificate with one, or send a token",
  });
}

/**
 * Returns the last element, which the nearest proxy has appended. The text before it may be forged by the caller. An
 * unclosed quotation mark there would mislead a forward parser, so this function scans backwards.
 */
function lastElementOf(header: string): string {
  let isQuoted = false;
  for (let at = header.length - 1; at >= 0; at -= 1) {
    if (header[at] === "," && !isQuoted) return header.slice(at + 1).trim();
    if (header[at] !== '"') continue;
    let escapes = 0;
    while (header[at - escapes - 1] === "\\") escapes += 1;
    if (escapes % 2 === 0) isQuoted = !isQuoted;
  }
  return header.trim();
}

/** The fields of an element; none when it is malformed. */
function fieldsOf(element: string): { readonly key: string; readonly value: string }[] {
  const fields: { key: string; value: string }[] = [];
  for (let at = 0; at < element.length; at = FIELD.lastIndex) {
    FIELD.lastIndex = at;
    const [, key, value = ""] = FIELD.exec(element) ?? [];
    if (key === undefined) return [];
    fields.push({ key: key.toLowerCase(), value: value.replace(/^"(.*)"$/s, "$1") });
  }
  return fields;
}
