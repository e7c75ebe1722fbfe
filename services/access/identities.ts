import { hash } from "node:crypto";
import path from "node:path";
import { isDeepStrictEqual } from "node:util";
import { decodeJwt, type JWTPayload, type JWTVerifyGetKey } from "jose";
import { LRUCache } from "lru-cache";
import { NamedFileError, type ReadNamed, unlessUnusable } from "../config/named-files.js";
import { readAuthorities } from "../config/pem.js";
import { CallerSuspendedError, UnauthenticatedError } from "../errors/index.js";
import { entriesAtMost } from "../model/cache-limit.js";
import type { Caller } from "./caller.js";
import {
  type IdentityFile,
  type IssuerEntry,
  parseIdentityFile,
  soundEntriesIn,
  type TokenEntry,
} from "./identity-file.js";
import { Issuer, type VerifiedToken } from "./jwt-issuer.js";
import { type KeyServers, keysIn } from "./key-servers.js";

/** The size and the lifetime of the cache of verified JWTs. Each verification takes half a millisecond. */
const KEPT_MAX = 10_000;
const KEPT_MS = 300_000;

/** A token whose signature is still to be checked. */
export interface UncheckedToken {
  readonly sha256: string;
  /** The issuer and subject that it claims. Anybody can have written them. */
  readonly claimed: string;
  check(): Promise<Caller>;
}

/** Runs the costly check of a token, or throws to prevent it. */
export type CheckGate = (token: UncheckedToken) => Promise<Caller>;

/** What an invalid file no longer confirms: digests of tokens, names of issuers, and identities whose groups differ. */
type Suspended = Readonly<Record<"tokens" | "issuers" | "identities", ReadonlySet<string>>>;

/** Authenticates tokens, and assigns groups to callers of any kind, as `identityFile` specifies. */
export class Identities {
  /** The static tokens that the file lists, keyed by their SHA-256. */
  private readonly tokens = new Map<string, { readonly entry: TokenEntry; readonly caller: Caller }>();
  private readonly tokensByIdentity: ReadonlyMap<string, readonly TokenEntry[]>;
  private readonly issuerNames: ReadonlySet<string>;
  private readonly groups: ReadonlyMap<string, readonly string[]>;
  private readonly verified = new LRUCache<string, VerifiedToken>({ ...entriesAtMost(KEPT_MAX), ttl: KEPT_MS });

  /** The URL or file of each JWT issuer's key set. */
  readonly keyUrls: readonly string[];

  private constructor(
    private readonly content: IdentityFile,
    /** The JWT issuers, keyed by the `iss` claim of their tokens. */
    private readonly issuers: ReadonlyMap<string, Issuer>,
    private readonly suspended?: Suspended,
  ) {
    const { tokens, issuers: listed } = content;
    this.tokensByIdentity = Map.groupBy(tokens, ({ name }) => `token:${name}`);
    this.issuerNames = new Set(listed.map(({ name }) => name));
    this.keyUrls = listed.map(({ keys }) => keys);
    this.groups = groupsByIdentity(content);
    for (const entry of tokens) {
      const caller = this.addGroups({ identity: `token:${entry.name}`, groups: entry.groups });
      this.tokens.set(entry.sha256, { entry, caller });
    }
  }

  /** Reads `identityFile` and the files with keys that it names. Throws NamedFileError. */
  static async read(file: string, read: ReadNamed, servers: KeyServers): Promise<Identities> {
    const content = parseIdentityFile(file, await read("identityFile", file));
    const issuers = new Map<string, Issuer>();
    for (const entry of content.issuers) {
      const keys = await keysOf(entry, path.dirname(file), read, servers);
      issuers.set(entry.issuer, new Issuer(entry, keys));
    }
    return new Identities(content, issuers);
  }

  /**
   * The identities that count while the file is invalid. The change may have been meant to revoke somebody, so a caller
   * is suspended unless the file still says the same about it. Nobody gains anything: a damaged entry may grant more
   * than was meant, and a caller who leaves a group escapes that group's `forbid`.
   */
  async confirmedBy(file: string, read: ReadNamed, servers: KeyServers): Promise<Identities> {
    const now = soundEntriesIn((await read("identityFile", file).catch(unlessUnusable)) ?? Buffer.alloc(0));
    const suspended = { tokens: new Set<string>(), issuers: new Set<string>(), identities: new Set<string>() };
    const isConfirmed = <Entry>(entry: Entry, namesakes: readonly Entry[] = []): boolean =>
      namesakes.length > 0 && namesakes.every((each) => isDeepStrictEqual(each, entry));
    const tokens = Map.groupBy(now.tokens, ({ sha256 }) => sha256);
    for (const entry of this.content.tokens)
      if (!isConfirmed(entry, tokens.get(entry.sha256))) suspended.tokens.add(entry.sha256);
    const issuers = new Map(this.issuers);
    for (const entry of this.content.issuers) {
      const namesakes = now.issuers.filter(({ name }) => name === entry.name);
      const keys =
        isConfirmed(entry, namesakes) && (await keysOf(entry, path.dirname(file), read, servers).catch(unlessUnusable));
      if (keys) issuers.set(entry.issuer, new Issuer(entry, keys));
      else suspended.issuers.add(entry.name);
    }
    const groups = groupsByIdentity(now);
    for (const identity of [...groups.keys(), ...this.groups.keys()])
      if (!isDeepStrictEqual(new Set(groups.get(identity)), new Set(this.groups.get(identity))))
        suspended.identities.add(identity);
    return new Identities(this.content, issuers, suspended);
  }

