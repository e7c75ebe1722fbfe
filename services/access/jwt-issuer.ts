import { createLocalJWKSet, createRemoteJWKSet, customFetch, errors, type JWTVerifyGetKey, jwtVerify } from "jose";
import { CredentialsUncheckedError, SafeOperationError, UnauthenticatedError } from "../errors/index.js";
import type { Caller } from "./caller.js";
import type { IssuerEntry } from "./identity-file.js";
import { isInOneSpelling } from "./spelling.js";

/** How far the clocks of issuer and server may differ. */
const CLOCK_S = 5;
/** An unknown key makes the server read the issuer's keys again, but not sooner than this. */
const COOLDOWN_MS = 30_000;
const RETRY_MS = 1_000;

/** A caller, and until when its token names it. */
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

  /** Throws UnauthenticatedError for a token that names no caller, and CredentialsUncheckedError without the keys. */
  async callerOf(token: string): Promise<VerifiedToken> {
    const { name, issuer, audience, algorithms, groupsClaim } = this.entry;
    const options = { issuer, audience, algorithms, requiredClaims: ["exp", "sub"], clockTolerance: CLOCK_S };
    const { payload } = await jwtVerify(token, this.keys, options).catch((error: unknown) => {
      throw refusalOf(name, error);
    });
    const { sub = "", exp = 0 } = payload;
    if (!isInOneSpelling(sub)) throw malformed(name, "has a subject (sub) that can be read in several ways");
    const listed = groupsClaim === undefined ? [] : (payload[groupsClaim] ?? []);
    const groups: unknown[] = Array.isArray(listed) ? listed : [listed];
    // A group that is left out could be one that a policy forbids something.
    if (!groups.every((group) => typeof group === "string" && isInOneSpelling(group)))
      throw malformed(name, `has groups (${groupsClaim}) that can be read in several ways`);
    const caller = { identity: `jwt:${name}/${sub}`, groups: [...new Set(groups.map((group) => `${name}/${group}`))] };
    return { caller, untilMs: (exp + CLOCK_S) * 1000 };
  }
}

function refusalOf(name: string, error: unknown): unknown {
  if (error instanceof SafeOperationError) return error;
  const refused = (problem: "expired" | "unknown", what: string): UnauthenticatedError =>
    new UnauthenticatedError({
      problem,
      what: `The token of ${name} ${what}`,
      advice: "get a new one for this server",
    });
  if (error instanceof errors.JWTExpired) return refused("expired", "has expired");
  if (error instanceof errors.JWTClaimValidationFailed) {
    if (error.reason === "missing" || error.reason === "invalid")
      return malformed(name, `lacks a valid ${error.claim}`);
    return refused("unknown", error.claim === "nbf" ? "is not valid yet" : `is meant for others (${error.claim})`);
  }
  if (error instanceof errors.JWSSignatureVerificationFailed || error instanceof errors.JWKSNoMatchingKey)
    return refused("unknown", "is not signed by a key of that issuer");
  if (error instanceof errors.JOSEAlgNotAllowed) return malformed(name, "is signed in a way that the server refuses");
  return error instanceof errors.JOSEError ? malformed(name, "cannot be read") : error;
}

const malformed = (name: string, what: string): UnauthenticatedError =>
  new UnauthenticatedError({
    problem: "malformed",
    what: `The token of ${name} ${what}`,
    advice: "ask the administrator of that issuer",
  });

/** The keys in a file. Throws when it is no JSON Web Key Set. */
export const keysInFile = (bytes: Buffer): JWTVerifyGetKey => createLocalJWKSet(JSON.parse(bytes.toString()));

/** Keys that are read from addresses. They outlive a change of `identityFile`, in case an issuer does not answer then. */
export class KeyServers {
  private readonly known = new Map<string, JWTVerifyGetKey>();

  constructor(private readonly fetch: typeof globalThis.fetch = globalThis.fetch) {}

  keysAt(url: string, issuer: string): JWTVerifyGetKey {
    const keys = this.known.get(url) ?? this.read(url, issuer);
    this.known.set(url, keys);
    return keys;
  }

  private read(url: string, issuer: string): JWTVerifyGetKey {
    const remote = createRemoteJWKSet(new URL(url), { cooldownDuration: COOLDOWN_MS, [customFetch]: this.fetch });
    return async (header, token) => {
      const wasJustRead = remote.coolingDown;
      try {
        return await remote(header, token);
      } catch (error) {
        const isUnknown = error instanceof errors.JWKSNoMatchingKey;
        if (isUnknown && !wasJustRead) throw error;
        // The key may be newer than what was read.
        const retryAfterMs = isUnknown ? COOLDOWN_MS : RETRY_MS;
        throw new CredentialsUncheckedError({ issuer, retryAfterMs }, error);
      }
    };
  }
}
