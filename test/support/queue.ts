import assert from "node:assert/strict";
import { isReason, type SafefileClient } from "@safefile/client";

const MARKER_WAIT_MS = 100;

/**
 * Lets `changes` of `file` queue behind a client's lock, and releases it after `meanwhile`. A change that times out
 * behind them shows that they have arrived. The replica may take them in another order, or leave one out of their
 * group.
 */
export async function behindLock<T>(
  client: SafefileClient,
  file: string,
  changes: () => readonly Promise<T>[],
  meanwhile?: () => Promise<unknown>,
): Promise<PromiseSettledResult<T>[]> {
  const { lockId } = await client.locks.acquire(file);
  const outcomes = Promise.allSettled(changes());
  await assert.rejects(client.remove(file, { lockWaitMs: MARKER_WAIT_MS }), (error) => isReason(error, "LOCK_TIMEOUT"));
  await meanwhile?.();
  // The replica may be killed at this call.
  await client.locks.release(lockId).catch(() => undefined);
  return await outcomes;
}
