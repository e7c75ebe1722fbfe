import assert from "node:assert/strict";
import { mkdir } from "node:fs/promises";
import { setTimeout as sleep } from "node:timers/promises";
import { until } from "../../services/model/async/waiting.js";
import { EVENTS, LEASE_MS, SETTLE_MS, type TrialEvent } from "./events.js";
import { dropPackets } from "./network.js";
import { hostOf, redisHostOf, SPARE_HOST, THREE } from "./site.js";

const pauseMsMax = 15_000;
/** The JVM keeps the addresses of a name for 30 s. */
const NAME_CACHE_MS = 31_000;

const BEHIND_BALANCER = EVENTS.filter(({ name }) => /^replica|^rolling restart/.test(name)).map(
  ({ otherPathsMsMax: _, alerts: __, ...event }): TrialEvent => ({
    ...event,
    name: `balancer: ${event.name}`,
    pauseMsMax,
    reach: "balancer",
  }),
);

/** Failures as platforms have them. Those of Redis hit the server that has the index. */
export const PLATFORM_EVENTS: readonly TrialEvent[] = [
  ...BEHIND_BALANCER,
  {
    name: "Redis full",
    pauseMsMax,
    alerts: ["SafefileRedisDown"],
    async happen(site, outage) {
      const at = await site.indexServer();
      await site.askRedis(at, "CONFIG", "SET", "maxmemory", "1");
      await assert.rejects(site.askRedis(at, "SET", "trial", "x"), /OOM/);
      await outage();
      await site.askRedis(at, "CONFIG", "SET", "maxmemory", "0");
      await sleep(LEASE_MS);
    },
  },
  {
    name: "Redis unable to save",
    pauseMsMax,
    alerts: ["SafefileRedisDown"],
    async happen(site, outage) {
      const at = await site.indexServer();
      await mkdir(`${site.redis[at]!.dir}/dump.rdb`);
      await site.askRedis(at, "CONFIG", "SET", "save", "3600 1");
      await site.askRedis(at, "BGSAVE");
      const refuses = () =>
        site.askRedis(at, "SET", "trial", "x").then(
          () => false,
          (error) => /MISCONF/.test(`${error}`),
        );
      assert(await until({ pauseMs: 100, msMax: 30_000 }, refuses), "Redis still takes writes");
      await outage();
      await site.askRedis(at, "CONFIG", "SET", "save", "");
      await sleep(LEASE_MS);
    },
  },
  {
    name: "replica at a new address",
    pauseMsMax,
    reach: "name",
    async happen(site, outage) {
      {
        using _dropping = dropPackets([hostOf(0), redisHostOf(0)]);
        await site.replicas[0]!.kill();
        await outage();
        await site.moveReplica(0, SPARE_HOST);
        await sleep(NAME_CACHE_MS);
        // Only programs that find the new address can go on now.
        for (const at of [1, 2]) await site.stopReplica(at);
        await outage();
      }
      for (const at of [1, 2]) await site.startReplica(at);
      await sleep(SETTLE_MS);
      await site.stopReplica(0);
      await site.moveReplica(0, 0);
    },
  },
  // The server stays at its new address, where `redisHostOf` does not cut it off. So this comes after such events.
  {
    name: "Redis at a new address",
    pauseMsMax,
    async happen(site, outage) {
      const at = await site.indexServer();
      using _dropping = dropPackets(THREE.map(redisHostOf), site.redis[at]!.port);
      await site.redis[at]!.kill();
      await outage();
      await site.moveRedis(at);
      await site.untilAllVote();
    },
  },
];
