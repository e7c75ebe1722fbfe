/**
 * The *reserve* is disk space that is preallocated, so that a full volume can still be emptied (I20). Only work that
 * helps to free space, such as a delete or a compaction, may use it. `fromReserve` marks such work. The mark is kept in
 * AsyncLocalStorage, so that it reaches the file calls without being passed as an argument.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { meaningOf, VolumeFullError } from "../../errors/index.js";
import { codeOf } from "../volume.js";

interface ReserveUse {
  /** Set when the work ends. Timers that it started inherit the mark, and must not use the reserve afterwards. */
  isOver: boolean;
  readonly afterwards: Set<(reserveUse: object) => Promise<void>>;
}

const current = new AsyncLocalStorage<ReserveUse | undefined>();

/** Whether `error` says that bytes, inodes or a quota are used up. */
export const isFull = (error: unknown): boolean =>
  error instanceof VolumeFullError || ["full", "quota"].includes(meaningOf(codeOf(error) ?? "") ?? "");

/** A `catch` handler that ignores a full volume, for work that can be postponed. */
export function unlessFull(error: unknown): void {
  if (!isFull(error)) throw error;
}

export const mayUseReserve = (): boolean => current.getStore()?.isOver === false;

/**
 * Registers `refill` to run once when the marked work ends. Returns the token that `refill` will receive, or undefined
 * outside marked work.
 */
export function afterReserveUse(refill: (reserveUse: object) => Promise<void>): object | undefined {
  const reserveUse = mayUseReserve() ? current.getStore() : undefined;
  reserveUse?.afterwards.add(refill);
  return reserveUse;
}

/** Runs `work` with permission to use the reserve. */
export async function fromReserve<T>(work: () => Promise<T>): Promise<T> {
  if (mayUseReserve()) return await work();
  const reserveUse: ReserveUse = { isOver: false, afterwards: new Set() };
  try {
    return await current.run(reserveUse, work);
  } finally {
    reserveUse.isOver = true;
    for (const refill of reserveUse.afterwards) await refill(reserveUse);
  }
}

/** Runs `work`, and once more from the reserve if it finds the volume full. `work` must be idempotent. */
export async function orFromReserve<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!isFull(error) || mayUseReserve()) throw error;
    return await fromReserve(work);
  }
}

/**
 * Runs `work` without permission to use the reserve. Work that several callers share must not inherit that permission
 * from the caller that happens to start it.
 */
export const withoutReserve = <T>(work: () => T): T => (mayUseReserve() ? current.run(undefined, work) : work());
