import { errors, type JWTPayload, type JWTVerifyGetKey, jwtVerify } from "jose";
import { SafeOperationError, UnauthenticatedError } from "../errors/index.js";
import type { Caller } from "./caller.js";
import type { IssuerEntry } from "./identity-file.js";
import { isInOneSpelling } from "./spelling.js";
import { groupsOf } from "./token-groups.js";

/** How long a token is still accepted after it expires, to allow for clock skew. */
const LATE_S = 5;
/**
 * How far the issuer's clock may be ahead of ours, in seconds. This is larger than `LATE_S`, because the caller has no
 * workaround for this kind of skew: each new token that it fetched would also be "not valid yet".
 */
const EARLY_S = 60;

/** The caller that a token identifies, and when the token expires. */
export interface VerifiedToken {
  readonly caller: Caller;
  readonly untilMs: number;
}

/** One issuer of JSON Web Tokens. */
export class Issuer {
  constructor(
    private readonly entry: IssuerEntry,
    private readonly keys: JWTVerifyGetKey,
  ) {}

  /**
   * Verifies a token. Throws UnauthenticatedError if it is invalid, and CredentialsUncheckedError if the issuer's keys
   * cannot be fetched.
   */
  async callerOf(token: string, asOfMs: number): Promise<VerifiedToken> {
    const { name } = this.entry;
    const payload = await this.verify(token, asOfMs).catch((error: unknown) => {
      throw refusalOf(name, error);
    });
    const { sub, exp = 0 } = payload;
    const untilMs = (exp + LATE_S) * 1000;
    this.checkExpiry(payload, asOfMs);
    if (typeof sub !== "string" || !isInOneSpelling(sub))
      throw malformed(name, "has a subject (sub) that can be read in several ways");
    const found = groupsOf(payload, this.entry);
    if ("problem" in found) throw malformed(name, found.problem);
    return { caller: { identity: `jwt:${name}/${sub}`, groups: found.groups }, untilMs };
  }

  /** Throws if the claims say that the token has expired. That refuses it whoever has signed it. */
  checkExpiry({ exp }: JWTPayload, asOfMs: number): void {
    if (typeof exp === "number" && (exp + LATE_S) * 1000 <= asOfMs)
      throw refused(this.entry.name, "expired", "has expired");
  }

  private async verify(token: string, asOfMs: number): Promise<JWTPayload> {
    const { issuer, audience, algorithms } = this.entry;
    const clock = { currentDate: new Date(asOfMs), clockTolerance: EARLY_S };
    const options = { issuer, audience, algorithms, requiredClaims: ["exp", "sub"], ...clock };
    try {
      return (await jwtVerify(token, this.keys, options)).payload;
    } catch (error) {
      if (!(error instanceof errors.JWKSMultipleMatchingKeys)) throw error;
      // During key rotation, a token without `kid` matches several keys. Try each.
      for await (const key of error) {
        try {
          return (await jwtVerify(token, key, options)).payload;
        } catch (failure) {
          if (!(failure instanceof errors.JWSSignatureVerificationFailed)) throw failure;
        }
      }
      throw new errors.JWSSignatureVerificationFailed();
    }
  }
}

const refused = (
  name: string,
  problem: "expired" | "unknown",
  what: string,
  advice = "get a new one for this server",
) => new UnauthenticatedError({ problem, what: `The token of ${name} ${what}`, advice });

function refusalOf(name: string, error: unknown): unknown {
  if (error instanceof SafeOperationError) return error;
  if (error instanceof errors.JWTExpired) return refused(name, "expired", "has expired");
  if (error instanceof errors.JWTClaimValidationFailed) {
    if (error.reason === "missing" || error.reason === "invalid")
      return malformed(name, `lacks a valid ${error.claim}`);
    if (error.claim !== "nbf") return refused(name, "unknown", `is meant for others (${error.claim})`);
    return refused(name, "unknown", "is not valid yet", "wait, or have the clocks of issuer and server compared");
  }
  if (error instanceof errors.JWSSignatureVerificationFailed || error instanceof errors.JWKSNoMatchingKey)
    return refused(name, "unknown", "is not signed by a key of that issuer");
  if (error instanceof errors.JOSEAlgNotAllowed) return malformed(name, "is signed in a way that the server refuses");
  return error instanceof errors.JOSEError ? malformed(name, "cannot be read") : error;
}

const malformed = (name: string, what: string): UnauthenticatedError =>
  new UnauthenticatedError({
    problem: "malformed",
    what: `The token of ${name} ${what}`,
    advice: "ask the administrator of that issuer",
  });
