// Holds a path until the lease is lost: node holder.js VOLUME LEASE_MS PATH URL…

import { Leases } from "../../../services/locks/leases/leases.js";
import { leaseRequest } from "./lease-request.js";
import { reasonOf } from "./reason.js";
import { LIMITS } from "./servers.js";

const [volume = "", leaseMs = "", path = "", ...urls] = process.argv.slice(2);
const safety = { isNothingGranted: async () => false, restore: async () => undefined };
const leases = new Leases(urls, volume, { ...LIMITS, leaseMs: Number(leaseMs) }, safety, () => undefined);
await leases.voting();
const hold = await leases.acquire(leaseRequest(path));
process.stdout.write("holds\n");
// The holder checks its lease in a busy loop, so that it is stopped between two checks, and no timer notices the loss
// first.
const BUSY_MS = 100;
let atMs = performance.now();
const look = (): void => {
  const fromMs = atMs;
  while (atMs - fromMs < BUSY_MS) {
    const nowMs = performance.now();
    try {
      hold.assertHeld();
      if (nowMs - atMs > Number(leaseMs)) process.stdout.write("still holds\n");
    } catch (error) {
      process.stdout.write(`lost ${reasonOf(error)} ${reasonOf(hold.lost.reason)}\n`);
      process.exit(0);
    }
    atMs = nowMs;
  }
  setTimeout(look, 1);
};
look();