  /**
   * The caller that a token names at `asOfMs`. Throws UnauthenticatedError, CredentialsUncheckedError or
   * CallerSuspendedError.
   */
  callerOf(token: string, gate?: CheckGate, asOfMs = Date.now()): Caller | Promise<Caller> {
    const sha256 = hash("sha256", token);
    const listed = this.tokens.get(sha256);
    if (listed) {
      const { name, expires } = listed.entry;
      if (expires !== undefined && expires <= asOfMs) throw expired(`The token ${name}`);
      if (this.suspended?.tokens.has(sha256) || this.isSuspended(listed.caller))
        throw new CallerSuspendedError(listed.caller.identity);
      return listed.caller;
    }
    const known = this.verified.get(sha256);
    if (known && known.untilMs > asOfMs) return known.caller;
    const { issuer, claims } = this.issuerOf(token);
    issuer.checkExpiry(claims, asOfMs);
    const check = () => this.verify(issuer, token, sha256, asOfMs);
    return gate
      ? gate({ sha256, claimed: `${claims.iss} ${typeof claims.sub === "string" ? claims.sub : ""}`, check })
      : check();
  }

  /**
   * Rechecks an earlier caller against the current file. Returns undefined if the caller is suspended, if its JWT
   * issuer was removed, or if its static tokens were all removed or have expired. Otherwise it returns the caller with
   * the groups that the file still grants. Groups with a slash come from a JWT or a certificate. They cannot be
   * rechecked, and are kept.
   */
  remainsOf(caller: Caller): Caller | undefined {
    if (this.isSuspended(caller)) return undefined;
    const { identity, groups } = caller;
    const tokens = (this.tokensByIdentity.get(identity) ?? []).filter(
      ({ expires, sha256 }) => (expires ?? Infinity) > Date.now() && !this.suspended?.tokens.has(sha256),
    );
    const issuer = issuerIn(identity);
    if (identity.startsWith("token:") ? tokens.length === 0 : issuer && !this.issuerNames.has(issuer)) return undefined;
    const given = [...tokens.flatMap((each) => each.groups), ...(this.groups.get(identity) ?? [])];
    const kept = groups.filter((group) => group.includes("/") || given.includes(group));
    return kept.length === groups.length ? caller : { identity, groups: kept };
  }

  /** Adds the groups in which the file lists the caller. Throws CallerSuspendedError. */
  withGroups(caller: Caller): Caller {
    if (this.isSuspended(caller)) throw new CallerSuspendedError(caller.identity);
    return this.addGroups(caller);
  }

  private isSuspended({ identity }: Caller): boolean {
    const { suspended } = this;
    return !!suspended && (suspended.identities.has(identity) || suspended.issuers.has(issuerIn(identity) ?? ""));
  }

  private addGroups(caller: Caller): Caller {
    const more = this.groups.get(caller.identity);
    return more ? { identity: caller.identity, groups: [...new Set([...caller.groups, ...more])] } : caller;
  }

  private async verify(issuer: Issuer, token: string, sha256: string, asOfMs: number): Promise<Caller> {
    const { caller, untilMs } = await issuer.callerOf(token, asOfMs);
    const named = { caller: this.withGroups(caller), untilMs };
    this.verified.set(sha256, named);
    return named.caller;
  }

  private issuerOf(token: string): { readonly issuer: Issuer; readonly claims: JWTPayload } {
    let claims: JWTPayload = {};
    try {
      claims = decodeJwt(token);
    } catch {
      // The token is neither a JWT nor a listed static token, so it is refused below.
    }
    const issuer = this.issuers.get(claims.iss ?? "");
    if (issuer) return { issuer, claims };
    throw new UnauthenticatedError({
      problem: "unknown",
      what: "The server does not know the token of this call, nor its issuer",
      advice: "check that it is complete and meant for this server, or ask an administrator for a new one",
    });
  }
}

const issuerIn = (identity: string): string | undefined => /^jwt:([^/]*)/.exec(identity)?.[1];

function groupsByIdentity({ groups }: IdentityFile): Map<string, string[]> {
  const byIdentity = new Map<string, string[]>();
  for (const { name, identities } of groups)
    for (const identity of identities) byIdentity.set(identity, [...(byIdentity.get(identity) ?? []), name]);
  return byIdentity;
}

const expired = (what: string): UnauthenticatedError =>
  new UnauthenticatedError({
    problem: "expired",
    what: `${what} has expired`,
    advice: "ask an administrator for a new one",
  });

async function keysOf(
  { name, keys, keysCaFile, keysTokenFile }: IssuerEntry,
  directory: string,
  read: ReadNamed,
  servers: KeyServers,
): Promise<JWTVerifyGetKey> {
  const refuse = (problem: string, cause?: unknown) =>
    new NamedFileError(
      "identityFile",
      `the keys of issuer ${name}: ${keys.includes("://") ? "their URL" : keys} ${problem}`,
      cause,
    );
  if (/^https:/i.test(keys)) {
    if (!URL.canParse(keys)) throw refuse("is no address");
    const ca = keysCaFile && (await readAuthorities(read, ["identityFile", path.resolve(directory, keysCaFile)]));
    const token =
      keysTokenFile && (await read("identityFile", path.resolve(directory, keysTokenFile))).toString().trim();
    if (token !== undefined && !/^[!-~]+$/.test(token)) throw refuse(`has no token in ${keysTokenFile}`);
    return servers.keysAt({ issuer: name, url: keys, ca: ca || undefined, token });
  }
  const bytes = await read("identityFile", path.resolve(directory, keys));
  try {
    return keysIn(bytes.toString());
  } catch (error) {
    throw refuse((error as Error).message, error);
  }
}
