import { hash } from "node:crypto";
import { LRUCache } from "lru-cache";
import type { Caller } from "../access/caller.js";
import type { Callers, Credentials } from "../access/callers.js";
import type { UncheckedToken } from "../access/identities.js";
import { UnauthenticatedError } from "../errors/index.js";
import { entriesAtMost } from "../model/cache-limit.js";
import type { Rate } from "./rate.js";

/** The size of each memory below. They are separate, so that a flood of refusals evicts no subject that has passed. */
const KEPT_MAX = 10_000;

const memory = () => new LRUCache<string, true>(entriesAtMost(KEPT_MAX));

/**
 * Limits what bad credentials from one address cost, without shutting out good ones from there. Many callers share an
 * address behind a proxy, a sidecar or NAT. Only the costly check of a signature tells a good token from a forged one, so
 * each check counts against one of four rates, by what earlier checks have shown:
 *
 * - tokens that were refused before;
 * - new tokens of subjects whose last new token was refused;
 * - new tokens of one subject whose last new token has passed;
 * - tokens of all subjects that the address has not named yet.
 *
 * A forged token moves its subject to the second kind. So forgeries cause at most three times the rate in checks, apart
 * from one burst for each subject that has passed.
 */
export class CredentialRates {
  private readonly refusedTokens = memory();
  private readonly refusedSubjects = memory();
  private readonly passedSubjects = memory();

  constructor(private readonly rate: Rate) {}

  /** Like `Callers.callerOf`. Throws CallerLimitError beyond a rate. */
  identify(callers: Callers, credentials: Credentials, host: string): Caller | Promise<Caller> {
    try {
      return callers.callerOf(credentials, (token) => this.check(token, host));
    } catch (error) {
      // An expiry is always named, because the caller can then renew its credentials. That costs no check.
      if (error instanceof UnauthenticatedError && error.metadata.problem !== "expired")
        this.rate.take(`refused credentials ${host}`, 1);
      throw error;
    }
  }

  private async check({ sha256, claimed, check }: UncheckedToken, host: string): Promise<Caller> {
    const subject = `${hash("sha256", claimed)} ${host}`;
    const isRepeated = this.refusedTokens.get(sha256);
    this.rate.take(isRepeated ? `refused tokens ${host}` : this.rateOf(subject, host), 1);
    try {
      const caller = await check();
      this.refusedTokens.delete(sha256);
      this.refusedSubjects.delete(subject);
      this.passedSubjects.set(subject, true);
      return caller;
    } catch (error) {
      this.refusedTokens.set(sha256, true);
      if (!isRepeated) this.refusedSubjects.set(subject, true);
      throw error;
    }
  }

  private rateOf(subject: string, host: string): string {
    if (this.refusedSubjects.get(subject)) return `refused subjects ${host}`;
    return this.passedSubjects.get(subject) ? `subject ${subject}` : `new subjects ${host}`;
  }
}
