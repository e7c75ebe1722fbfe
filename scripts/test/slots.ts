import { availableParallelism, cpus } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";

export interface Machine {
  /** Tests start servers of their own, so one file can keep a processor busy. */
  readonly processors: number;
  readonly pollMs: number;
  /** The idle time of all processors so far. */
  idleMs(): number;
}

const THIS_MACHINE: Machine = {
  processors: Math.min(4, availableParallelism()),
  pollMs: 1_000,
  idleMs: () => cpus().reduce((sum, { times }) => sum + times.idle, 0),
};
/** Files that wait may all wake at once. More of them would then upset each other's timing. */
const FILES_PER_PROCESSOR_MAX = 2;
/** How much of one processor must have been idle for another file to start. */
const IDLE_MIN = 0.4;

/**
 * Runs `work` for each item, in their order: one for each processor, and more while the processors are not busy. Heavy
 * items never outnumber the processors, since they only look idle while their servers start.
 */
export async function inSlots<T>(
  items: readonly T[],
  work: (item: T) => Promise<void>,
  isHeavy: (item: T) => boolean,
  { processors, pollMs, idleMs }: Machine = THIS_MACHINE,
): Promise<void> {
  const running = new Map<T, Promise<void>>();
  let look = { atMs: performance.now(), idleMs: idleMs() };
  const hasSpaceFor = (item: T): boolean => {
    if (running.size < processors) return true;
    if (isHeavy(item) && [...running.keys()].filter(isHeavy).length >= processors) return false;
    if (performance.now() - look.atMs < pollMs) return false;
    const before = look;
    look = { atMs: performance.now(), idleMs: idleMs() };
    const wasIdle = look.idleMs - before.idleMs > IDLE_MIN * (look.atMs - before.atMs);
    return wasIdle && running.size < FILES_PER_PROCESSOR_MAX * processors;
  };
  for (const item of items) {
    while (!hasSpaceFor(item)) await Promise.race([...running.values(), sleep(pollMs / 4)]);
    running.set(
      item,
      work(item).finally(() => running.delete(item)),
    );
  }
  await Promise.all(running.values());
}
