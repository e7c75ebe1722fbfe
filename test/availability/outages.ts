import type { Prometheus } from "./prometheus.js";
import { type Site, THREE } from "./site.js";

/** A failure that no program can work through. It only shows that alerts begin and end. */
export interface Outage {
  readonly name: string;
  readonly alerts: readonly string[];
  happen(site: Site, outage: () => Promise<void>, prometheus: Prometheus): Promise<void>;
}

export const OUTAGES: readonly Outage[] = [
  {
    name: "all Redis servers gone",
    alerts: ["SafefileRedisDown", "SafefileChangesRefused"],
    async happen(site, outage) {
      for (const redis of site.redis) await redis.kill();
      await outage();
      for (const at of THREE) await site.startRedis(at);
    },
  },
  {
    name: "all replicas gone",
    alerts: ["SafefileNoReplica"],
    async happen(site, outage, prometheus) {
      await prometheus.discover([]);
      for (const at of THREE) await site.stopReplica(at);
      await outage();
      for (const at of THREE) await site.startReplica(at);
      await prometheus.discover(site.metricsAddresses);
    },
  },
];
