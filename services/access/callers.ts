import { CredentialsEndedError, UnauthenticatedError } from "../errors/index.js";
import { type Caller, NO_NAME } from "./caller.js";
import { type Certificate, callerOfCertificate } from "./certificate.js";
import type { ClientAuthorities } from "./client-authorities.js";
import { callerOfForwarded } from "./forwarded.js";
import type { CheckGate, Identities } from "./identities.js";

/** What the connection of a call says of its client. */
export interface Connection {
  readonly isTls: boolean;
  /** The client certificate, if there is one and TLS has verified it. */
  readonly certificate: (Certificate & { readonly raw: Buffer }) | undefined;
  /** OpenSSL's error code if the client certificate failed verification; undefined if it passed or none was sent. */
  readonly distrust: string | undefined;
  /** When the connection was accepted, by `performance.now()`. */
  readonly acceptedMs: number;
  /** Closes the connection gracefully, so that the client reconnects. Responses in flight are still sent. */
  close(): void;
}

export interface Credentials {
  /** The header `authorization`. */
  readonly authorization: string | undefined;
  /** The header `x-forwarded-client-cert`. */
  readonly forwarded: string | undefined;
  readonly connection: Connection;
}

/**
 * The kind of proxy in front of the server. A `trusted` proxy authenticates callers. An `xfcc` proxy also passes their
 * identity in the header `x-forwarded-client-cert`.
 */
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

  /**
   * Revalidates the caller that started a background job, since the job outlives the call. Returns the caller with its
   * remaining groups, or undefined if its identity was revoked.
   */
  remainsOf(caller: Caller): Caller | undefined {
    const identities = this.identities();
    return identities ? identities.remainsOf(caller) : caller;
  }

  /**
   * Authenticates a call. The signature of a token that is not cached is checked through `gate`. The credentials must
   * not have expired at `asOfMs`.
   */
  callerOf(
    { authorization, forwarded, connection }: Credentials,
    gate?: CheckGate,
    asOfMs = Date.now(),
  ): Caller | Promise<Caller> {
    const identities = this.identities();
    const isNeeded = this.front === "xfcc" || (this.front === "none" && connection.isTls);
    // A token takes precedence. If it is invalid, do not fall back to the certificate, which may have more rights.
    if (authorization !== undefined && (identities || isNeeded))
      return callerOfToken(authorization, identities, gate, asOfMs);
    if (this.front === "xfcc") return withGroups(callerOfForwarded(forwarded), identities);
    const { certificate, distrust } = connection;
    if (!isNeeded) return NO_NAME;
    if (distrust !== undefined) {
      // A client presents a renewed certificate only on a new connection.
      connection.close();
      throw distrusted(distrust);
    }
    if (!certificate) throw missing();
    if (Date.parse(certificate.valid_to) <= asOfMs) {
      // The certificate has expired since the handshake. After this error, clients call again with their new one.
      connection.close();
      throw new CredentialsEndedError("expired");
    }
    if (this.authorities?.stillTrust(certificate.raw, connection.acceptedMs) === false) {
      // A CA was removed after this connection's handshake, and the certificate may have depended on that CA. Close the
      // connection, so that the client reconnects and TLS verifies the certificate against the remaining CAs.
      connection.close();
      throw new CredentialsEndedError();
    }
    return this.certified(certificate, identities);
  }

  /**
   * The caller that a certificate identifies. All calls of a connection get the same object, because `Policies` uses
   * that object as a cache key.
   */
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
  gate: CheckGate | undefined,
  asOfMs: number,
): Caller | Promise<Caller> {
  const token = BEARER.exec(authorization)?.[1];
  if (token !== undefined && identities) return identities.callerOf(token, gate, asOfMs);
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
