import { randomUUID } from "node:crypto";
import type { LeaseLimits } from "../../../services/locks/leases/lease-limits.js";
import { type HeldLease, Leases } from "../../../services/locks/leases/leases.js";
import { type LockRow, type LockServer, parseRow, type Safety } from "../../../services/locks/leases/server.js";
import { conflict, type Target } from "../../../services/locks/leases/target.js";
import type { Cleanup } from "../../support/cleanup.js";
import { until } from "../../support/eventually.js";
import { type Redis, startRedis } from "../../support/redis.js";

export const LIMITS: LeaseLimits = {
  leaseMs: 6000,
  commandTimeoutMs: 2000,
  wakeUpMsMax: 100,
  leaseKeepMs: 100,
  leasesKeptMax: 100,
  volumeLeaseMs: 0,
  volumeLeaseAfterMs: 0,
  agingMs: 50,
};

export const start = (cleanup: Cleanup, count: number): Promise<Redis[]> =>
  Promise.all(Array.from({ length: count }, () => startRedis({ cleanup })));

/** Several instances of Leases on the same servers, as in several replicas. */
export class Replicas {
  readonly volume: string = randomUUID();
  readonly all: Leases[] = [];
  readonly errors: Error[] = [];
  /** What the replicas believe of each other. At the beginning no lease can exist. */
  readonly safety = { isNothingGranted: true };

  constructor(
    private readonly cleanup: Cleanup,
    private readonly urls: readonly string[],
    private readonly limits: LeaseLimits,
  ) {}

  static async start(cleanup: Cleanup, servers: readonly Redis[], count: number, limits: Partial<LeaseLimits> = {}) {
    const urls = servers.map(({ url }) => url);
    const replicas = new Replicas(cleanup, urls, { ...LIMITS, ...limits });
    await Promise.all(Array.from({ length: count }, () => replicas.add()));
    replicas.safety.isNothingGranted = false;
    return replicas;
  }

  async add(more: Partial<Safety> = {}): Promise<Leases> {
    const safety: Safety = {
      isNothingGranted: async () => this.safety.isNothingGranted,
      restore: async () => undefined,
      ...more,
    };
    const leases = new Leases(this.urls, this.volume, this.limits, safety, (error) => this.errors.push(error));
    this.all.push(leases);
    this.cleanup.defer(() => leases.close());
    await until(() => leases.quorum.servers.every(({ isVoting }) => isVoting));
    return leases;
  }

  /** The entries in the lock table of each server. */
  async tables(): Promise<LockRow[][]> {
    return Promise.all((this.all[0] as Leases).quorum.servers.map(linesOf));
  }

  /** Waits until no server has a holder or a waiting request. */
  async empty(): Promise<void> {
    await Promise.all(this.all.map((leases) => leases.quiet(AbortSignal.timeout(20_000))));
    await until(async () => (await this.tables()).every((lines) => lines.length === 0));
  }

  /** Waits until `count` requests wait at each server. */
  async waiting(count: number): Promise<void> {
    await until(async () =>
      (await this.tables()).every((lines) => lines.filter(({ state }) => state === "waiting").length >= count),
    );
  }
}

export async function linesOf(server: LockServer): Promise<LockRow[]> {
  const [, , , lines] = await server.ask("list", "-", 100_000);
  return (lines as [string, string, number][]).flatMap(([id, text, leftMs]) => parseRow(id, text, leftMs) ?? []);
}

interface Seen {
  readonly targets: readonly Target[];
  readonly hold: HeldLease | undefined;
}

const isValid = ({ hold }: Seen): boolean => {
  try {
    hold?.assertHeld();
    return true;
  } catch {
    return false; // its holder may not know yet
  }
};

/** Sees all holders, and checks that no two of them conflict. */
export class Observer {
  private readonly holding = new Set<Seen>();
  private readonly grantedMs = new Map<string, number>();
  readonly conflicts: string[] = [];
  grants = 0;
  /** The longest time in which nobody got a path that is always wanted. */
  gapMs = 0;

  /**
   * Records a holder, and returns a function that removes it. A lost lease has ended, whether its holder knows or not.
   */
  enter(targets: readonly Target[], hold?: HeldLease): () => void {
    for (const other of this.holding)
      for (const target of targets)
        if (other.targets.some((theirs) => conflict(theirs, target)) && isValid(other))
          this.conflicts.push(`${JSON.stringify(targets)} while ${JSON.stringify(other.targets)}`);
    const entry = { targets, hold };
    this.holding.add(entry);
    this.grants += 1;
    for (const { path } of targets) this.look(path);
    return () => void this.holding.delete(entry);
  }

  private look(path: string): void {
    const nowMs = performance.now();
    this.gapMs = Math.max(this.gapMs, nowMs - (this.grantedMs.get(path) ?? nowMs));
    this.grantedMs.set(path, nowMs);
  }

  /** Includes the paths that nobody got until now. */
  end(): void {
    for (const path of this.grantedMs.keys()) this.look(path);
  }
}
