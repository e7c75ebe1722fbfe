import { LRUCache } from "lru-cache";
import { Emitter } from "../model/async/emitter.js";
import type { LoopOwner } from "../model/async/event-loop.js";
import { entriesAtMost } from "../model/cache-limit.js";

/** Recent work halves in this time, so a caller that has stopped is light again within seconds. */
const HALF_LIFE_MS = 2_000;
/** A read gives way to a caller with at most this part of its caller's recent work. */
const LIGHT_PART = 1 / 4;
/** Less recent work than this delays nobody. */
const HEAVY_UNITS_MIN = 20_000;
/** An older call is probably waiting, for a lock or for its client. Giving way would not help it. */
const PRESSING_MS_MAX = 1_000;
/** How far recent work can put a read back in the queue of heavy reads. The bound keeps it from starving. */
const SETBACK_MS_MAX = 2_000;
/** An evicted caller begins again without recent work. */
const CALLERS_MAX = 10_000;

/** The recent work of one caller. */
class Account {
  /** How many of its calls are under way, and when the last one began. */
  calls = 0;
  beganMs = 0;
  private units = 0;
  private atMs = 0;

  unitsAt(nowMs: number): number {
    if (nowMs - this.atMs >= 1) {
      this.units *= 2 ** ((this.atMs - nowMs) / HALF_LIFE_MS);
      this.atMs = nowMs;
    }
    return this.units;
  }

  add(units: number, nowMs: number): void {
    this.units = this.unitsAt(nowMs) + units;
  }
}

/** The work of one call. Dispose of it when the call ends. */
export interface CallWork extends LoopOwner, Disposable {}

/**
 * Counts the work of each caller, in *units* of about a microsecond of the replica's time: for calls, entries, bytes,
 * parsers, and the time slices of long loops. It refuses nothing and makes nobody sleep. It only decides who goes first
 * on the event loop (model/async/event-loop.ts) and in the queue of heavy reads (heavy-reads.ts).
 */
export class Work {
  /** Emits each charge, for the report. Anonymous callers have the identity "". */
  readonly charged = new Emitter<[identity: string, units: number]>();
  private readonly named = new LRUCache<string, Account>(entriesAtMost(CALLERS_MAX));
  /** Without identities, each connection is a caller. */
  private readonly anonymous = new WeakMap<object, Account>();
  private readonly active = new Set<Account>();
  private lightest = { units: Number.POSITIVE_INFINITY, atMs: Number.NEGATIVE_INFINITY };

  constructor(private readonly nowMs = () => performance.now()) {}

  /** Counts work that is done outside of the event loop, such as that of a parser. */
  charge(identity: string, units: number): void {
    this.accountOf(identity, this).add(units, this.nowMs());
    this.charged.emit(identity, units);
  }

  /**
   * Begins a call. With `isPressing`, the reads of heavier callers give way to it; a watch has no need of that. Without
   * `isReported`, its work still decides who goes first.
   */
  begin(identity: string, connection: object, isPressing: boolean, isReported = true): CallWork {
    const account = this.accountOf(identity, connection);
    const beganMs = this.nowMs();
    const units = account.unitsAt(beganMs);
    if (isPressing) {
      account.calls += 1;
      account.beganMs = beganMs;
      this.active.add(account);
      this.lightest.units = Math.min(this.lightest.units, units);
    }
    return new OpenWork(beganMs + Math.min(SETBACK_MS_MAX, units / 1_000), {
      isHeavy: () => this.isHeavy(account),
      charge: (more) => {
        account.add(more, this.nowMs());
        if (isReported) this.charged.emit(identity, more);
      },
      end: () => isPressing && --account.calls === 0 && this.active.delete(account),
    });
  }

  private isHeavy(account: Account): boolean {
    if (this.active.size < 2) return false;
    const nowMs = this.nowMs();
    const units = account.unitsAt(nowMs);
    if (units < HEAVY_UNITS_MIN) return false;
    // Each step of a loop asks, so the search is repeated at most once a millisecond.
    if (nowMs - this.lightest.atMs >= 1) {
      this.lightest = { units: Number.POSITIVE_INFINITY, atMs: nowMs };
      for (const each of this.active)
        if (nowMs - each.beganMs < PRESSING_MS_MAX)
          this.lightest.units = Math.min(this.lightest.units, each.unitsAt(nowMs));
    }
    return this.lightest.units <= LIGHT_PART * units;
  }

  private accountOf(identity: string, connection: object): Account {
    const known = identity ? this.named.get(identity) : this.anonymous.get(connection);
    if (known) return known;
    const account = new Account();
    if (identity) this.named.set(identity, account);
    else this.anonymous.set(connection, account);
    return account;
  }
}

/** Work that a call has started may outlive it. That work neither gives way nor counts for the caller. */
class OpenWork implements CallWork {
  constructor(
    readonly rankMs: number,
    private account: { isHeavy(): boolean; charge(units: number): void; end(): unknown } | undefined,
  ) {}

  get givesWay(): boolean {
    return this.account?.isHeavy() ?? false;
  }

  charge(units: number): void {
    this.account?.charge(units);
  }

  [Symbol.dispose](): void {
    this.account?.end();
    this.account = undefined;
  }
}

/** The work of this process. */
export const work = new Work();
