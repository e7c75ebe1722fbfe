/**
 * Samba and the NFS server hold kernel leases (fcntl(2), F_SETLEASE) on files that their clients cache. An open with
 * O_NONBLOCK asks the holder to give the lease up, and fails until it has. A blocking open would occupy a thread.
 */
import { type Patience, retry } from "../model/waiting.js";
import { codeOf } from "./volume.js";

/** By default the kernel takes the lease from a silent holder after 45 s (fs.lease-break-time). */
export const LEASE_BREAK: Patience = { msMax: 50_000, pauseMs: (attempt) => Math.min(2 ** attempt, 200) };

export const isLeased = (code: string | undefined): boolean => code === "EAGAIN" || code === "EWOULDBLOCK";

/** Repeats `open` while another program holds a lease on the file. */
export const pastLease = (open: () => Promise<number>): Promise<number> =>
  retry(LEASE_BREAK, (error) => isLeased(codeOf(error)), open);
