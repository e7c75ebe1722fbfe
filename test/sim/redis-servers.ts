import assert from "node:assert/strict";
import type { Simulation } from "./cluster.js";
import { FakeRedis } from "./fake-redis.js";

/** One seed in this many has three or five servers. Such a run is several times as long. */
const SEVERAL_EVERY = process.env.FAILOVER === "1" ? 1 : 10;
const OUTAGE_CHANCE = 0.004;
const OUTAGE_MS_MAX = 9_000;
/** How long replicas get to agree on the index once all faults have ended. */
const AGREEMENT_MS = 8_000;

/** The Redis servers of a simulation, and the failures of single ones. */
export class RedisServers {
  readonly byUrl = new Map<string, FakeRedis>();
  readonly areSeveral: boolean;
  /** A server is away for the replica in `slot`, or else for all. */
  private readonly outages = new Set<{ readonly url: string; readonly slot: number | undefined }>();

  constructor(private readonly world: Simulation) {
    this.areSeveral = world.seed % SEVERAL_EVERY === 0;
    const count = this.areSeveral ? world.pick([3, 3, 5]) : 1;
    for (let at = 1; at <= count; at++) this.byUrl.set(`redis://r${at}`, new FakeRedis(() => world.scheduler.nowMs));
  }

  isAway(url: string, slot: number): boolean {
    return !this.world.isCalm && [...this.outages].some((each) => each.url === url && (each.slot ?? slot) === slot);
  }

  flush(): void {
    for (const server of this.byUrl.values()) server.flush();
  }

  loseLeases(): void {
    for (const server of this.byUrl.values()) server.loseLeases();
  }

  /** Now and then takes away the server on which a replica has its index. A majority stays. */
  disturb(): void {
    const { world, outages } = this;
    if (outages.size >= (this.byUrl.size - 1) / 2 || world.serving.length === 0 || !world.chance(OUTAGE_CHANCE)) return;
    const { engine, slot } = world.pick(world.serving);
    const outage = { url: engine!.index.line.url, slot: world.chance(0.3) ? slot : undefined };
    world.happen(outage.slot === undefined ? "server of the index away" : "replica cut off from the index");
    outages.add(outage);
    world.later(world.random() * OUTAGE_MS_MAX, () => {
      outages.delete(outage);
      if (outage.slot !== undefined || world.isCalm) return;
      if (world.chance(0.3)) this.byUrl.get(outage.url)!.flush();
      else world.happen("server back with old data");
    });
  }

  /** After the faults, all replicas must end up at one index. With two, an id could be used again for other paths. */
  async checkAgreement(): Promise<void> {
    const { world } = this;
    const endMs = world.scheduler.nowMs + AGREEMENT_MS;
    await world.until("the agreement on the index", () => world.scheduler.nowMs >= endMs || world.alive.length === 0);
    const urls = new Set(world.serving.map(({ engine }) => engine!.index.line.url));
    assert(urls.size <= 1, `I5: the replicas use ${urls.size} indexes`);
    assert(
      world.serving.every(({ placement }) => placement?.isConnected ?? true),
      "a replica does not find the index, although all servers answer",
    );
    world.count("one index for all replicas");
  }
}
