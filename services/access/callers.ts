import { CredentialsEndedError, UnauthenticatedError } from "../errors/index.js";
import { type Caller, NO_NAME } from "./caller.js";
import { type Certificate, callerOfCertificate } from "./certificate.js";
import type { ClientAuthorities } from "./client-authorities.js";
import { callerOfForwarded } from "./forwarded.js";
import type { Identities } from "./identities.js";

/** What the connection of a call says of its client. */
export interface Connection {
  readonly isTls: boolean;
  /** The client certificate, if there is one and TLS has verified it. */
  readonly certificate: (Certificate & { readonly raw: Buffer }) | undefined;
  /** Why TLS does not trust the certificate, as OpenSSL names it; undefined when there is none. */
  readonly distrust: string | undefined;
  /** When it began, by `performance.now()`. */
  readonly acceptedMs: number;
  /** Makes the client open another one. Answers under way are still sent. */
  close(): void;
}

export interface Credentials {
  /** The header `authorization`. */
  readonly authorization: string | undefined;
  /** The header `x-forwarded-client-cert`. */
  readonly forwarded: string | undefined;
  readonly connection: Connection;
}

/** What stands in front of the server: `trusted` authenticates callers, `xfcc` also names them in a header. */
export type Front = "none" | "trusted" | "xfcc";

const BEARER = /^bearer +(\S+)$/i;

/** Finds out who makes a call. Throws UnauthenticatedError when the credentials name nobody, or are missing. */
export class Callers {
  private readonly named = new WeakMap<
    Certificate,
    { readonly caller: Caller; readonly identities: Identities | undefined }
  >();

  constructor(
    private readonly front: Front,
    private readonly identities: () => Identities | undefined,
    private readonly authorities: ClientAuthorities | undefined,
  ) {}

  /** What remains of the caller of an earlier call, for a job that outlasts it. Undefined when it has been revoked. */
  remainsOf(caller: Caller): Caller | undefined {
    const identities = this.identities();
    return identities ? identities.remainsOf(caller) : caller;
  }

  /** `beforeVerifying` may throw, to spare the time that the signature of an unknown token takes. */
  callerOf(
    { authorization, forwarded, connection }: Credentials,
    beforeVerifying?: () => void,
  ): Caller | Promise<Caller> {
    const identities = this.identities();
    const isNeeded = this.front === "xfcc" || (this.front === "none" && connection.isTls);
    // A token wins over the certificate, and its refusal is the answer: the certificate may have more rights.
    if (authorization !== undefined && (identities || isNeeded))
      return callerOfToken(authorization, identities, beforeVerifying);
    if (this.front === "xfcc") return withGroups(callerOfForwarded(forwarded), identities);
    const { certificate, distrust } = connection;
    if (!isNeeded) return NO_NAME;
    if (distrust !== undefined) throw distrusted(distrust);
    if (!certificate) throw missing();
    // The connection may be older than the end of its certificate.
    if (Date.parse(certificate.valid_to) <= Date.now()) throw distrusted("CERT_HAS_EXPIRED");
    if (this.authorities?.stillTrust(certificate.raw, connection.acceptedMs) === false) {
      // The handshake of the next connection decides.
      connection.close();
      throw new CredentialsEndedError();
    }
    return this.certified(certificate, identities);
  }

  /** Returns one object for all calls of a connection: policies remember by it what they decided. */
  private certified(certificate: Certificate, identities: Identities | undefined): Caller {
    const known = this.named.get(certificate);
    if (known && known.identities === identities) return known.caller;
    const caller = withGroups(callerOfCertificate(certificate), identities);
    this.named.set(certificate, { caller, identities });
    return caller;
  }
}

const withGroups = (caller: Caller, identities: Identities | undefined): Caller =>
  identities?.withGroups(caller) ?? caller;

function callerOfToken(
  authorization: string,
  identities: Identities | undefined,
  beforeVerifying?: () => void,
): Caller | Promise<Caller> {
  const token = BEARER.exec(authorization)?.[1];
  if (token !== undefined && identities) return identities.callerOf(token, beforeVerifying);
  throw new UnauthenticatedError({
    problem: identities ? "malformed" : "unknown",
    what: identities ? "The header authorization is not `Bearer` and a token" : "This server takes no tokens",
    advice: identities ? "send it in that form" : "call without a token, with a client certificate",
  });
}

const missing = (): UnauthenticatedError =>
  new UnauthenticatedError({
    problem: "missing",
    what: "This server must know its callers, and the call has neither a token nor a client certificate",
    advice: "send a token, or connect with a certificate",
  });

function distrusted(code: string): UnauthenticatedError {
  if (code === "CERT_HAS_EXPIRED")
    return new UnauthenticatedError({
      problem: "expired",
      what: "The client certificate has expired",
      advice: "renew it, then connect again",
    });
  const why =
    code === "CERT_NOT_YET_VALID"
      ? "is not valid yet"
      : code === "INVALID_PURPOSE"
        ? "is not made for clients (its extended key usage lacks clientAuth)"
        : `comes from no authority that this server knows (${code})`;
  return new UnauthenticatedError({
    problem: "unknown",
    what: `The client certificate ${why}`,
    advice: "use one that an authority of this server has signed for clients",
  });
}
