import { UnauthenticatedError } from "../errors/index.js";
import type { Caller } from "./caller.js";
import { isInOneSpelling } from "./spelling.js";
import { callerOfSpiffeId } from "./spiffe.js";

/** A client certificate that TLS has verified, in the form in which Node gives it. */
export interface Certificate {
  readonly subject: { readonly CN?: string | readonly string[] };
  readonly subjectaltname?: string | undefined;
  readonly valid_to: string;
}

/**
 * One subject alternative name. Node quotes a name with special characters as JSON, so that a comma in the name is not
 * mistaken for a separator.
 */
const ALT_NAME = /([A-Za-z ]+):("(?:[^"\\]|\\.)*"|[^",]*)(?:, |$)/y;
const HOST = /^(?:[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?\.)*[a-z0-9_](?:[a-z0-9_-]{0,61}[a-z0-9_])?$/;

/** The caller that a verified client certificate names. Throws UnauthenticatedError when it names none, or several. */
export function callerOfCertificate({ subject, subjectaltname = "" }: Certificate): Caller {
  const names = altNamesIn(subjectaltname);
  const valuesOf = (type: string): string[] => names.filter((name) => name.type === type).map(({ value }) => value);
  const uris = valuesOf("URI");
  const hosts = valuesOf("DNS");
  if (uris.length > 1) throw refused(`holds ${uris.length} URIs, so it is not clear whose it is`);
  if (uris[0] !== undefined) {
    const caller = callerOfSpiffeId(uris[0]);
    if (!caller) throw refused("holds a URI that is no SPIFFE ID, such as spiffe://acme.example/ns/ci/sa/build");
    return caller;
  }
  if (hosts.length > 1) throw refused(`holds ${hosts.length} DNS names, so it is not clear whose it is`);
  if (hosts[0] !== undefined) {
    const host = hosts[0].toLowerCase();
    if (host.length > 253 || !HOST.test(host)) throw refused("holds a DNS name that is not that of one host");
    return { identity: `dns:${host}`, groups: [] };
  }
  const { CN: commonName } = subject;
  if (typeof commonName !== "string" || !isInOneSpelling(commonName))
    throw refused("has no URI, no DNS name, and no common name that can be read in one way only");
  return { identity: `cn:${commonName}`, groups: [] };
}

function altNamesIn(text: string): { readonly type: string; readonly value: string }[] {
  const names: { type: string; value: string }[] = [];
  for (let at = 0; at < text.length; at = ALT_NAME.lastIndex) {
    ALT_NAME.lastIndex = at;
    const [, type = "", value = ""] = ALT_NAME.exec(text) ?? [];
    if (type === "") throw refused("holds alternative names that cannot be read");
    names.push({ type, value: value.startsWith('"') ? String(JSON.parse(value)) : value });
  }
  return names;
}

const refused = (why: string): UnauthenticatedError =>
  new UnauthenticatedError({
    problem: "malformed",
    what: `The client certificate ${why}`,
    advice: "use one with a single URI or DNS name",
  });
