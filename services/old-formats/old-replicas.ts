import { until } from "../model/async/waiting.js";
import type { IncarnationId } from "../model/operation.js";
import { membersOf, statMember } from "../storage/journal/members.js";
import { identityOf } from "../storage/protocol/incarnation.js";
import type { Host } from "../volume/process.js";
import type { Volume } from "../volume/volume.js";

/** The polling interval while a starting replica waits to learn whether an old one is dead. */
const POLL_MS = 200;

export class OldReplicaError extends Error {
  constructor(incarnation: IncarnationId, host: string, pid: number) {
    super(
      `Replica ${incarnation} (process ${pid} on ${host}) runs version 0.1.0, which cannot serve a volume together with this version. Stop all replicas of 0.1.0, or replace them by 0.2.0, then start this one again.`,
    );
  }
}

/**
 * Finds running replicas of version 0.1.0. Neither version finds the other's request ids in Redis, so together they
 * could apply a retried change twice (I5). Version 0.1.0 has no such check, so this version must refuse to run.
 */
export class OldReplicas {
  /** Each old replica's heartbeat time when it was first polled. */
  private readonly firstBeats = new Map<IncarnationId, bigint>();

  constructor(
    private readonly volume: Volume,
    private readonly host: Host,
    private readonly deadMs: number,
  ) {}

  /**
   * Throws OldReplicaError if a 0.1.0 replica runs. Waits up to `deadMs` for a recent heartbeat to advance or go stale.
   */
  async assertNone(): Promise<void> {
    await until({ msMax: this.deadMs, pauseMs: POLL_MS }, async () => {
      const found = await this.poll();
      if (found instanceof OldReplicaError) throw found;
      return found === "none";
    });
  }

  /** Returns "unsure" if an old replica has a recent heartbeat, but no other sign of life. */
  async poll(): Promise<OldReplicaError | "unsure" | "none"> {
    let found: "unsure" | "none" = "none";
    for (const incarnation of await membersOf(this.volume)) {
      const identity = await identityOf(this.volume, incarnation);
      // Skip replicas that are dead or newer. Every version after 0.1.0 writes `format` into its identity file.
      if (!identity || identity.format !== undefined || this.host.isProvenDead(identity)) continue;
      const beatNs = (await statMember(this.volume, incarnation))?.mtimeNs;
      if (beatNs === undefined) continue;
      if (!this.firstBeats.has(incarnation)) this.firstBeats.set(incarnation, beatNs);
      if (this.host.isProvenAlive(identity) || this.firstBeats.get(incarnation) !== beatNs)
        return new OldReplicaError(incarnation, identity.host, identity.pid);
      // This comparison is subject to clock skew, and may take a live replica for dead. That is tolerable, since a
      // later poll sees that replica's heartbeat advance.
      if (Math.abs(Date.now() - Number(beatNs / 1_000_000n)) < this.deadMs) found = "unsure";
    }
    return found;
  }
}
