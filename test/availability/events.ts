import { setTimeout as sleep } from "node:timers/promises";
import { waitFor } from "../../services/model/async/waiting.js";
import { dropPackets } from "./network.js";
import { hostOf, redisHostOf, type Site, THREE } from "./site.js";

/** The default of `leaseMs`: a Redis server that has restarted has no vote for so long. */
export const LEASE_MS = 10_000;
/** As `minReadySeconds` of a rollout. */
export const SETTLE_MS = 2_000;

/** A failure of one part, and its end. New clients are at the first replica, so that is the one that fails. */
export interface TrialEvent {
  readonly name: string;
  /** The longest pause that programs may notice. */
  readonly pauseMsMax: number;
  /** The same for paths that the replica was not changing, where that is less. */
  readonly otherPathsMsMax?: number;
  /** The replica answers nothing. Only a client that sees the replica itself can notice that. */
  readonly isSilent?: true;
  /** The outage is longer than the default time of a lock. */
  readonly outlastsLocks?: true;
  /** The programs have one address in place of a list. Only the libraries take part then. */
  readonly reach?: "balancer" | "name";
  /** With a Prometheus, the outage lasts until these fire. */
  readonly alerts?: readonly string[];
  /** `outage` resolves when the part has been away for long enough. */
  happen(site: Site, outage: () => Promise<void>): Promise<void>;
}

async function restartInTurn(site: Site): Promise<void> {
  for (const at of THREE) {
    await site.stopReplica(at);
    await site.startReplica(at);
    await sleep(SETTLE_MS);
  }
}

const withoutPackets =
  (hosts: readonly string[]): TrialEvent["happen"] =>
  async (_, outage) => {
    using _dropping = dropPackets(hosts);
    await outage();
  };

/** The process of a leader fails. Its lock lasts for the default time of 30 s. */
export const SUCCESSIONS = [
  { name: "leader killed", signal: "SIGKILL", pauseMsMax: 33_000 },
  { name: "leader frozen", signal: "SIGSTOP", pauseMsMax: 33_000 },
] as const;

export const EVENTS: readonly TrialEvent[] = [
  { name: "no failure", pauseMsMax: 1_000, happen: () => sleep(LEASE_MS) },
  { name: "rolling restart", pauseMsMax: 1_000, happen: restartInTurn },
  {
    name: "replica killed",
    // The call itself takes time, too, after the lease has ended.
    pauseMsMax: LEASE_MS + 1_000,
    otherPathsMsMax: 3_000,
    alerts: ["SafefileReplicaDown"],
    async happen(site, outage) {
      await site.replicas[0]!.kill();
      await outage();
      await site.startReplica(0);
    },
  },
  {
    name: "replica frozen",
    outlastsLocks: true,
    pauseMsMax: 15_000,
    isSilent: true,
    async happen(site, outage) {
      const replica = site.replicas[0]!;
      replica.signal("SIGSTOP");
      await outage();
      replica.signal("SIGCONT");
      // It ends if the others have declared it dead.
      if (await waitFor(replica.exited, 2 * SETTLE_MS)) await site.startReplica(0);
    },
  },
  {
    name: "replica's packets dropped",
    outlastsLocks: true,
    pauseMsMax: 15_000,
    isSilent: true,
    happen: withoutPackets([hostOf(0), redisHostOf(0)]),
  },
  {
    name: "replica cut off from Redis",
    outlastsLocks: true,
    alerts: ["SafefileNotServing", "SafefileChangesRefused"],
    pauseMsMax: 15_000,
    happen: withoutPackets([redisHostOf(0)]),
  },
  ...THREE.map(
    (at): TrialEvent => ({
      name: `Redis ${at + 1} killed`,
      alerts: ["SafefileRedisDown"],
      pauseMsMax: 15_000,
      async happen(site, outage) {
        await site.redis[at]!.kill();
        await outage();
        await site.startRedis(at);
        await sleep(LEASE_MS);
      },
    }),
  ),
  ...THREE.map(
    (at): TrialEvent => ({
      name: `Redis ${at + 1} frozen`,
      pauseMsMax: 15_000,
      async happen(site, outage) {
        site.redis[at]!.signal("SIGSTOP");
        await outage();
        site.redis[at]!.signal("SIGCONT");
      },
    }),
  ),
];
