import type { ClientLocks } from "../locks/client-locks/client-locks.js";
import { endedUnder } from "../locks/client-locks/ended.js";
import { leasePassingLocks, type PassingRequest } from "../locks/client-locks/passing-lease.js";
import type { Leases } from "../locks/leases/leases.js";
import { subtreeTarget } from "../locks/leases/target.js";
import type { TreeLease } from "../locks/leases/tree-lease.js";
import type { FilePath } from "../model/paths/path.js";
import { type Job, type JobRequest, locksOfJob } from "./job.js";

export interface JobLocks {
  readonly leases: Leases;
  readonly clientLocks: Pick<ClientLocks, "assertLasts" | "using" | "passed">;
  readonly limits: { readonly lockWaitMs: number };
}

/**
 * Takes a lease on `trees` for a job, so that no other change in those trees overlaps with the job. If the request
 * names a lock that its caller holds, the lease is taken under that lock.
 */
export async function jobLease(
  { leases, clientLocks, limits }: JobLocks,
  { request, traceId }: Job<JobRequest & { readonly priority: number }>,
  trees: readonly (FilePath | "")[],
  signal: AbortSignal,
  passing: PassingRequest,
  /** Further trees, which the job only reads. */
  read: readonly FilePath[] = [],
): Promise<TreeLease> {
  const { lockId, priority } = request;
  const [first = ""] = trees;
  // A job under no lock waits as a stranger does. Each of its changes checks the caller's other locks.
  const lock = lockId === undefined ? undefined : await clientLocks.using(locksOfJob(request), first);
  const wanted = { ...passing, waitMs: limits.lockWaitMs, priority, traceId, signal, lock, read, isJob: true as const };
  return await leasePassingLocks({ leases, clientLocks }, trees.map(subtreeTarget), wanted).catch((error: unknown) => {
    throw endedUnder(lockId, error, first);
  });
}
