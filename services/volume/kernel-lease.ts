/**
 * Samba and the NFS server hold kernel leases (fcntl(2), F_SETLEASE) on files that their clients cache. An open with
 * O_NONBLOCK asks the holder to give the lease up, and fails until the lease is gone. This module retries such opens,
 * because a blocking open would occupy a thread.
 */

import { AsyncLocalStorage } from "node:async_hooks";
import { type RetryLimits, retry } from "../model/async/waiting.js";
import { codeOf } from "./volume.js";

/**
 * An object with an abort signal, such as an RPC. It is passed instead of the signal because an RPC creates its signal
 * on first access, and most RPCs never wait for a lease.
 */
type Waiter = { readonly signal: AbortSignal };

const scopes = new AsyncLocalStorage<{ waiter: Waiter | undefined } | undefined>();

/**
 * Runs `work` so that `waiter.signal` cancels every wait for a kernel lease within it. The waiter is kept in
 * AsyncLocalStorage, so the layers that wrap a volume need not pass it on.
 */
export async function cancellingLeaseWaits<T>(waiter: Waiter, work: () => Promise<T>): Promise<T> {
  const scope: { waiter: Waiter | undefined } = { waiter };
  try {
    return await scopes.run(scope, work);
  } finally {
    // Background tasks that `work` has started keep this scope through AsyncLocalStorage. Clear the waiter, so that its
    // signal cannot cancel those tasks later.
    scope.waiter = undefined;
  }
}

/**
 * Runs `work` so that its waits for leases cannot be cancelled. For work that must finish after its caller has gone.
 */
export const completingLeaseWaits = <T>(work: () => T): T => scopes.run(undefined, work);

/**
 * The retry limits for opening a leased file. They outlast the 45 s after which the kernel, by default, revokes the
 * lease of a holder that does not respond (fs.lease-break-time).
 */
export const LEASE_BREAK: RetryLimits = {
  msMax: 50_000,
  pauseMs: (attempt) => Math.min(2 ** attempt, 200),
  get signal() {
    return scopes.getStore()?.waiter?.signal;
  },
};

export const isLeased = (code: string | undefined): boolean => code === "EAGAIN" || code === "EWOULDBLOCK";

/** Repeats `open` while another program holds a lease on the file. */
export const pastLease = (open: () => Promise<number>): Promise<number> =>
  retry(LEASE_BREAK, (error) => isLeased(codeOf(error)), open);
