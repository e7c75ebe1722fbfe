/** The settings of leases, client locks and the search for deadlocks. */
import { KiB, MiB, number } from "./fields.js";

export const lockSettings = {
  leaseMs: number(
    10_000,
    100,
    600_000,
    "Term of a lease; its holder renews it. Long enough to outlast a pause of the holder, short enough for other replicas to wait for after a crash.",
  ),
  leaseKeepMs: number(
    500,
    0,
    60_000,
    "How long a replica keeps an unused lease for the next change of the same path, which then asks no lock server. It may last an eighth longer, so that many leases are released together. Another replica that wants the path gets it at once; if the holder died, when the lease's term ends.",
  ),
  leasesKeptMax: number(
    1_000,
    0,
    1_000_000,
    "How many unused leases a replica keeps. If the replica dies, others wait for these paths until the terms end.",
  ),
  volumeLeaseMs: number(
    2_000,
    0,
    600_000,
    "Term of a lease on the whole volume or on a tree, which a replica takes while no other replica changes anything there. Its changes then ask no lock server. If the replica dies, others wait up to this long. 0 turns such leases off.",
  ),
  volumeLeaseAfterMs: number(
    1_000,
    1,
    600_000,
    "Interval between two attempts to get a lease on the whole volume. Each attempt delays other replicas for a moment, so the interval doubles, up to 64 times this value, when an attempt fails or another replica soon wants the lease.",
  ),
  agingMs: number(
    50,
    0,
    60_000,
    "How much waiting time one point of priority is worth. At 50, a request of priority 100 overtakes requests of priority -100 that came up to 10 s earlier, and none that came before those.",
  ),
  lockWaitMs: number(
    20_000,
    0,
    600_000,
    "How long a change waits for its lease when the request does not say. The default is twice the term that the lease of a dead replica may still have.",
  ),
  lockWaitMsMax: number(600_000, 0, 3_600_000, "The longest wait that a request may ask for."),
  lockTtlMs: number(
    30_000,
    1_000,
    600_000,
    "How long a client lock lasts without renewal when the request does not say. Long enough for a script run by hand, short enough for other clients to wait for when the lock's client died.",
  ),
  lockTtlMsMax: number(
    600_000,
    1_000,
    86_400_000,
    "The longest time without renewal that a client lock may ask for. A client that died blocks others for this long.",
  ),
  lockTargetsMax: number(
    1_000,
    1,
    1_000,
    "How many paths and trees one client lock may cover. Acquiring the lock writes and flushes a record for each.",
  ),
  lockPathBytesMax: number(
    256 * KiB,
    4 * KiB,
    MiB,
    "Total length of all paths of one client lock. Each lock server stores them, and each waiting request receives them.",
  ),
  locksMax: number(
    10_000,
    1,
    1_000_000,
    "How many client locks a volume may have at once. Each is a small file, and each new lock reads all of them.",
  ),
  lockWaitersMax: number(
    4_096,
    1,
    100_000,
    "Concurrent AcquireLock calls in one replica. Each asks the lock servers again every few seconds.",
  ),
  lockCleanMs: number(
    60_000,
    50,
    3_600_000,
    "Interval between two searches for files of client locks that have ended. They are removed.",
  ),
  lockWatchesMax: number(64, 1, 10_000, "Concurrent WatchLocks calls in one replica. Each has a queue in memory."),
  lockEventsMax: number(
    1_000,
    10,
    100_000,
    "How many events may wait for one WatchLocks caller. A caller that falls further behind gets a gap, then the locks that are held.",
  ),
  wakeUpMsMax: number(
    200,
    5,
    10_000,
    "How long a waiting request sleeps before it asks the lock servers again, in case a wake-up message was lost.",
  ),
  deadlockAfterMs: number(
    300,
    10,
    60_000,
    "How long a request waits before its replica checks whether it is part of a deadlock. Most waits end sooner.",
  ),
  deadlockLookMs: number(
    500,
    10,
    60_000,
    "Interval between two searches for deadlocks. Each reads the tables of all lock servers; a deadlock should be found within two seconds.",
  ),
  deadlockConfirmMs: number(
    100,
    1,
    10_000,
    "Time between the two checks of the lock tables that must show the same deadlock before a request has to give way.",
  ),
};
