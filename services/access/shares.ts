import { CallerLimitError, LimitExceededError, OverloadedError } from "../errors/index.js";
import type { Operation } from "../model/operation-request.js";
import { CallerTally } from "../model/tally.js";
import { type LimitOf, QUOTAS, type Quota, type QuotaName } from "./quotas.js";

declare const asked: unique symbol;

/** Proves that the rights of `identity` were asked for the work at hand. A call gets it from `Rights.permit`. */
export interface Permit {
  readonly identity: string;
  readonly [asked]: true;
}

/** For work that the replica does by itself, or that another place bounds already. It counts as that of no name. */
export const OWN_WORK = { identity: "" } as Permit;

/** An operation or a job exists only after its call has asked for the rights to its paths. */
export const permitOf = ({ identity }: Pick<Operation, "identity">): Permit => ({ identity }) as Permit;

/** Only the place in which a stream waits for the check of its rights is taken without a permit. */
type Holder<Name> = Name extends "newStreams" ? { readonly identity: string } : Permit;

/** A part of a place, until it is disposed of. */
export interface QuotaGrant extends Disposable {
  /** Throws, and keeps what it has, if there is no room to grow. */
  resize(amount: number): void;
}

/** How much of a place is in use: by all, and by the identity that asks. */
export interface QuotaUse {
  readonly total: number;
  readonly own: number;
}

/** The reserve of a lent place is this part of its limit. */
const RESERVE = 1 / 8;

/** Hands out one scarce place, so that no identity can shut out the others. */
export class Shares<Name extends QuotaName = QuotaName> {
  readonly limit: number;
  readonly share: number;
  private readonly quota: Quota;
  private readonly held = new CallerTally();

  constructor(name: Name, settings: LimitOf<Name>) {
    this.quota = QUOTAS[name];
    const { limit } = this.quota;
    this.limit = typeof limit === "number" ? limit : (settings as Record<string, number>)[limit]!;
    this.share = Math.ceil(this.limit / 2);
  }

  /** What all holdings add up to. */
  get total(): number {
    return this.held.total;
  }

  /** Takes a part of a place that this object counts. Throws LIMIT_EXCEEDED. */
  take(holder: Holder<Name>, amount = 1): QuotaGrant {
    const { held } = this;
    const { identity } = holder;
    let size = 0;
    const resize = (wanted: number): void => {
      if (wanted > size) this.admit(holder, { total: held.total, own: held.of(identity) }, wanted - size);
      held.change(identity, wanted - size);
      size = wanted;
    };
    resize(amount);
    return { resize, [Symbol.dispose]: () => resize(0) };
  }

  /** Throws LIMIT_EXCEEDED unless `amount` more fits. For a place whose use is on record elsewhere, as on the volume. */
  admit({ identity }: Holder<Name>, use: QuotaUse, amount = 1): void {
    const { limit, share, quota } = this;
    const beyond = use.total + amount - limit;
    if (quota.share === "strict") this.checkShare(identity, use.own, amount);
    if (beyond <= 0) return;
    const { own, total } = use;
    if (quota.share === "lent" && own + amount <= share && beyond <= Math.ceil(limit * RESERVE)) return;
    const { what, kept, isOnVolume } = quota;
    const whose = `You${identity && ` (${identity})`} hold ${own}, and other callers ${Math.max(0, total - own)}; an identity's share is ${share}.`;
    if (kept) throw new LimitExceededError({ ...kept, limit: `${limit} ${what} on one volume`, whose });
    throw new OverloadedError({ what, limit, whose, setting: this.setting, isOnVolume });
  }

  /** Throws when `identity` has used up a strict share. It takes nothing, so it needs no permit. */
  checkShare(identity: string, own = this.held.of(identity), amount = 1): void {
    const { share, setting } = this;
    const { what, share: kind, retryAfterMs } = this.quota;
    // What fills a share alone may begin beside a few others, or a busy caller could never begin it.
    if (identity && kind === "strict" && own + amount > share && own > share / 4)
      throw new CallerLimitError({ what, limit: share, setting, identity }, retryAfterMs);
  }

  private get setting(): string {
    const { limit, setting } = this.quota;
    return setting ?? (typeof limit === "string" ? limit : "");
  }
}
