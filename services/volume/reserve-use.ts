/**
 * Marks the work that may use the reserve of a full volume (I20): what frees room, and what a replica needs to get
 * there. The mark follows the work through all its calls, so the code between here and the volume need not know of it.
 */
import { AsyncLocalStorage } from "node:async_hooks";
import { meaningOf, VolumeFullError } from "../errors/index.js";
import { codeOf } from "./volume.js";

interface ReserveUse {
  /** Timers that the work has started keep its mark, and must not spend after its end. */
  isOver: boolean;
  readonly afterwards: Set<(reserveUse: object) => Promise<void>>;
}

const current = new AsyncLocalStorage<ReserveUse | undefined>();

/** Whether `error` says that bytes, inodes or a quota are used up. */
export const isFull = (error: unknown): boolean =>
  error instanceof VolumeFullError || ["full", "quota"].includes(meaningOf(codeOf(error) ?? "") ?? "");

/** For the `catch` of work that can wait until there is room. */
export function unlessFull(error: unknown): void {
  if (!isFull(error)) throw error;
}

export const mayUseReserve = (): boolean => current.getStore()?.isOver === false;

/** Has `refill` called once when the marked work ends, with the token that this returns; undefined outside of such work. */
export function afterReserveUse(refill: (reserveUse: object) => Promise<void>): object | undefined {
  const reserveUse = mayUseReserve() ? current.getStore() : undefined;
  reserveUse?.afterwards.add(refill);
  return reserveUse;
}

/** Runs `work` with the reserve behind its calls to the volume. */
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

/** Runs `work`, and once more from the reserve if it finds the volume full. It must be safe to repeat. */
export async function orFromReserve<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (error) {
    if (!isFull(error) || mayUseReserve()) throw error;
    return await fromReserve(work);
  }
}

/** Starts work that others share, without the mark of the caller that happens to start it. */
export const withoutReserve = <T>(work: () => T): T => (mayUseReserve() ? current.run(undefined, work) : work());
