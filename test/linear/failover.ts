import { setTimeout as sleep } from "node:timers/promises";
import { EVENTS } from "../availability/events.js";
import { Site, THREE } from "../availability/site.js";
import { RETIRING } from "../crash/resting.js";
import type { Cleanup } from "../support/cleanup.js";
import { nowNs } from "./history.js";
import { type Recording, recordAt } from "./record.js";

/** Longer than a lease, so that others change the paths of a replica that is away. */
const OUTAGE_MS = 12_000;

/** Records callers through each event of the trial of availability. It needs a network of its own. */
export async function recordFailover(cleanup: Cleanup, recording: Recording) {
  const site = await Site.start(cleanup, RETIRING);
  const clients = THREE.map((first) => site.connect(first));
  return await recordAt(cleanup, { ...recording, allowsGaps: true }, { volume: site.volume, clients }, async (done) => {
    const happened = [];
    for (const { name, happen } of EVENTS) {
      if (done.aborted) break;
      happened.push({ name, atNs: nowNs() });
      await happen(site, () => sleep(OUTAGE_MS));
      await site.untilHealthy();
      // New clients, so that each replica has callers again.
      for (const first of THREE) clients[first] = site.connect(first);
      await sleep(1_000);
    }
    return happened;
  });
}
